package index

import (
	"slices"
	"sort"
)

// mark says where an entry of the log is.
type mark struct {
	entry uint64
	at    Location
}

// markEvery is how many bytes of the log lie between two marks, about.
const markEvery = 64 << 10

// Note notes where an entry is, with or without events, before those are added. Only some are kept.
func (x *Index) Note(entry uint64, at Location) {
	t := x.active
	if n := len(t.marks); n > 0 {
		if last := t.marks[n-1].at; last.Segment == at.Segment && at.Offset-last.Offset < markEvery {
			return
		}
	}
	t.marks = append(t.marks, mark{entry, at})
}

// Near returns an entry at or before another one, and where it is: markEvery bytes away at most, or in the segment
// before. It returns entry 0 if the index does not go that far.
func (x *Index) Near(entry uint64) (uint64, Location, error) {
	for _, t := range slices.Backward(append(x.sealed[:len(x.sealed):len(x.sealed)], x.active)) {
		if i := sort.Search(len(t.marks), func(i int) bool { return t.marks[i].entry > entry }); i > 0 {
			return t.marks[i-1].entry, t.marks[i-1].at, nil
		}
	}
	for _, f := range slices.Backward(x.files) {
		if f.first > entry {
			continue
		}
		r := &x.finder
		r.key = appendNumber(append(r.key[:0], entryRecord), entry)
		found, err := r.Floor(f.records, r.key)
		if err != nil || !found {
			return 0, Location{}, err
		}
		_, first, err := splitNumber(r.Key)
		if err != nil || r.Key[0] != entryRecord {
			return 0, Location{}, r.Corruption(errRecord.Error())
		}
		at, err := r.location()
		return first, at, err
	}
	return 0, Location{}, nil
}

// nextMark makes the record of the next mark.
func (in *tableInput) nextMark() {
	m := in.marks[0]
	in.marks = in.marks[1:]
	in.key = appendNumber(append(in.key[:0], entryRecord), m.entry)
	in.value = appendLocations(in.value[:0], append(in.run.at[:0], m.at))
}
