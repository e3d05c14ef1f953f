package client

import "testing"

func TestTicks_Note(t *testing.T) {
	type reply struct{ named, got uint64 }
	for name, c := range map[string]struct {
		replies []reply
		want    uint64
	}{
		"a higher tick counts":              {[]reply{{0, 100}, {0, 120}}, 120},
		"a late reply lowers nothing":       {[]reply{{0, 100}, {0, 90}}, 100},
		"a reply replaces the named tick":   {[]reply{{0, 100}, {100, 80}}, 80},
		"but not that of another command":   {[]reply{{0, 100}, {0, 90}, {100, 80}}, 90},
		"nor an equal tick of another node": {[]reply{{0, 100}, {0, 100}, {100, 80}}, 100},
	} {
		var ticks ticks
		for _, r := range c.replies {
			ticks.note(r.named, r.got)
		}
		if got := ticks.get(); got != c.want {
			t.Errorf("%s: the client names %d, want %d", name, got, c.want)
		}
	}
}
