package inspect

import (
	"errors"
	"strings"

	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/route"
	"sierradb/vfs"
)

// deletedEvents records the deleted events of a bucket, in order to find their terms (the hashes of names and tags) in
// index files.
type deletedEvents struct {
	o           index.Options
	words       map[sequenceWord]uint64 // a bit for each event
	kept        map[uint64]bool         // the terms that an index may keep for deleted events
	first, last uint64                  // the range of entries that have deleted events
}

// sequenceWord names 64 neighbouring events of a partition.
type sequenceWord struct {
	partition event.PartitionID
	n         uint64
}

func newDeletedEvents(o index.Options) *deletedEvents {
	return &deletedEvents{
		o: o, words: make(map[sequenceWord]uint64),
		kept: map[uint64]bool{index.TermHash(o.Salt, index.NameTerm, index.DeletedName): true},
	}
}

func (d *deletedEvents) add(entry uint64, ev *event.Event) {
	d.last = entry
	if d.first == 0 {
		d.first = entry
	}
	d.words[sequenceWord{ev.Partition, uint64(ev.Sequence / 64)}] |= 1 << (ev.Sequence % 64)
	d.kept[index.TermHash(d.o.Salt, index.CategoryTerm, route.CategoryOf(ev.Stream))] = true
}

var errDeletedTerm = errors.New("it has hashes of the names or tags of deleted events")

// judge says why an index file, finished or not, has or may have names or tags of deleted events; "" if it has none.
func (d *deletedEvents) judge(name string) (why string, err error) {
	finished, isTemp := strings.CutSuffix(name, vfs.TempSuffix)
	switch first, last, ok := index.ParseName(finished); {
	case !ok || last < d.first || first > d.last:
		return "", nil
	case isTemp:
		return "it is an index file that is being written, or was left over", nil
	}
	_, err = index.ReadFile(d.o, name, func(r *index.Record) error {
		for _, n := range r.Sequences {
			if d.words[sequenceWord{r.Partition, n / 64}]&(1<<(n%64)) != 0 && !d.kept[r.Term] {
				return errDeletedTerm
			}
		}
		return nil
	})
	switch {
	case errors.Is(err, errDeletedTerm):
		return errDeletedTerm.Error(), nil
	case errors.Is(err, event.ErrCorrupt):
		return "its corrupt bytes may have hashes of deleted names or tags", nil
	}
	return "", unlessMissing(err)
}
