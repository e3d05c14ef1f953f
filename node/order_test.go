package node

import (
	"slices"
	"strconv"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/replica"
)

// openReleased opens a new store in the format in which release 1d05653 made one.
func openReleased(t *testing.T, buckets int) *talker {
	founding := core.NewFounding(actor.NewRand(1), 1)
	founding.Members[0].ID = 1
	db, err := Open(t.TempDir(), Options{Buckets: buckets, Partitions: 8, SegmentSize: 16 << 20, Founding: founding})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return connect(t, db)
}

// appendChain appends n events, one after the other, to streams of all buckets. Their timestamps descend, so that no
// merge by time has them in order. It returns their payloads.
func (c *talker) appendChain(name string, n int) (payloads []string) {
	for i := range n {
		payloads = append(payloads, name+strconv.Itoa(i))
		c.do("EAPPEND", "s-"+strconv.Itoa(i*7%23), "E", "PAYLOAD", payloads[i], "TIMESTAMP", strconv.Itoa(1000-i))
	}
	return payloads
}

func TestOrder_NewStore(t *testing.T) {
	c := openFiltered(t, 4)
	want := c.appendChain("link", 100)
	for _, count := range []string{"1", "7", "1000"} {
		if got, _, _ := c.readAll(t, []string{"0"}, "COUNT", count); !slices.Equal(got, want) {
			t.Errorf("pages of %s have %q", count, got)
		}
	}
}

func TestOrder_AfterUpgrade(t *testing.T) {
	c := openReleased(t, 4)
	old := c.appendChain("old", 30)
	_, _, position := c.readAll(t, []string{"0"})
	c.do("ECLUSTER", "UPGRADE")
	want := c.appendChain("new", 50)
	if got, _, _ := c.readAll(t, []string{position}, "COUNT", "9"); !slices.Equal(got, want) {
		t.Errorf("behind a position from before the upgrade are %q", got)
	}
	got, _, _ := c.readAll(t, []string{"0"}, "COUNT", "9")
	if len(got) != len(old)+len(want) || !slices.Equal(got[len(old):], want) {
		t.Errorf("the old events do not all come before the new ones: %q", got)
	}
}

// An UPGRADE may reach only some buckets. The others must have ticks, too, or their events would come first.
func TestOrder_UpgradeOfOneBucket(t *testing.T) {
	c := openReleased(t, 4)
	store := c.db.node.Store()
	if err := store.RaiseFormat(segment.FormatUpgraded); err != nil {
		t.Fatal(err)
	}
	c.appendChain("link", 50)
	c.db.runner.Quiesce()
	for id := range event.BucketID(4) {
		c.db.runner.Inspect(replica.ID(id), func(actor.Actor) {
			if b, err := store.Bucket(id); err != nil || b.LastTick() == 0 {
				t.Errorf("bucket %d has no ticks: %v", id, err)
			}
		})
	}
}
