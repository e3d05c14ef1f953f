package retention

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// The last part of a round trims the snapshots whose events have expired. An expire record can't do that: the prefix
// snapshot-{a also has the snapshots of the stream {a}b, to which a policy for a does not apply.

// expireSnapshots does the next step of that part, and returns what it deletes, nil for nothing.
func (e *Enforcer) expireSnapshots(env *actor.Env, t *task) *deletion.Record {
	if !e.log.SortStreams(SortAtOnce) {
		return nil
	}
	prefixes := deletion.SnapshotPrefixes(t.Rule)
	var firsts []deletion.First
	for more := false; !more && len(firsts) == 0 && t.prefixesDone < len(prefixes); {
		firsts, more = e.expiredSnapshots(env, t, prefixes[t.prefixesDone])
		if !more {
			t.prefixesDone++
			t.after = event.StreamKey{}
		}
	}
	if t.prefixesDone == len(prefixes) {
		e.endRound(env, t)
	}
	if len(firsts) == 0 {
		return nil
	}
	env.Hooks.Sometimes("keeper: snapshots expire")
	return &deletion.Record{
		Kind: deletion.Trim, Firsts: firsts, OfSnapshots: true, Expiry: deletion.Expiry{Prefix: t.Prefix},
	}
}

// expiredSnapshots returns where the next streams with a prefix have to begin, and whether more streams follow.
func (e *Enforcer) expiredSnapshots(env *actor.Env, t *task, prefix string) (firsts []deletion.First, more bool) {
	streams, err := e.log.Streams(nil, prefix, t.after, listedMax)
	var old event.Place
	if err == nil && len(streams) > 0 {
		old, err = e.log.StoredBefore(t.before)
	}
	if err != nil {
		e.failRound(env, t, err)
		return nil, false
	}
	e.eventReads = 0
	firsts, isCutShort := e.chooseTrims(env, t, streams, func(s event.StreamEnd) (event.Version, error) {
		first, err := e.firstSnapshotToKeep(t.Rule, s, deletion.MarkOf(old))
		// A corrupt range hides some events, and must not keep the round from ending.
		if err != nil && !errors.Is(err, errStepIsOver) && !e.log.IsWhole() {
			return 0, nil
		}
		return first, err
	})
	return firsts, isCutShort || len(streams) == listedMax
}

// firstSnapshotToKeep returns the version at which a stream has to begin if it has snapshots of the streams of a
// policy, and otherwise 0. The frames up to the mark old are too old for the policy.
//
// A snapshot covers only events that stand before it in the log. So it has expired if it stands before the first event
// that has not, and nobody has to read it.
func (e *Enforcer) firstSnapshotToKeep(rule event.Rule, s event.StreamEnd, old deletion.Mark) (event.Version, error) {
	sources := deletion.SourcesOf(s.Stream.ID)
	if !slices.ContainsFunc(sources, rule.AppliesTo) {
		return 0, nil
	}
	var ends []deletion.Mark
	for _, id := range sources {
		source := event.StreamKey{Key: s.Stream.Key, ID: id}
		next, err := e.log.NextVersion(s.Partition, source)
		if err != nil || next > 0 && !rule.AppliesTo(id) {
			return 0, err
		}
		if next == 0 {
			continue
		}
		end, err := e.endOfExpired(s.Partition, source, next, old)
		if err != nil || end == 0 {
			return 0, err
		}
		ends = append(ends, end)
	}
	through := old // an import has left the events out, so only the age of the snapshots is known
	if len(ends) > 0 {
		through = slices.Min(ends)
	}
	first, err := e.log.FirstBehind(s.Partition, s.Stream, 0, s.Last+1, through)
	if err != nil || first == 0 {
		return first, err
	}
	if isForeign, err := e.isForeign(s, first); err != nil || isForeign {
		return 0, err
	}
	return first, nil
}

// endOfExpired returns the mark just before the first event of a stream that has not expired: deletion.Never if all
// have, and 0 if none has. An event must be both too old and trimmed, since neither a trim nor MAXLEN deletes
// snapshots.
func (e *Enforcer) endOfExpired(
	p event.PartitionID, stream event.StreamKey, next event.Version, old deletion.Mark,
) (deletion.Mark, error) {
	trimmed, err := e.log.FirstVersion(p, stream, next)
	if err != nil {
		return 0, err
	}
	expired, err := e.log.FirstBehind(p, stream, 0, trimmed, old)
	if err != nil || expired == 0 {
		return 0, err
	}
	if expired == next {
		return deletion.Never, nil
	}
	found, err := e.log.StreamPositions(nil, p, stream, uint64(expired), uint64(expired), 1, false)
	if len(found) == 0 {
		return 0, err
	}
	return deletion.MarkOf(found[0].Place(0)) - 1, nil
}
