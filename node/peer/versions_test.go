package peer

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/node/wire"
)

// TestVersions upgrades a node and takes it back. Whoever speaks version 1 gets what that has of a message, and no
// more.
func TestVersions(t *testing.T) {
	a := startNode(t, 0, nil)
	for life, speaks := range []uint8{1, wire.Version, 1, wire.Version + 1} {
		b := startNode(t, 1, func(o *Options) { o.Self.Life, o.Self.speaks = uint64(life)+1, speaks })
		connect(a, b)
		awaitConnected(t, a, b)
		if got, want := a.Versions(), (actor.Versions{wire.Version, speaks, 1}); !slices.Equal(got, want) {
			t.Errorf("the nodes speak %v, want %v", got, want)
		}
		if got := b.Versions()[0]; got != wire.Version {
			t.Errorf("a node that speaks %d takes one that speaks %d for one of version %d", speaks, wire.Version, got)
		}
		want := "old and new"
		if speaks == 1 {
			want = "old"
		}
		a.Send(replica0, []actor.Send{{Node: 1, To: replica1, Body: []byte("old and new"), Basic: 3}})
		b.inbox.await(t, want, isMessage(want))
		b.Close()
	}
}

func TestVersions_Read(t *testing.T) {
	for _, c := range []struct {
		versions actor.Versions
		version  uint8
		want     bool
	}{{nil, 9, true}, {actor.Versions{2, 2, 1}, 2, false}, {actor.Versions{2, 3, 2}, 2, true},
		{actor.Versions{2, 3, 2}, 3, false}} {
		if got := c.versions.Read(c.version); got != c.want {
			t.Errorf("nodes that speak %v read version %d: %v, want %v", c.versions, c.version, got, c.want)
		}
	}
}
