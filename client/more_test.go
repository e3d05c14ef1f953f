package client

import (
	"testing"

	"github.com/google/uuid"
)

// TestFeed_More: the last event of a burst says that none follows, whether the others came with it or after it was
// taken.
func TestFeed_More(t *testing.T) {
	pushes := newPushQueue()
	f := feed{
		c: &Client{shared: &shared{life: t.Context()}}, what: All(), next: make(map[source]uint64),
		link: &link{conn: new(conn), pushes: pushes},
	}
	sent := uint64(0)
	send := func() {
		e := Event{ID: uuid.UUID{byte(sent)}, Sequence: sent}
		if err := pushes.deliver(nil, message{delivery: delivery{cursor: sent, event: e}}); err != nil {
			t.Fatal(err)
		}
		sent++
	}
	for _, burst := range [][]bool{{false}, {true, false}, {true, true, false}} {
		for range burst {
			send()
		}
		for i, want := range burst {
			e, err := f.event(t.Context())
			if err != nil || e.More != want {
				t.Errorf("event %d of %d: %v, More is %v", i, len(burst), err, e.More)
			}
		}
	}
	send()
	send()
	for i, more := range []bool{true, true, false} {
		e, err := f.event(t.Context())
		if err != nil || e.More != more {
			t.Errorf("event %d: %v, More is %v", e.Sequence, err, e.More)
		}
		if i == 0 { // the loop is busy with it, and one more comes
			send()
		}
	}
}
