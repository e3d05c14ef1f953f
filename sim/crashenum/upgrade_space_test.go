package crashenum

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/reserve"
	"sierradb/vfs"
)

func (s *sample) start(t *testing.T, disk vfs.FS) *running {
	t.Helper()
	store, err := s.open(disk)
	must(t, err)
	r, err := applyAll(store)
	must(t, err)
	must(t, errors.Join(r.commit(), s.compare(r)))
	return r
}

// spaceWatch notes the least free space of a disk. With copiesOnWrite, even a write in place fails on a full disk.
type spaceWatch struct {
	disk          *vfs.Mem
	least         uint64
	copiesOnWrite bool
}

func (w *spaceWatch) free() uint64 {
	free, _ := w.disk.Free(".") // a disk in memory knows that
	return free
}

func (w *spaceWatch) Before(op vfs.Op) vfs.Verdict {
	if w.copiesOnWrite && op.Kind == vfs.OpWrite && w.free() == 0 {
		return vfs.Verdict{Err: vfs.ErrNoSpace}
	}
	return vfs.Verdict{}
}

func (w *spaceWatch) After(vfs.Op) { w.least = min(w.least, w.free()) }

func (s *sample) reserved() int {
	data, _ := s.disk.ReadFile(reserve.Name)
	return len(data)
}

// The disk is full at first, and gets room page by page. The upgrade waits, and never fills the disk.
func TestUpgrade_WaitsForRoom(t *testing.T) {
	const oldFileMin = 24 << 10
	for _, name := range []string{
		"format1/data", "format2/data", "format3/data", "format4/data", "format5/data", "format6/data",
	} {
		t.Run(name, func(t *testing.T) {
			s := loadSample(t, name)
			s.disk.SetCapacity(s.disk.Used())
			watch := &spaceWatch{disk: s.disk}
			r := s.start(t, vfs.Inject(s.disk, watch))
			for capacity, steps := s.disk.Used(), 0; steps == 0 || r.oldIndexFiles() > 0; steps++ {
				s.disk.SetCapacity(capacity + uint64(steps)*4096)
				watch.least = watch.free()
				old, reserved := r.oldIndexFiles(), s.reserved()
				err := r.upkeep()
				// A compaction or a snapshot may fail while the disk has no reserve, but a rebuild must not even begin.
				if err != nil && (!errors.Is(err, vfs.ErrNoSpace) || strings.Contains(err.Error(), index.Ext)) {
					t.Fatalf("with %d more pages: %v", steps, err)
				}
				if r.oldIndexFiles() < old && (watch.least < oldFileMin || s.reserved() < reserved) || steps > 300 {
					t.Fatalf("with %d more pages, %d bytes stay free and %d reserved", steps, watch.least, s.reserved())
				}
			}
			must(t, errors.Join(s.compare(r), r.Close()))
		})
	}
}

// appendRecord appends, commits and applies a record as a leader does.
func (r *running) appendRecord(t *testing.T, b *bucket.Bucket, record deletion.Record) {
	t.Helper()
	own, at := event.PartitionID(r.Partitions()), b.LastIndex()+1
	txn := record.Transaction(own)
	version, err := b.NextVersion(own, deletion.Stream)
	must(t, err)
	assigned := []event.Assigned{{ID: event.NewID(actor.NewRand(at), b.Stored(), txn.Key), Version: version}}
	commitTime := segment.CommitTime{Stored: b.Stored(), Tick: b.LastTick(), Format: b.Format()}
	e := segment.Entry{Kind: segment.Transaction, Term: b.HardState().Term, Index: at,
		Data: commitTime.AppendBody(nil, &txn, b.NextSequence(own), assigned, at, at-1)}
	must(t, b.ReserveRecord(1, int64(len(e.Data))))
	must(t, b.Append([]segment.Entry{e}))
	files, _ := b.Unsynced(nil, nil)
	for _, f := range files {
		must(t, f.Sync())
	}
	must(t, errors.Join(b.Apply(e), r.commit()))
}

// lastEvent returns the last event of partition 0.
func lastEvent(t *testing.T, b *bucket.Bucket) deletion.Numbered {
	t.Helper()
	positions, err := b.PartitionPositions(nil, 0, 0, 1000, 1000, false)
	must(t, err)
	var ev event.Event
	at := positions[len(positions)-1]
	must(t, new(segment.Cursor).Event(at, &ev))
	if ev.Fate != event.Kept {
		t.Fatal("the event is deleted already")
	}
	return deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence}
}

// On a full disk, the reserve lets an erasure reach its segment and the old index file with its name.
func TestUpgrade_FullDiskServesDeletions(t *testing.T) {
	s := loadSample(t, "format6/data")
	s.disk.SetCapacity(s.disk.Used())
	r := s.start(t, s.disk)
	must(t, r.upkeep())
	b := r.buckets[0]
	for _, record := range []deletion.Record{
		{Kind: deletion.Erase, Event: lastEvent(t, b)}, {Kind: deletion.Hurry}, {Kind: deletion.Seal},
	} {
		r.appendRecord(t, b, record)
	}
	for tries := 0; r.upkeep() != nil && tries < 3; tries++ { // a job claims the reserve after a failure
	}
	if through, why := b.Compacted(); through != deletion.MarkOf(b.End()) || r.oldIndexFiles() == 0 {
		t.Errorf("%d old index files are left, and the erasure is not done: %s", r.oldIndexFiles(), why)
	}
	must(t, r.Close())
}

// On such a disk, the later writes of a start may still fail, as they do without an upgrade.
func TestUpgrade_RaiseUsesTheReserve(t *testing.T) {
	s := loadSample(t, "format6/data")
	s.disk.SetCapacity(s.disk.Used())
	_, startErr := s.open(vfs.Inject(s.disk, &spaceWatch{disk: s.disk, copiesOnWrite: true}))
	if id, _, err := core.ReadIdentity(s.disk); err != nil || id.Format != segment.FormatMin {
		t.Errorf("the store has format %d: %v; the start returns %v", id.Format, err, startErr)
	}
}

// diskFiller takes all free space of a disk when the first index file is begun.
type diskFiller struct {
	disk   *vfs.Mem
	isDone bool
}

func (*diskFiller) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (f *diskFiller) After(op vfs.Op) {
	if !f.isDone && strings.HasSuffix(op.Name, index.Ext+vfs.TempSuffix) {
		f.isDone = true
		f.disk.SetCapacity(f.disk.Used())
	}
}

// No deletion has waited for a rebuild that gives way to appends, so the next deletion must not count as failed.
func TestUpgrade_PostponedRebuildIsNoFailure(t *testing.T) {
	s := loadSample(t, "format6/data")
	filler := &diskFiller{disk: s.disk, isDone: true}
	r := s.start(t, vfs.Inject(s.disk, filler))
	b := r.buckets[0]
	filler.isDone = false
	if err := r.upkeep(); !errors.Is(err, index.ErrPostponed) {
		t.Fatalf("the rebuild ends with %v", err)
	}
	s.disk.SetCapacity(2 * s.disk.Used())
	r.appendRecord(t, b, deletion.Record{Kind: deletion.Erase, Event: lastEvent(t, b)})
	if _, why := b.Compacted(); why == "" || strings.Contains(why, "failed") {
		t.Errorf("the erasure is left because of %q", why)
	}
	must(t, r.Close())
}
