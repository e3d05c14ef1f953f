package clienttext

import (
	"strings"
	"testing"
)

func TestQuote(t *testing.T) {
	f := func(in, want string) {
		t.Helper()
		if got := Quote([]byte(in)); got != want {
			t.Errorf("Quote(%q) = %s, want %s", in, got, want)
		}
	}
	f("", `""`)
	f("a\r\n\x00\xff", `"a\r\n\x00\xff"`)
	f("Grüße", `"Grüße"`)
	f(strings.Repeat("x", 48), `"`+strings.Repeat("x", 48)+`"`)
	f(strings.Repeat("x", 49), `"`+strings.Repeat("x", 48)+`"...`)
}
