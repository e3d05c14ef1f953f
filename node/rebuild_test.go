package node

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/core/index"
	"sierradb/vfs"
)

// failingDisk fails the operations that a test has selected.
type failingDisk struct{ selected atomic.Pointer[vfs.Selector] }

func (d *failingDisk) fail(s vfs.Selector) { d.selected.Store(&s) }

func (d *failingDisk) Before(op vfs.Op) vfs.Verdict {
	if s := d.selected.Load(); s != nil && s.Match(op) {
		return vfs.Verdict{Err: vfs.ErrIO}
	}
	return vfs.Verdict{}
}

func (*failingDisk) After(vfs.Op) {}

// reopenIndexed stores more events than a condition may read, and opens the store again on a disk that may fail.
func reopenIndexed(t *testing.T, d *failingDisk) *talker {
	files := vfs.NewMem(vfs.MemOptions{})
	open := func(fs vfs.FS) *DB {
		db, err := openIn(context.Background(), fs, "", Options{Buckets: 1, Partitions: 1})
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	db := open(files)
	c := connect(t, db)
	for range 3 {
		c.want("", "EMAPPEND {k}"+strings.Repeat(" k Made", 500))
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	db = open(vfs.Inject(files, d))
	t.Cleanup(func() { _ = db.Close() })
	return connect(t, db)
}

func TestRebuild_ClientsRetryAfterABadSector(t *testing.T) {
	d := new(failingDisk)
	c := reopenIndexed(t, d)
	d.fail(vfs.On(vfs.OpRead).In("*" + index.Ext))
	if reply := c.want("UNAVAILABLE", "EAPPEND k Made"); !strings.Contains(reply.Text(), index.Ext) {
		t.Errorf("the error names no file: %s", reply.Text())
	}
	d.selected.Store(nil)
	retryUntilRebuilt(t, c, "EAPPEND k Made")
}

func TestRebuild_ConditionWaitsForItsTermsFile(t *testing.T) {
	const claim = "ETAPPEND UNLESS UNCHECKED TAG mail:x {k} k Made"
	d := new(failingDisk)
	// Writes fail too, so that no rebuild ends before the first reply.
	d.fail(vfs.On(vfs.OpRead, vfs.OpWrite).In("*.terms" + index.Ext + "*"))
	c := reopenIndexed(t, d)
	c.want("UNAVAILABLE", claim)
	d.selected.Store(nil)
	retryUntilRebuilt(t, c, claim)
}

func retryUntilRebuilt(t *testing.T, c *talker, command string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		c.send(strings.Fields(command)...)
		reply := c.next()
		if !reply.IsError() {
			return
		}
		if !strings.HasPrefix(reply.Text(), "UNAVAILABLE") {
			t.Fatalf("%s is answered %s", command, reply.Text())
		}
	}
	t.Fatal("the file is not rebuilt")
}

func TestScan_ReadErrorOfASegmentSkipsNothing(t *testing.T) {
	d := new(failingDisk)
	c := reopenIndexed(t, d)
	d.fail(vfs.On(vfs.OpRead).In("*.seg"))
	for _, read := range []string{"EPSCAN 0 - +", "EPSCAN 0 + -", "EPREAD 0 FROM 1 EVENTS Made", "EPREAD * FROM 0"} {
		if reply := c.want("READERR", read); strings.Contains(reply.Text(), "go on from") {
			t.Errorf("%s is answered %s", read, reply.Text())
		}
	}
}
