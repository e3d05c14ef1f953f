package bucket_test

import (
	"errors"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// logWithCommitTimes returns a closed bucket and its last transaction, which has the commit time 3000 and is skipped by
// recovery.
func logWithCommitTimes(t *testing.T) (*deletingLog, segment.Position) {
	f := newDeletingLog(t)
	f.record(trim("a", 1))
	for _, stored := range []int64{2000, 3000} {
		f.commit(event.Transaction{Key: keyOf("b").Key, Partition: 1, Events: []event.NewEvent{{Stream: "b", Name: "n"}}},
			segment.CommitTime{Stored: stored})
	}
	at := f.PositionOf(f.LastIndex())
	noop := segment.Entry{Kind: segment.Empty, Term: 1, Index: f.LastIndex() + 1}
	must(t, f.Append([]segment.Entry{noop}))
	syncAll(t, f.fs, f.Bucket)
	must(t, errors.Join(f.Apply(noop), f.SaveState(segment.State{Term: 1, Commit: noop.Index}, true), f.Close()))
	must(t, openIndexed(t, f.fs).Close())
	return f, at
}

// TestStored_BehindCorruption: without any commit time, a clock that is years behind would date the next events.
func TestStored_BehindCorruption(t *testing.T) {
	f, at := logWithCommitTimes(t)
	must(t, f.fs.Corrupt(at.Segment.Name(), at.Offset+40, []byte("rotten")))
	f.Bucket = openIndexed(t, f.fs)
	if f.Stored() != 2000 {
		t.Errorf("the latest stamp is %d, expected that of the last whole entry", f.Stored())
	}
}

// TestStored_BehindCorruptionOfAReplica: a replica with peers must not lead with an earlier commit time, so it finds
// the corrupt range.
func TestStored_BehindCorruptionOfAReplica(t *testing.T) {
	f, at := logWithCommitTimes(t)
	must(t, f.fs.Corrupt(at.Segment.Name(), at.Offset+40, []byte("rotten")))
	o := options
	o.TableEvents, o.Voters = 1000, 3
	b, err := bucket.Open(f.fs, dir, o)
	must(t, err)
	if len(b.CorruptRanges()) != 1 {
		t.Errorf("the latest stamp is %d, and the holes are %+v", b.Stored(), b.CorruptRanges())
	}
	must(t, b.Close())
}

func TestStored_AfterABadRead(t *testing.T) {
	o := options
	o.TableEvents = 1000
	for read := 1; ; read++ {
		f, _ := logWithCommitTimes(t)
		var reads vfs.Counter
		bad := vfs.On(vfs.OpRead).Nth(read, vfs.Verdict{Shift: 512})
		b, err := bucket.Open(vfs.Inject(f.fs, vfs.All(&reads, bad)), dir, o)
		if err == nil && b.Stored() != 3000 {
			t.Errorf("after bad read %d the latest stamp is %d", read, b.Stored())
		}
		if reads.Kinds[vfs.OpRead] < read {
			return
		}
	}
}
