package retention

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/base/progress"
	"sierradb/node/replica/internal/timekeeping"
)

// How a leader finds what a retention policy deletes. A policy for a prefix applies its age by one expire record, and
// its length by trim records. An exact policy applies both by trim records: an expiry would also reach longer ids.

// enforce does the next step of a task, and returns what that deletes, nil for nothing. What can't be read is left for
// the next round.
func (e *Enforcer) enforce(env *actor.Env, t *task, now *timekeeping.Time) *deletion.Record {
	if t.isAtSnapshots {
		return e.expireSnapshots(env, t)
	}
	ageIsDue := t.MaxAge > 0 && !t.expired
	t.waits = ageIsDue && now.Doubt != status.ClockTrusted
	if t.waits {
		env.Hooks.Sometimes("keeper: age waits for the time")
	} else if ageIsDue {
		t.expired, t.before = true, now.Earliest-t.MaxAge
		if record := e.applyAge(env, t, t.before); record != nil {
			return record
		}
	}
	var firsts []deletion.First
	more := t.MaxLength > 0 || t.through > 0
	if more && e.log.SortStreams(SortAtOnce) {
		firsts, more = e.tooLong(env, t)
	}
	switch {
	case more:
	case t.expired && e.log.Format() >= segment.Format8: // the upgrade asks before any snapshot expires
		t.isAtSnapshots, t.after = true, event.StreamKey{}
	default:
		e.endRound(env, t)
	}
	if len(firsts) > 0 {
		return &deletion.Record{Kind: deletion.Trim, Firsts: firsts}
	}
	if t.isAtSnapshots {
		return e.expireSnapshots(env, t)
	}
	return nil
}

// applyAge returns the record that lets the events of a task expire which were stored before a time, nil if there are
// none. For an exact policy it notes where these events end instead.
func (e *Enforcer) applyAge(env *actor.Env, t *task, before int64) *deletion.Record {
	if e.lacksStreams(t.Prefix) {
		env.Hooks.Sometimes("keeper: no stream has the prefix")
		return nil
	}
	if t.Exact {
		through, err := e.log.StoredBefore(before)
		if err != nil {
			e.failRound(env, t, err)
			return nil
		}
		t.through = deletion.MarkOf(through)
		t.after = event.StreamKey{} // while the age waited, only the length was applied
		return nil
	}
	expiry, deletes, err := e.log.Expiry(t.Prefix, before)
	if err != nil {
		e.failRound(env, t, err)
		return nil
	}
	if !deletes {
		return nil
	}
	e.expiry = &fact.Expired{Bucket: e.o.Bucket, Rule: t.Rule, Before: before}
	return &deletion.Record{Kind: deletion.Expire, Expiry: expiry}
}

// failRound notes that a task could not read something, so that its next round comes soon.
func (e *Enforcer) failRound(env *actor.Env, t *task, err error) {
	t.failed = true
	e.replica.Unreadable(env, err)
}

// endRound prepares a task for its next round.
func (e *Enforcer) endRound(env *actor.Env, t *task) {
	every := e.o.Every
	if t.MaxAge > 0 {
		every = min(every, max(actor.Instant(min(t.MaxAge/10, 1<<32))*actor.Millisecond, actor.Second))
	}
	if t.failed {
		every = min(every, failedEvery)
	}
	completed := !t.failed && !t.waits && !t.partial
	once := t.once || completed
	*t = task{Rule: t.Rule, own: t.own, once: once, waits: t.waits, at: env.Now + every, visited: e.visitedBy(t)}
}

// visitedBy returns the entry up to which the rounds of a task, with the one that ends now, leave nothing to trim. Only
// a length is exceeded by new events alone: an exact policy also applies its age, and own streams follow other rules.
func (e *Enforcer) visitedBy(t *task) uint64 {
	if t.Exact || t.own {
		return 0
	}
	if t.failed || t.partial || !e.log.IsWhole() {
		return t.visited
	}
	return t.began
}

// lacksStreams reports whether the bucket surely has no stream with a prefix. An expiry would then only make each
// replica read its segments in vain.
func (e *Enforcer) lacksStreams(prefix string) bool {
	if prefix == "" || !e.log.IsWhole() || !e.log.SortStreams(SortAtOnce) {
		return false
	}
	streams, err := e.log.AllStreams(nil, prefix, event.StreamKey{}, 1, 0)
	return err == nil && len(streams) == 0
}

// exactListedMax is how many streams a step of an exact policy looks at. It is small because few keys share an id.
const exactListedMax = 8

// tooLong returns where the next streams of a task have to begin, and whether more streams follow.
func (e *Enforcer) tooLong(env *actor.Env, t *task) (firsts []deletion.First, more bool) {
	limit := listedMax
	if t.Exact {
		limit = exactListedMax
	}
	t.began = cmp.Or(t.began, e.log.Applied())
	streams, err := e.log.AllStreams(nil, t.Prefix, t.after, limit, t.visited)
	if err != nil {
		e.failRound(env, t, err)
	}
	// Longer ids sort behind the exact one.
	streams = slices.DeleteFunc(streams, func(s event.StreamEnd) bool { return !t.AppliesTo(s.Stream.ID) })
	firsts, isCutShort := e.chooseTrims(env, t, streams, func(s event.StreamEnd) (event.Version, error) {
		return e.firstWithinLimits(t, s)
	})
	return firsts, isCutShort || len(streams) == limit
}

// chooseTrims returns the trims of some streams, as far as one step may go. firstOf says where a stream has to begin.
// After an error it may count events that are gone, since a trim of those does no harm.
func (e *Enforcer) chooseTrims(
	env *actor.Env, t *task, streams []event.StreamEnd, firstOf func(event.StreamEnd) (event.Version, error),
) (firsts []deletion.First, isCutShort bool) {
	room := e.log.DataMax() / 2
	readsEnd := e.log.IndexReads() + ReadsMax
	for _, s := range streams {
		first, err := firstOf(s)
		if errors.Is(err, errStepIsOver) {
			return firsts, true
		}
		if err != nil {
			e.failRound(env, t, err)
		}
		present, _ := e.log.FirstVersion(s.Partition, s.Stream, first)
		f, lost := deletion.First{Partition: s.Partition, Stream: s.Stream, Version: first}, uint64(first-present)
		switch {
		case lost == 0:
		case !e.hasRoomFor(t, f):
			env.Hooks.Sometimes("keeper: stream left out for the memory limit")
			t.partial = true
		default:
			room -= deletion.FirstMax + len(s.Stream.ID)
			if room < 0 || len(firsts) == trimmedMax {
				return firsts, true
			}
			firsts = append(firsts, f)
			e.noteTrim(t, lost)
		}
		t.after = s.Stream
		if e.log.IndexReads() >= readsEnd {
			return firsts, true
		}
	}
	return firsts, false
}

// firstWithinLimits returns where the limits of a task let a stream begin.
func (e *Enforcer) firstWithinLimits(t *task, s event.StreamEnd) (event.Version, error) {
	if event.IsOwn(s.Partition, e.o.Partitions) != t.own {
		return 0, nil
	}
	if t.own && s.Stream == progress.Key {
		return e.firstNeededBatch(s.Last)
	}
	return firstToKeep(e.log, s, 0, kept{length: t.MaxLength, behind: t.through})
}

// noteTrim counts a stream of the record that is being put together.
func (e *Enforcer) noteTrim(t *task, lost uint64) {
	if t.own {
		return
	}
	count := &e.trimming
	count.Bucket, count.Rule = e.o.Bucket, t.Rule
	count.Streams++
	count.Events += lost
}

// countTrims adds the record that was just committed to the round of its retention policy.
func (e *Enforcer) countTrims() {
	if e.trimming.Streams == 0 {
		return
	}
	i := slices.IndexFunc(e.trimmed, func(count fact.RuleApplied) bool { return count.Rule == e.trimming.Rule })
	if i < 0 {
		e.trimmed = append(e.trimmed, e.trimming)
		return
	}
	e.trimmed[i].Streams += e.trimming.Streams
	e.trimmed[i].Events += e.trimming.Events
}

// reportRounds reports what was trimmed by the retention policies whose rounds are over. A round also ends when its
// policy is removed or set again, and when the replica stops leading.
func (e *Enforcer) reportRounds(env *actor.Env, leads bool) {
	e.trimmed = slices.DeleteFunc(e.trimmed, func(count fact.RuleApplied) bool {
		inRound := func(t task) bool { return !t.own && t.Rule == count.Rule && t.after.ID != "" }
		if leads && slices.ContainsFunc(e.tasks, inRound) {
			return false
		}
		env.Hooks.Observe(&count)
		return true
	})
}

// hasRoomFor says whether a retention policy may trim a stream. The bucket's own streams are few, and always trimmed.
func (e *Enforcer) hasRoomFor(t *task, f deletion.First) bool {
	return t.own || !e.o.Memory.IsFull(deletion.Trim) ||
		!e.log.Deletions().Grows(&deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{f}})
}

// firstNeededBatch returns the From of the batch with a version.
func (e *Enforcer) firstNeededBatch(last event.Version) (event.Version, error) {
	own := event.PartitionID(e.o.Partitions)
	found, err := e.log.StreamPositions(nil, own, progress.Key, uint64(last), uint64(last), 1, false)
	if len(found) == 0 {
		return 0, err
	}
	var cursor segment.Cursor
	var ev event.Event
	if err := cursor.Event(found[0], &ev); err != nil || ev.Fate != event.Kept {
		return 0, err
	}
	if ev.Stream != progress.Stream || ev.Version != last {
		return 0, found[0].Misplaced()
	}
	batch, err := progress.Decode(&ev)
	return event.Version(batch.From), err
}
