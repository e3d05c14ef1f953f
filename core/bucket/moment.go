package bucket

import (
	"cmp"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/internal/base/bisect"
)

// Moment returns the applied state, as [Bucket.UseMoment] needs it later.
func (b *Bucket) Moment() deletion.Moment {
	return deletion.Moment{End: deletion.MarkOf(b.End()), Deletions: b.deletions.state.Snapshot()}
}

// UseMoment lets Streams and FirstVersion answer as at a moment that is still readable, until it is called with the
// zero Moment. Nothing may change the bucket meanwhile.
func (b *Bucket) UseMoment(m deletion.Moment) {
	b.moment = m
	b.index.UseMoment(m.End)
}

// deletionsInUse returns the deletions of the moment that is in use, or else the newest ones.
func (b *Bucket) deletionsInUse() *deletion.Set { return cmp.Or(b.moment.Deletions, b.deletions.state) }

// streamsAtMoment is Streams for a moment that has passed. The index shows where each stream ends, so only those that
// have grown since take a search. A stream that had no event yet gets the version event.NoVersion.
func (b *Bucket) streamsAtMoment(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int,
) (_ []event.StreamEnd, err error) {
	had, isGone := len(dst), b.gone()
	hasGrown := make(map[event.StreamKey]bool)
	dst, err = b.index.KeptStreams(dst, prefix, after, limit, func(s *event.StreamEnd, last index.Location) bool {
		if markOfLocation(last) > b.moment.End {
			hasGrown[s.Stream] = true
		}
		return isGone != nil && isGone(s, last)
	})
	for i := had; i < len(dst); i++ {
		s := &dst[i]
		if !hasGrown[s.Stream] {
			continue
		}
		next := bisect.FirstNearEnd(uint64(s.Last)+1, func(v uint64) bool {
			at, failed := b.markOf(s.Partition, s.Stream, event.Version(v)) // a corrupt range is older than the moment
			err = cmp.Or(err, b.unlessCorruptRange(failed))
			return at > b.moment.End
		})
		s.Last = event.NoVersion
		if next > 0 {
			s.Last = event.Version(next - 1)
		}
	}
	return dst, err
}

func markOfLocation(at index.Location) deletion.Mark {
	return deletion.MarkOf(event.Place{Segment: uint64(at.Segment) + 1, Offset: at.Offset})
}
