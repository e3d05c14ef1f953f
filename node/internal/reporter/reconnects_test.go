package reporter

import (
	"fmt"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
)

func readerAt(name string, origin uint64) *status.Client {
	page := status.Progress{Sources: make([]event.Source, 1024), Unacked: 3, Origin: origin}
	return &status.Client{Name: name, Pulled: page}
}

func TestReconnects_OnlyARepeatedPositionIsStuck(t *testing.T) {
	var r reconnects
	f := func(second actor.Instant, closed *status.Client, want string, open ...status.Client) {
		t.Helper()
		r.noteClosed(second*actor.Second, closed)
		got := ""
		for _, c := range r.stuck(second*actor.Second, open) {
			got += fmt.Sprintf("%s %d", c.Name, c.Stalled/actor.Second)
		}
		if got != want {
			t.Errorf("at %d s, the stuck readers are %q, want %q", second, got, want)
		}
	}
	f(1, readerAt("a", 1), "")
	f(2, readerAt("a", 2), "")
	f(5, readerAt("a", 2), "a 3")
	f(6, &status.Client{Name: "a"}, "a 3", *readerAt("a", 2), *readerAt("b", 3))
	f(7, new(status.Client), "", *readerAt("a", 3))
	f(70, readerAt("sierradb-go", 2), "")
	f(71, readerAt("sierradb-go", 2), "")
	f(305, readerAt("a", 2), "a 303")
	f(1000, readerAt("a", 2), "")
}

func TestReconnects_Limits(t *testing.T) {
	var r reconnects
	for i := range 40 {
		r.noteClosed(0, readerAt(fmt.Sprint("stuck", i/2), 1))
	}
	for i := range 3 * reconnectsMax {
		r.noteClosed(0, readerAt(fmt.Sprint("once", i), 1))
	}
	if stuck := len(r.stuck(0, nil)); stuck != 20 || len(r.closed) != reconnectsMax || r.sources() > reconnectSourcesMax {
		t.Errorf("%d of %d names are stuck, with %d sources", stuck, len(r.closed), r.sources())
	}
}
