package inspect

import (
	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// EachEvent shows the events of all buckets, with the tombstones and the events of the own partitions. Each may be used
// only until the call returns. Corruption is an error.
func EachEvent(fs vfs.FS, id core.Identity, look func(*event.Event)) error {
	for b := range id.Buckets {
		log, err := Open(fs, id, event.BucketID(b))
		if err != nil {
			return err
		}
		if err := log.Walk(&eventVisitor{keys: log.keys, look: look}); err != nil {
			return err
		}
	}
	return nil
}

type eventVisitor struct {
	passer
	keys *segment.KeyCache
	look func(*event.Event)
}

func (*eventVisitor) Corruption(c *Corruption) error { return &c.CorruptionError }

func (v *eventVisitor) Frame(_ int64, f *segment.Frame) error {
	if f.Entry.Kind != segment.Transaction {
		return nil
	}
	body, err := segment.DecodeBodyWith(f.Entry.Index, f.Entry.Data, v.keys)
	for ev := new(event.Event); err == nil && body.Next(ev); {
		v.look(ev)
	}
	return err
}

// ErasureOf returns the record that an event is, if that is an erasure.
func ErasureOf(ev *event.Event, partitions int) (deletion.Record, bool) {
	if !event.IsOwn(ev.Partition, partitions) || !deletion.IsRecord(ev) || !deletion.Kind(ev.Name).Erases() {
		return deletion.Record{}, false
	}
	return deletion.Decode(ev), true
}
