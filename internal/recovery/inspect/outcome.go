package inspect

import (
	"bytes"
	"errors"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Outcome is what all entries of a log add up to, whether they are committed or not.
type Outcome struct {
	End
	Next    []event.Sequence // by partition, without the own partition
	Changes []segment.Entry  // of the members of the Raft group
}

// ReadOutcome reads the index files of a bucket, and the end of its log. Corruption in that end is an error.
func ReadOutcome(fs vfs.FS, id core.Identity, b event.BucketID) (o Outcome, err error) {
	x, log, err := openIndexed(fs, id, b)
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, x.Close()) }()
	indexed := x.Sealed()
	found := changeCollector{behind: indexed.Entry}
	for _, c := range indexed.Changes {
		found.changes = append(found.changes,
			segment.Entry{Kind: segment.ConfChange, Term: c.Term, Index: c.Index, Data: bytes.Clone(c.Data)})
	}
	if err := log.Walk(&found); err != nil {
		return o, err
	}
	for p, isUnsure := range log.unsure {
		if isUnsure { // the partition's last event lies before the walk, so the index has it
			log.next[p] = max(log.next[p], x.NextSequence(event.PartitionID(p)))
		}
	}
	return Outcome{
		End:  End{Term: log.last.Term, Index: log.last.Index, Commit: max(log.Commit, indexed.Entry)},
		Next: log.next[:id.Partitions], Changes: found.changes,
	}, nil
}

// changeCollector is a [Visitor] that collects the changes of members behind an entry.
type changeCollector struct {
	passer
	behind  uint64
	changes []segment.Entry
}

func (c *changeCollector) Frame(_ int64, f *segment.Frame) error {
	if e := f.Entry; e.Kind == segment.ConfChange && e.Index > c.behind {
		e.Data = bytes.Clone(e.Data)
		c.changes = append(c.changes, e)
	}
	return nil
}

func (*changeCollector) Corruption(c *Corruption) error { return &c.CorruptionError }
