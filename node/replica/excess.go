package replica

import (
	"math"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// CountExcess is the kind of a Lookup for the dry run of a retention policy. It lists streams as ListStreams does, and
// Next has for each one how many events it would lose: those before the newest To, and those that were stored before
// Since. Zero is no limit. Since is a time, because each replica then needs no opinion on the clock. Found says
// that the log has no corrupt range, beside which the numbers may be too low.
const CountExcess event.QueryKind = math.MaxUint8 - 1

func (r *Replica) countExcess(l *Lookup) (err error) {
	l.Found = r.log.IsWhole()
	keep := kept{length: l.To}
	if l.Since > 0 {
		through, err := r.log.StoredBefore(l.Since)
		if err != nil {
			return err
		}
		keep.behind = deletion.MarkOf(through)
	}
	l.Streams, err = r.log.Streams(l.Streams[:0], l.Prefix, l.Stream, l.Limit)
	if err != nil {
		return err
	}
	l.Next = make([]uint64, len(l.Streams))
	for i, s := range l.Streams {
		first, err := r.log.FirstVersion(s.Partition, s.Stream, s.Last+1)
		if err != nil {
			return err
		}
		if first > s.Last {
			l.Streams[i].Last = event.NoVersion
			continue
		}
		wanted, err := r.firstToKeep(s, first, keep)
		if err != nil {
			return err
		}
		l.Next[i] = uint64(wanted - first)
	}
	return nil
}

// kept is what a retention policy leaves of each stream at one moment.
type kept struct {
	length uint64        // the newest events; 0: all
	behind deletion.Mark // the events behind this frame; 0: all
}

// firstToKeep returns the version, from first on, at which a stream has to begin. With an error it may be too low,
// which deletes nothing that should stay.
func (r *Replica) firstToKeep(s event.StreamEnd, first event.Version, keep kept) (event.Version, error) {
	next := s.Last + 1
	if keep.length > 0 {
		first = max(first, next-event.Version(min(keep.length, uint64(next))))
	}
	if keep.behind == 0 {
		return first, nil
	}
	return r.log.FirstBehind(s.Partition, s.Stream, first, next, keep.behind)
}
