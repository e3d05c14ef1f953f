package bucket

import (
	"cmp"
	"errors"
	"sort"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/bisect"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// What readers, and the leader that applies retention policies, ask about deletions.

// FirstVersion returns the first version of a stream that is kept, or next, which is that of its next event. It may
// be lower with an error, and beside a corrupt range, which hides whether an event has expired.
func (b *Bucket) FirstVersion(p event.PartitionID, key event.StreamKey, next event.Version) (event.Version, error) {
	if !b.deletionsInUse().Any() {
		return 0, nil
	}
	first, err := b.firstBelow(p, key, next)
	return first, b.unlessCorruptRange(err)
}

// FirstBehind returns the first version of a stream from first on that stands behind a mark, or next, which is that of
// its next event. Like FirstVersion, it may be lower with an error, and beside a corrupt range.
func (b *Bucket) FirstBehind(
	p event.PartitionID, key event.StreamKey, first, next event.Version, mark deletion.Mark,
) (event.Version, error) {
	first, err := b.firstBehind(p, key, first, next, mark)
	return first, b.unlessCorruptRange(err)
}

// gone returns what tells the index which streams have no event left, or nil if all have.
func (b *Bucket) gone() index.Gone {
	state := b.deletionsInUse()
	if !state.Any() || !b.IsWhole() {
		return nil
	}
	firsts := make(map[event.StreamEnd]event.Version) // each part of the index asks for the same streams
	return func(s *event.StreamEnd, last index.Location) bool {
		if markOfLocation(last) <= state.Expired(s.Stream.ID) {
			return true
		}
		stream := event.StreamEnd{Stream: s.Stream, Partition: s.Partition}
		first, isKnown := firsts[stream]
		if !isKnown {
			first, _ = state.TryFirst(b.attempt, s.Partition, s.Stream) // FirstVersion reports an error
			firsts[stream] = first
		}
		return first > s.Last
	}
}

// unlessCorruptRange returns the error of a search in the index, unless a corrupt range explains it.
func (b *Bucket) unlessCorruptRange(err error) error {
	if !b.IsWhole() && !errors.Is(err, vfs.ErrIO) && !errors.Is(err, sorted.ErrRebuildable) {
		return nil
	}
	return err
}

// expiredPart is the part of a partition up to the frame of an expiry.
type expiredPart struct {
	partition event.PartitionID
	through   deletion.Mark
}

// expiredPartsMax is how many results FirstSequence keeps, unless the store has more partitions.
const expiredPartsMax = 4096

// FirstSequence returns a sequence of a partition below which all events are trimmed that a filter may want; nil wants
// all. It is above 0 only if all prefixes of the filter expire, and then spares readers most of the log.
func (b *Bucket) FirstSequence(p event.PartitionID, filter *event.Filter) (_ event.Sequence, failed error) {
	d := &b.deletions
	filter = cmp.Or(filter, &event.Filter{})
	through := deletion.Never
	for i := range filter.PrefixCount() {
		through = min(through, d.state.Expired(filter.PrefixAt(i)))
	}
	part := expiredPart{p, through}
	if first, known := d.firsts[part]; known || through == 0 || event.IsOwn(p, b.opts.Partitions) {
		return first, nil
	}
	var room [1]segment.Position
	whole := true
	first := event.Sequence(bisect.First(0, uint64(b.NextSequence(p)), func(n uint64) bool {
		found, err := b.PartitionPositions(room[:0], p, n, n, 1, false)
		if len(found) == 0 {
			whole, failed = false, cmp.Or(failed, b.unlessCorruptRange(err))
		}
		return len(found) == 0 || deletion.MarkOf(found[0].Place(0)) > through
	}))
	if whole {
		if d.firsts == nil || len(d.firsts) >= max(expiredPartsMax, b.opts.Partitions) {
			d.firsts = make(map[expiredPart]event.Sequence)
		}
		d.firsts[part] = first
	}
	return first, failed
}

// ReportedPrefixes is [deletion.State.ReportedPrefixes].
func (b *Bucket) ReportedPrefixes(filter *event.Filter, scope event.TrimmedScope) *event.Filter {
	return b.deletions.state.ReportedPrefixes(filter, scope)
}

// Rules returns the retention policies in the order of [event.Rule.CompareScope]. Nobody may change them.
func (b *Bucket) Rules() []event.Rule { return b.deletions.state.Rules() }

// DeletionBytes estimates the memory that deletions take.
func (b *Bucket) DeletionBytes() int64 { return b.deletions.state.Bytes() }

// Deletions returns what tells the fate of events, also to other goroutines.
func (b *Bucket) Deletions() *deletion.Current { return b.deletions.current }

// RecordCount returns how many records of deletions and policies are applied.
func (b *Bucket) RecordCount() uint64 { return b.deletions.records }

// Hurried returns where the last record stands that asks for a compaction at once.
func (b *Bucket) Hurried() deletion.Mark { return b.deletions.hurry }

// Expiry returns what a prefix loses if all goes that was stored before a time, and false if that is nothing new.
func (b *Bucket) Expiry(prefix string, millis int64) (deletion.Expiry, bool, error) {
	from := b.deletions.state.Expired(prefix)
	if from >= b.deletions.clients {
		return deletion.Expiry{}, false, nil
	}
	at, err := b.StoredBefore(millis)
	return deletion.Expiry{Prefix: prefix, Through: deletion.MarkOf(at)}, deletion.MarkOf(at) > from, err
}

// AllStreams is Streams with those of the bucket's own partition. It may leave out the streams that have no event
// behind the entry since.
func (b *Bucket) AllStreams(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, since uint64,
) ([]event.StreamEnd, error) {
	return b.index.AllStreams(dst, prefix, after, limit, since)
}

// round is the part of the log in which new retention policies are applied for the first time. What a policy deletes
// during the round counts as part of setting the policy, also in the proof of deletion for a position in the round.
// Until the round is over, to is deletion.Never.
type round struct{ from, to deletion.Mark }

// noteRound takes a record that sets a retention policy, or says that all policies have been applied.
func (d *deletions) noteRound(r *appliedRecord) {
	at, n := deletion.MarkOf(r.at), len(d.rounds)
	switch open := n > 0 && d.rounds[n-1].to == deletion.Never; {
	case !open && r.Rule.Limits():
		d.rounds = append(d.rounds, round{at, deletion.Never})
	case open && r.Kind == deletion.Applied:
		d.rounds[n-1].to = at
		if d.hurry >= d.rounds[n-1].from {
			d.hurry = at
		}
	}
}

// EndOfRound returns the end of the round that a mark is in, or else the mark.
func (b *Bucket) EndOfRound(at deletion.Mark) deletion.Mark {
	rounds := b.deletions.rounds
	i := sort.Search(len(rounds), func(i int) bool { return at <= rounds[i].to })
	if i < len(rounds) && rounds[i].from <= at {
		return rounds[i].to
	}
	return at
}
