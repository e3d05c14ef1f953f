package replica

import (
	"cmp"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/progress"
)

// How a leader finds what a retention policy deletes. A policy for a prefix applies its age by one expire record, and
// its length by trim records. An exact policy applies both by trim records: an expiry would also reach longer ids.

// enforce does the next step of a task, and returns what that deletes, nil for nothing. What can't be read is left for
// the next round.
func (r *Replica) enforce(env *actor.Env, t *task, now *Time) *deletion.Record {
	ageIsDue := t.MaxAge > 0 && !t.expired
	t.waits = ageIsDue && now.Doubt != event.ClockTrusted
	if t.waits {
		env.Hooks.Sometimes("keeper: age waits for the time")
	} else if ageIsDue {
		t.expired = true
		if record := r.applyAge(env, t, now.Earliest-t.MaxAge); record != nil {
			return record
		}
	}
	var firsts []deletion.First
	more := t.MaxLength > 0 || t.through > 0
	if more && r.log.SortStreams(sortAtOnce) {
		firsts, more = r.tooLong(env, t)
	}
	if !more {
		r.endRound(env, t)
	}
	if len(firsts) == 0 {
		return nil
	}
	return &deletion.Record{Kind: deletion.Trim, Firsts: firsts}
}

// applyAge returns the record that lets the events of a task expire which were stored before a time, nil if there are
// none. For an exact policy it notes where these events end instead.
func (r *Replica) applyAge(env *actor.Env, t *task, before int64) *deletion.Record {
	if r.lacksStreams(t.Prefix) {
		env.Hooks.Sometimes("keeper: no stream has the prefix")
		return nil
	}
	if t.Exact {
		through, err := r.log.StoredBefore(before)
		if err != nil {
			r.failRound(env, t, err)
			return nil
		}
		t.through = deletion.MarkOf(through)
		t.after = event.StreamKey{} // while the age waited, only the length was applied
		return nil
	}
	expiry, deletes, err := r.log.Expiry(t.Prefix, before)
	if err != nil {
		r.failRound(env, t, err)
		return nil
	}
	if !deletes {
		return nil
	}
	r.retention.expiry = &event.Expired{Bucket: r.o.Bucket, Rule: t.Rule, Before: before}
	return &deletion.Record{Kind: deletion.Expire, Expiry: expiry}
}

// failRound notes that a task could not read something, so that its next round comes soon.
func (r *Replica) failRound(env *actor.Env, t *task, err error) {
	t.failed = true
	r.unreadable(env, err)
}

// endRound prepares a task for its next round.
func (r *Replica) endRound(env *actor.Env, t *task) {
	every := r.o.KeepEvery
	if t.MaxAge > 0 {
		every = min(every, max(actor.Instant(min(t.MaxAge/10, 1<<32))*actor.Millisecond, actor.Second))
	}
	if t.failed {
		every = min(every, failedEvery)
	}
	completed := !t.failed && !t.waits && !t.partial
	once := t.once || completed
	*t = task{Rule: t.Rule, own: t.own, once: once, waits: t.waits, at: env.Now + every, visited: r.visitedBy(t)}
}

// visitedBy returns the entry up to which the rounds of a task, with the one that ends now, leave nothing to trim. Only
// a length is exceeded by new events alone: an exact policy also applies its age, and own streams follow other rules.
func (r *Replica) visitedBy(t *task) uint64 {
	if t.Exact || t.own {
		return 0
	}
	if t.failed || t.partial || !r.log.IsWhole() {
		return t.visited
	}
	return t.began
}

// lacksStreams reports whether the bucket surely has no stream with a prefix. An expiry would then only make each
// replica read its segments in vain.
func (r *Replica) lacksStreams(prefix string) bool {
	if prefix == "" || !r.log.IsWhole() || !r.log.SortStreams(sortAtOnce) {
		return false
	}
	streams, err := r.log.AllStreams(nil, prefix, event.StreamKey{}, 1, 0)
	return err == nil && len(streams) == 0
}

// exactListedMax is how many streams a step of an exact policy looks at. It is small because few keys share an id.
const exactListedMax = 8

// tooLong returns where the next streams of a task have to begin, and whether more streams follow.
func (r *Replica) tooLong(env *actor.Env, t *task) (firsts []deletion.First, more bool) {
	limit := listedMax
	if t.Exact {
		limit = exactListedMax
	}
	t.began = cmp.Or(t.began, r.log.Applied())
	streams, err := r.log.AllStreams(nil, t.Prefix, t.after, limit, t.visited)
	if err != nil {
		r.failRound(env, t, err)
	}
	room := r.log.DataMax() / 2
	for _, s := range streams {
		if !t.AppliesTo(s.Stream.ID) {
			return firsts, false // longer ids sort behind the exact one
		}
		f, lost := r.excessOf(env, t, s)
		switch {
		case lost == 0:
		case !r.hasRoomFor(t, f):
			env.Hooks.Sometimes("keeper: stream left out for the memory limit")
			t.partial = true
		default:
			room -= deletion.FirstMax + len(s.Stream.ID)
			if room < 0 || len(firsts) == trimmedMax {
				return firsts, true
			}
			firsts = append(firsts, f)
			r.noteTrim(t, lost)
		}
		t.after = s.Stream
	}
	return firsts, len(streams) == limit
}

// excessOf returns where a task lets a stream begin, and how many events the stream loses by that. After an error it
// may count events that are gone, since a trim of those does no harm.
func (r *Replica) excessOf(env *actor.Env, t *task, s event.StreamEnd) (_ deletion.First, lost uint64) {
	if event.IsOwn(s.Partition, r.o.Partitions) != t.own {
		return deletion.First{}, 0
	}
	first, err := r.firstToKeep(s, 0, kept{length: t.MaxLength, behind: t.through})
	if t.own && s.Stream == progress.Key {
		first, err = r.firstNeededBatch(s.Last)
	}
	if err != nil {
		r.failRound(env, t, err)
	}
	present, _ := r.log.FirstVersion(s.Partition, s.Stream, first)
	return deletion.First{Partition: s.Partition, Stream: s.Stream, Version: first}, uint64(first - present)
}

// noteTrim counts a stream of the record that is being put together.
func (r *Replica) noteTrim(t *task, lost uint64) {
	if t.own {
		return
	}
	count := &r.retention.trimming
	count.Bucket, count.Rule = r.o.Bucket, t.Rule
	count.Streams++
	count.Events += lost
}

// countTrims adds the record that was just committed to the round of its retention policy.
func (k *retention) countTrims() {
	if k.trimming.Streams == 0 {
		return
	}
	i := slices.IndexFunc(k.trimmed, func(count event.RuleApplied) bool { return count.Rule == k.trimming.Rule })
	if i < 0 {
		k.trimmed = append(k.trimmed, k.trimming)
		return
	}
	k.trimmed[i].Streams += k.trimming.Streams
	k.trimmed[i].Events += k.trimming.Events
}

// reportRounds reports what was trimmed by the retention policies whose rounds are over. A round also ends when its
// policy is removed or set again, and when the replica stops leading.
func (k *retention) reportRounds(env *actor.Env, leads bool) {
	k.trimmed = slices.DeleteFunc(k.trimmed, func(count event.RuleApplied) bool {
		inRound := func(t task) bool { return !t.own && t.Rule == count.Rule && t.after.ID != "" }
		if leads && slices.ContainsFunc(k.tasks, inRound) {
			return false
		}
		env.Hooks.Observe(&count)
		return true
	})
}
