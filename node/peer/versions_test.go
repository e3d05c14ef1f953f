package peer

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/node/wire"
	"sierradb/vfs"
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

// TestVersions_Since: a node gets no message of a kind that came after its version, and all others.
func TestVersions_Since(t *testing.T) {
	a, b := startNode(t, 0, nil), startNode(t, 1, func(o *Options) { o.Self.speaks = 2 })
	connect(a, b)
	awaitConnected(t, a, b)
	a.Send(replica0, []actor.Send{
		{Node: 1, To: replica1, Body: []byte("new"), Since: 3}, {Node: 1, To: replica1, Body: []byte("old"), Since: 2},
	})
	if got, _ := b.inbox.await(t, "a message", isKind(actor.Received)); !isMessage("old")(got) {
		t.Errorf("a node of version 2 got %q", got.Body)
	}
}

// TestVersions_TooOld: a cluster with a map refuses a program that can't read it, whoever dials.
func TestVersions_TooOld(t *testing.T) {
	for _, dials := range []bool{true, false} {
		a := startNode(t, 0, withMap(placement.Active, placement.Active))
		b := startNode(t, 1, func(o *Options) { o.Self.speaks = wire.Placing - 1 })
		if dials {
			a.SetAddress(1, b.address)
		} else {
			b.SetAddress(0, a.address)
		}
		a.awaitLog(t, "node 1 runs an older program")
		b.awaitLog(t, "node 1 runs an older program")
	}
}

// TestVersions_Format: a node is refused whose program can't read the frames that this store may send it.
func TestVersions_Format(t *testing.T) {
	f := func(format segment.StoreFormat, speaks uint8, want string) {
		t.Helper()
		fs := vfs.NewMem(vfs.MemOptions{})
		if err := core.WriteIdentity(fs, core.Identity{Format: format}); err != nil {
			t.Fatal(err)
		}
		got := string((&Transport{o: Options{Files: fs, Maps: new(placement.Current)}}).tooOld(Node{speaks: speaks}))
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("format %d, version %d: refusal %q, want %q", format, speaks, got, want)
		}
	}
	f(0, wire.Placing, "")
	f(segment.FormatCommitTimes, wire.Placing, "format 3")
	f(segment.FormatCommitTimes, wire.Journalling, "")
	f(segment.FormatUpgraded, wire.Journalling, "format 5")
	f(segment.FormatUpgraded, wire.Rewinding, "")
	f(segment.Format6, wire.Rewinding, "format 6")
	f(segment.Format6, wire.Format6, "")
	f(segment.Format7, wire.Format6, "format 7")
	f(segment.Format7, wire.Format7, "")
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
