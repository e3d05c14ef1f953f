package wording

import "testing"

func TestPlural(t *testing.T) {
	got := Plural(0, "event") + ", " + Plural(1, "entry", "entries") + ", " + Plural(1234, "entry", "entries")
	if want := "0 events, 1 entry, 1234 entries"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The library takes a logarithm, so the powers of 1024 show whether a processor rounds it the other way.
func TestSize(t *testing.T) {
	for bytes, want := range map[int64]string{
		-1: "0 B", 1023: "1023 B", 1 << 10: "1.0 KiB", 1 << 20: "1.0 MiB", 1 << 30: "1.0 GiB", 1 << 40: "1.0 TiB",
		3 << 19: "1.5 MiB", 16 << 20: "16 MiB",
	} {
		if got := Size(bytes); got != want {
			t.Errorf("%d bytes are %q, want %q", bytes, got, want)
		}
	}
}

func TestWrap(t *testing.T) {
	for paragraph, want := range map[string]string{
		"":                   "",
		"größer als ein":     "größer als\nein",
		"  one  two\nthree":  "  one two\n  three",
		"- one two three":    "- one two\n  three",
		"three four - five":  "three four -\nfive",
		"an unbreakable one": "an\nunbreakable\none",
	} {
		if got := Wrap(paragraph, 10); got != want {
			t.Errorf("%q becomes %q, want %q", paragraph, got, want)
		}
	}
}
