package backup_test

import (
	"path"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// beforeChanges is an injector that is called before each operation which changes a disk.
type beforeChanges func(vfs.Op)

func (beforeChanges) After(vfs.Op) {}

func (f beforeChanges) Before(op vfs.Op) vfs.Verdict {
	if isChange(op) {
		f(op)
	}
	return vfs.Verdict{}
}

// TestCopy_Interrupted: whenever the process dies or the power fails, a server can open the older backup. The next
// backup completes the work durably, also if it finds bytes that were never synced. Meanwhile the log gets a new term,
// and the store the format that lets a backup append.
func TestCopy_Interrupted(t *testing.T) {
	c := newCluster(t, []int{0})
	n, log, disk := c.Nodes[0], c.Logs[0][:26], lockedDisk(t)
	for i := 17; i < len(log); i++ {
		log[i].Term = 2
	}
	var had uint64
	for _, length := range []int{16, 18, 26} {
		must(t, n.Get(0, log[:length], length))
		store := n.FS.Clone()
		if had > 0 {
			setFormat(t, store, segment.Format6)
		} else {
			setFormat(t, store, 0)
		}
		want := [][]segment.Entry{log[:length]}
		r := actor.NewRand(1)
		run(t, store, vfs.Inject(disk, beforeChanges(func(op vfs.Op) {
			state, err := inspect.ReadState(disk, identityOf(t, store), 0)
			if err != nil || state.Batch.Count > 0 && identityOf(t, disk).Format < segment.Format6 {
				t.Errorf("a release that knows no interrupted append would open the backup; %v", err)
			}
			killed, cut := disk.Clone(), disk.Clone()
			cut.PowerCut(r, vfs.CutMode(r.Intn(int(vfs.CutModes))))
			for _, out := range []*vfs.Mem{killed, cut} {
				if had > 0 {
					samePrefix(t, want, entries(t, out.Clone()), []uint64{had})
				}
				must(t, tryCopy(store, out))
				if left := namesEnding(out, vfs.TempSuffix); len(left) > 0 {
					t.Errorf("the next backup leaves %q", left)
				}
				out.PowerCut(r, vfs.CutLosesAll)
				samePrefix(t, want, entries(t, out), []uint64{uint64(length)})
			}
			if t.Failed() {
				t.Fatalf("%d entries, interrupted before %v", length, op)
			}
		})), backup.Options{}, nil)
		had = uint64(length)
	}
}

// A backup that finds nothing new writes nothing, but for the map and the identity of a node of a cluster.
func TestCopy_Idle(t *testing.T) {
	s, _ := withSnapshot(t)
	must(t, s.Append(30, 300), s.SaveCommits(), s.WriteIndex(), storetest.Pack(s.FS, 0, 2))
	for _, store := range []*vfs.Mem{s.FS, newCluster(t, []int{0}).Nodes[0].FS} {
		out := newDisk()
		run(t, store, out, backup.Options{}, nil)
		var changed []string
		run(t, store, vfs.Inject(out, beforeChanges(func(op vfs.Op) {
			isOfNode := store != s.FS && path.Dir(op.Name) == "."
			if slices.Contains(out.Names(), op.Name) && !isOfNode {
				changed = append(changed, op.String())
			}
		})), backup.Options{}, nil)
		if len(changed) > 0 {
			t.Errorf("the backup does %q", changed)
		}
	}
}

// What a killed backup has left may have events that are deleted by now.
func TestCopy_RemovesTemporaryFiles(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	must(t, vfs.WriteFile(out, inspect.SegmentPath(0, 1)+vfs.TempSuffix, []byte("left over")))
	run(t, s.FS, out, backup.Options{}, nil)
	if left := namesEnding(out, vfs.TempSuffix); len(left) > 0 {
		t.Errorf("the backup has %q", left)
	}
}

// A power cut has torn an append to the backup, and the store has become corrupt in that segment. The backup stays one
// that a server can open, without index files that reach beyond its entries.
func TestCopy_KeepsATornSegmentInPlaceOfACorruptOne(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	had := s.Commits()[0]
	name, size := lastSegment(t, out)
	must(t, s.Append(4, 0), s.WriteIndex())
	if err := tryCopy(s.FS, vfs.Inject(out, vfs.FailNth(vfs.OpSync, name, 1, vfs.ErrIO))); err == nil {
		t.Fatal("the backup has not appended")
	}
	must(t, out.Corrupt(name, size, make([]byte, 40)), s.FS.FlipBit(name, size/2, 1))
	b := run(t, s.FS, out, backup.Options{}, nil).Buckets[0]
	if len(b.Corruption) != 1 || !b.Corruption[0].OlderKept || b.Entries != had || len(namesEnding(out, index.Ext)) > 0 {
		t.Errorf("the backup had %d entries, has the files %q, and reports %+v", had, out.Names(), b)
	}
	if got := entries(t, out)[0]; len(got) != int(had) {
		t.Errorf("the backup had %d entries, and has %d", had, len(got))
	}
}
