package index

import (
	"encoding/binary"
	"fmt"
	"slices"

	"sierradb/core/event"
)

// Partition appends to dst the locations of the events of a partition whose sequences are from
// to to: at most limit, in ascending order or, if reverse is set, in descending order. They end
// before the first lost event, and the error says why it is lost.
func (x *Index) Partition(
	dst []Location, p event.PartitionID, from, to uint64, limit int, reverse bool,
) ([]Location, error) {
	if int(p) >= event.WithOwn(x.o.Partitions) {
		return dst, nil
	}
	next := x.active.byPartition[p].next()
	if len(x.files) > 0 {
		x.finder.want(appendPartitionKey(x.finder.spare(), p))
	}
	return x.scan(dst, func(t *memtable) *source { return &t.byPartition[p] }, "sequence", next, from, to, limit, reverse)
}

// Stream does the same for the versions of a stream.
func (x *Index) Stream(
	dst []Location, p event.PartitionID, key event.StreamKey, from, to uint64, limit int, reverse bool,
) ([]Location, error) {
	next, err := x.NextVersion(p, key)
	if err != nil && len(x.files) > 0 {
		return dst, err
	}
	s := streamKey{p, key}
	if len(x.files) > 0 {
		x.finder.want(appendStreamKey(x.finder.spare(), &s))
	}
	return x.scan(dst, func(t *memtable) *source { return t.stream(s) }, "version", uint64(next), from, to, limit, reverse)
}

// scan finds events of one source: in returns what a table in memory has of it, and x.finder wants its key.
// number is what its events are counted by, and next the number that comes after the last one.
func (x *Index) scan(
	dst []Location, in func(*memtable) *source, number string, next, from, to uint64, limit int, reverse bool,
) ([]Location, error) {
	if next == 0 || limit <= 0 {
		return dst, nil
	}
	to = min(to, next-1)
	if from > to {
		return dst, nil
	}
	left := min(to-from, uint64(limit)-1) + 1 // to-from+1 could overflow
	file := -1                                // that had the last events, -1: none
	for at := from; left > 0; {
		if reverse {
			at = to
		}
		had := len(dst)
		var err error
		if dst, err = x.run(dst, in, number, at, left, reverse, &file); err != nil {
			return dst, err
		}
		n := uint64(len(dst) - had)
		if n == 0 {
			return dst, fmt.Errorf("%w: the index has no %s %d, but later ones", event.ErrCorrupt, number, at)
		}
		left, at, to = left-n, at+n, to-n
	}
	return dst, nil
}

// run appends to dst the locations of some events of a source from number n on, or down from there: at most limit, and
// none if the index lacks it. file is the one that had the events before these, -1 if none had, and is set to that
// which has them.
func (x *Index) run(
	dst []Location, in func(*memtable) *source, number string, n, limit uint64, reverse bool, file *int,
) ([]Location, error) {
	// The newest part that has an event up to n has n itself.
	if s := in(x.active); s != nil && s.start <= n && s.count > 0 {
		dst, lost := x.active.run(dst, s, n, int(limit), reverse, &x.ordinals)
		if lost != nil {
			return dst, x.lostHere(s, lost, number)
		}
		return dst, nil
	}
	for _, t := range slices.Backward(x.sealed) {
		if s := in(t); s != nil && s.start <= n && s.count > 0 {
			dst, _ = t.run(dst, s, n, int(limit), reverse, &x.ordinals)
			return dst, nil
		}
	}
	r, source := &x.finder, x.finder.wanted.Key
	from, to := n, n+limit-1
	if reverse {
		from, to = n-min(n, limit-1), n
	}
	i, step := len(x.files)-1, -1
	if *file >= 0 { // they are not far away
		i = *file
		if !reverse {
			step = 1
		}
	}
	for ; i >= 0 && i < len(x.files); i += step {
		f := x.files[i]
		if source[0] == streamRecord && !r.mayHave(f.records) {
			continue
		}
		if source[0] == partitionRecord && i > 0 && n < x.files[i-1].nextOf(source) {
			continue // an older file has it
		}
		had := len(dst)
		all, ok, err := r.run(dst, f, from, n, to)
		if err != nil {
			return dst, err
		}
		if len(all) > had {
			*file = i
			if reverse {
				slices.Reverse(all[had:])
			}
			return all, nil
		}
		if ok && step < 0 { // its events end before n
			break
		}
	}
	return dst, nil
}

// nextOf returns the sequence that comes after a file, for the partition with a key.
func (f *file) nextOf(partitionKey []byte) uint64 {
	if p := int(binary.BigEndian.Uint16(partitionKey[1:])); p < len(f.next) {
		return f.next[p]
	}
	return 0
}
