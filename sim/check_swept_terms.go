package sim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/sim/damage"
	"sierradb/vfs"
)

// The hash of a deleted event's name or tag confirms a guess, so no index file may have it either (rule D11).

// deletedTerms are the names and tags of deleted events, as the index knows them.
type deletedTerms struct {
	postings map[posting]*Record
	// keys has the terms that no other event has, by the last 6 bytes of their hash and their partition. An index file
	// leaves out the bytes with which the key before it begins.
	keys map[uint64]*Record
}

type posting struct {
	term      uint64
	partition event.PartitionID
	sequence  uint64
}

// deletedTerms returns those of the events that the entries up to some indexes have deleted, by bucket.
func (m *machine) deletedTerms(upTo []uint64) deletedTerms {
	d := deletedTerms{make(map[posting]*Record), make(map[uint64]*Record)}
	var kept []uint64
	for bucket, b := range m.w.model.buckets {
		for r := range b.events {
			if r.Append == nil {
				continue
			}
			terms := []uint64{index.TermHash(m.disk.Salt, index.NameTerm, r.Name)}
			for tag := range r.Tags.All() {
				terms = append(terms, index.TermHash(m.disk.Salt, index.TagTerm, tag))
			}
			for _, term := range terms {
				key := term<<16 | uint64(r.Partition)
				if !r.isDeletedBy(upTo[bucket]) {
					kept = append(kept, key)
					continue
				}
				d.postings[posting{term, r.Partition, uint64(r.Sequence)}] = r
				if !bytes.Contains(m.strayBytes, binary.BigEndian.AppendUint64(nil, key)) {
					d.keys[key] = r
				}
			}
		}
	}
	for _, key := range kept {
		delete(d.keys, key)
	}
	return d
}

// findTerms says which deleted event has a term in the index files of a disk, "" if none has. It reads their records,
// and looks at all bytes of those that are damaged or unfinished, too.
func (m *machine) findTerms(files *vfs.Mem, d deletedTerms) string {
	isOther := func(name string) bool { return !strings.Contains(name, index.Ext) || len(d.postings) == 0 }
	for _, name := range slices.DeleteFunc(files.Names(), isOther) {
		m.w.counters.Add("index files searched for deleted terms", 1)
		data, err := files.ReadFile(name)
		if err != nil {
			panic("sim: a listed file can't be read: " + err.Error())
		}
		found := d.findIn(data)
		alone := vfs.NewMem(vfs.MemOptions{}) // without the faults of the disk
		if err := errors.Join(alone.MkdirAll(path.Dir(name)), vfs.WriteFile(alone, name, data)); err != nil {
			panic("sim: " + err.Error())
		}
		id := event.BucketID(damage.BucketOf(name))
		o := bucket.IndexOptions(alone, path.Dir(name), m.disk.Salt, id, m.w.knobs.Partitions)
		_, _ = index.ReadFile(o, path.Base(name), func(r *index.Record) error {
			for _, n := range r.Sequences {
				if deleted := d.postings[posting{r.Term, r.Partition, n}]; deleted != nil {
					found = deleted
				}
			}
			return nil
		})
		if found != nil {
			return fmt.Sprintf("the hash of the name or a tag of %s is in %s", found, name)
		}
	}
	return ""
}

// findIn returns an event whose term stands in a file, nil if there is none.
func (d deletedTerms) findIn(file []byte) *Record {
	for i := 0; i+8 <= len(file) && len(d.keys) > 0; i++ {
		if key := binary.BigEndian.Uint64(file[i:]); key != 0 && d.keys[key] != nil {
			return d.keys[key]
		}
	}
	return nil
}
