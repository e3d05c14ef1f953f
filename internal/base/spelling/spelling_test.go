package spelling

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestEditDistance_Levenshtein(t *testing.T) {
	f := func(name, known string, want int) {
		t.Helper()
		if got := EditDistance(strings.ToUpper(name), known, 2); got != want {
			t.Errorf("EditDistance(%q, %q) = %d, want %d", name, known, got, want)
		}
	}
	f("", "", 0)
	f("", "PING", 4)
	f("PING", "", 4)
	f("ping", "PING", 0)
	f("PIG", "PING", 1)
	f("PIING", "PING", 1)
	f("PONG", "PING", 1)
	f("PIGN", "PING", 2)
	f("KITTEN", "SITTING", 3)
	f(strings.Repeat("A", 32+2), strings.Repeat("A", 32), 2)
}

func TestEditDistance(t *testing.T) {
	f := func(a, b string, want int) {
		t.Helper()
		if got := EditDistance(a, b, 1); got != want {
			t.Errorf("EditDistance(%q, %q) = %d, want %d", a, b, got, want)
		}
	}
	f("", "", 0)
	f("", "abc", 3)
	f("abc", "abc", 0)
	f("abc", "acb", 1)
	f("abc", "abd", 1)
	f("abc", "bc", 1)
	f("kitten", "sitting", 3)
	f("ca", "abc", 3) // optimal string alignment: no letter is moved twice
}

func TestEditDistance_IsSymmetric(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		letters := rapid.StringMatching(`[abc.]{0,12}`)
		a, b := letters.Draw(t, "a"), letters.Draw(t, "b")
		d := EditDistance(a, b, 1)
		if d != EditDistance(b, a, 1) || (d == 0) != (a == b) || d > max(len(a), len(b)) ||
			d < max(len(a), len(b))-min(len(a), len(b)) {
			t.Fatalf("EditDistance(%q, %q) = %d, the other way %d", a, b, d, EditDistance(b, a, 1))
		}
	})
}
