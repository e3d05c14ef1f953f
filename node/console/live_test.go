package console

import (
	"testing"
	"time"
)

func TestRestAfter(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ took, changed, same time.Duration }{
		{2 * ms, 500 * ms, 500 * ms},
		{10 * ms, 500 * ms, 2500 * ms},
		{200 * ms, 800 * ms, 5000 * ms},
		{2000 * ms, 8000 * ms, 8000 * ms},
		{5000 * ms, 10_000 * ms, 10_000 * ms},
	} {
		if changed, same := restAfter(c.took, false), restAfter(c.took, true); changed != c.changed || same != c.same {
			t.Errorf("after %v, a page rests for %v if it has changed and else for %v, want %v and %v",
				c.took, changed, same, c.changed, c.same)
		}
	}
}
