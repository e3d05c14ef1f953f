package journal

import (
	"bytes"
	"testing"
	"testing/synctest"

	"sierradb/core/actor"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

// writeLog notes the writes to a file.
type writeLog struct {
	name   string
	writes []vfs.Op
}

func (*writeLog) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (l *writeLog) After(op vfs.Op) {
	if op.Kind == vfs.OpWrite && op.Name == l.name {
		l.writes = append(l.writes, op)
	}
}

// watch notes what the journal writes to a file from now on.
func (r *rig) watch(name string) *writeLog {
	l := &writeLog{name: name}
	r.j.FS = vfs.Inject(r.j.FS, l)
	return l
}

// syncOwn lets the bucket of the first file carry out a barrier itself. The sync fails and drops its pages if told so.
func (r *rig) syncOwn(fails bool) {
	files := r.files[:1]
	if r.j.Share(actor.Barrier{Files: files, Dirs: []string{"."}}) != 0 {
		r.Fatal("the journal stands in for the sync of a directory")
	}
	if sync := r.disk.BeginSync(files, nil); fails {
		r.j.Ended(files, sync.Fail(true))
	} else {
		r.j.Ended(files, sync.Complete())
	}
}

// reopen gives the first file a new handle, after a failed writeback of which only the old one would have heard.
func (r *rig) reopen() {
	_ = r.disk.BeginSync(r.files[:1], nil).Fail(true)
	check(r.files[0].Close())
	r.files[0] = must(r.j.Open(names[0], vfs.Write))
	r.syncOwn(false)
}

// syncStories tell what happens to the first file between a write that the journal has taken and a drain.
var syncStories = []struct {
	name     string
	happens  func(*rig)
	isRedone bool
	bug      string // loses a write
}{
	{"nothing", func(*rig) {}, true, "taken-counts-as-synced"},
	{"a sync", func(r *rig) { r.syncOwn(false) }, false, ""},
	{"a sync, and another write", func(r *rig) {
		r.syncOwn(false)
		r.commit(0, ", and more")
	}, true, "taken-counts-as-synced"},
	{"a failed sync, and a sync", func(r *rig) {
		r.syncOwn(true)
		r.syncOwn(false)
	}, true, "second-sync-spares-drain"},
	{"a sync of another handle", (*rig).reopen, true, "any-handle-spares-drain"},
	{"a write and a sync of another handle", func(r *rig) {
		r.reopen()
		r.ends[0] = 2 * pageSize // on the same page, the write would save the earlier one
		r.commit(0, "more")
		r.syncOwn(false)
	}, true, "any-handle-spares-drain"},
}

// drainAfter says whether a drain has written to the first file, and whether all writes then survive a power cut.
func drainAfter(t *testing.T, happens func(*rig)) (isRedone, isDurable bool) {
	r := newRig(t)
	r.commit(0, "acknowledged")
	want := text(r.disk, 0)
	r.commit(1, "other")
	happens(r)
	log := r.watch(names[0])
	check(r.j.Drain())
	disk := r.afterPowerCut()
	got := text(disk, 0)
	isDurable = int64(len(got)) == r.ends[0] && got[:len(want)] == want && text(disk, 1) == "other"
	return len(log.writes) > 0, isDurable
}

func TestDrain_LeavesOutWhatABucketHasSynced(t *testing.T) {
	for _, s := range syncStories {
		if isRedone, isDurable := drainAfter(t, s.happens); isRedone != s.isRedone || !isDurable {
			t.Errorf("after %s: redone %t, want %t; durable %t", s.name, isRedone, s.isRedone, isDurable)
		}
	}
}

func TestDrain_FindsBugsOfLeavingOut(t *testing.T) {
	for _, s := range syncStories {
		if s.bug == "" {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			mutants.Plant(t, s.bug)
			if _, isDurable := drainAfter(t, s.happens); isDurable {
				t.Errorf("nothing shows %s", s.bug)
			}
		})
	}
}

func TestDrain_DoesNotWaitForABucketThatHasSyncedItsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.commit(0, "acknowledged")
		r.syncOwn(false)
		r.write(0, ", and more")
		segment := r.files[0].(*segmentFile)
		held := heldFile{droppingFile{segment.File, r.disk}, make(chan struct{})}
		segment.File = held
		go segment.Sync()
		synctest.Wait()
		drained := make(chan error, 1)
		go func() { drained <- r.j.Drain() }()
		synctest.Wait()
		if len(drained) == 0 {
			t.Error("the drain waits for a sync of later writes")
		}
		close(held.goOn)
		check(<-drained)
		synctest.Wait()
		if got := text(r.afterPowerCut(), 0); got != "acknowledged" {
			t.Errorf("after that sync has failed, the segment has %q", got)
		}
	})
}

func TestBegin_WritesZerosByPages(t *testing.T) {
	for _, size := range []int64{SizeMin, SizeMin + pageSize + align} {
		r := newRigBefore(t, nil)
		r.j.size = size
		log := r.watch(Name)
		check(r.j.Begin())
		for _, op := range log.writes {
			if op.Offset+int64(op.Size) > max(op.Offset, start)+pageSize {
				t.Errorf("%d bytes are written at %d", op.Size, op.Offset)
			}
		}
		if got := len(must(r.disk.Durable(Name))); int64(got) != size {
			t.Errorf("the file has %d bytes, want %d", got, size)
		}
	}
}

func TestDrain_WipesAllPages(t *testing.T) {
	r := newRig(t)
	r.fill()
	check(r.j.Drain())
	if left := bytes.Trim(must(r.disk.Durable(Name))[start+batchHead:], "\x00"); len(left) > 0 {
		t.Errorf("%d bytes are left", len(left))
	}
}
