package bucket_test

import (
	"errors"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// TestStored_BehindDamage: without any stamp, a clock that is years behind would date the next events.
func TestStored_BehindDamage(t *testing.T) {
	f := newForgetful(t)
	f.record(trim("a", 1))
	for _, stored := range []int64{2000, 3000} {
		f.commit(event.Transaction{Key: keyOf("b").Key, Partition: 1, Events: []event.NewEvent{{Stream: "b", Name: "n"}}},
			segment.Stamp{Stored: stored})
	}
	at := f.PositionOf(f.LastIndex())
	noop := segment.Entry{Kind: segment.Empty, Term: 1, Index: f.LastIndex() + 1}
	must(t, f.Append([]segment.Entry{noop}))
	syncAll(t, f.fs, f.Bucket)
	must(t, errors.Join(f.Apply(noop), f.SaveState(segment.State{Term: 1, Commit: noop.Index}, true), f.Close()))
	must(t, openIndexed(t, f.fs).Close())
	must(t, f.fs.Corrupt(at.Segment.Name(), at.Offset+40, []byte("rotten")))
	if f.Bucket = openIndexed(t, f.fs); f.Stored() != 2000 {
		t.Errorf("the latest stamp is %d, expected that of the last whole entry", f.Stored())
	}
}
