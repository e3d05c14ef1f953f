package replica

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// What time it is in a bucket (rule S29). Several voters go by a majority whose clocks agree. A single voter compares
// its clock with the time that it expects: the last one that it trusted, or after a start the last commit time of the
// log, plus what the monotonic clock has counted since.

// Time is the time of a bucket at one instant, in milliseconds since 1970.
type Time struct {
	At actor.Instant
	// Without a Doubt, the true time lies between Earliest and Latest. So ages begin at Latest and end at Earliest. With
	// one, Earliest is a time that has been reached, 0 if none is known, and Latest the highest that a voter shows.
	Earliest, Latest int64
	Doubt            event.ClockDoubt
	Timeline         deletion.Timeline // of the applied log
}

// Later returns the time at a later instant.
func (t Time) Later(now actor.Instant) Time {
	passed := millis(now - t.At)
	t.At = now
	t.Earliest = t.Earliest + passed
	t.Latest = t.Latest + passed
	return t
}

// Age returns how long ago the transaction at a place was stored, and 1 at least. While its commit time is open, its
// stored time is the best guess.
func (t Time) Age(at event.Place, commitTime int64) int64 {
	if stored := t.Timeline.Time(deletion.MarkOf(at), commitTime); stored != deletion.Unknown {
		commitTime = stored
	}
	return max(t.Earliest-commitTime, 1)
}

// timekeeping is what a replica remembers of the time. Offsets are milliseconds from the monotonic clock to a time.
type timekeeping struct {
	expected int64         // offset of the time that a single voter expects
	own      int64         // offset of this node's clock when it was last read, 0 before
	steadyAt actor.Instant // reports count from then on

	disagreeTicks int              // for which this replica has led while the voters did not agree
	shown         event.ClockDoubt // what the operator was told
	ahead         int64            // see event.BucketState.CommitsAhead
}

const (
	// clockHeardMax is for how long the clock in a report counts. Some reports may be lost in a row.
	clockHeardMax = 10 * actor.Second
	// disagreeTicksMax is how long clocks may be unheard or disagree before the operator is told. A start takes less. It
	// counts ticks, since a pause of this process lets the reports grow old although all clocks are right.
	disagreeTicksMax = int(5 * actor.Second / tickEvery)
)

// Time returns the time of the bucket.
func (r *Replica) Time(env *actor.Env) Time {
	k := &r.time
	now := millis(env.Now)
	wall := min(max(env.Wall, 0), event.TimestampMax)
	if moved := wall - now - k.own; k.own != 0 && max(moved, -moved) > millis(event.ClockOffMax) {
		// The machine may have been suspended: then what it has heard is old, and so are the reports on their way.
		k.steadyAt = env.Now + 2*RoundTripMax
	}
	k.own = wall - now
	t := Time{At: env.Now, Earliest: wall, Latest: wall, Timeline: r.log.Timeline()}
	expected := r.lastCommitTime()
	if !r.group.onlyVoter() {
		t.Earliest, t.Latest, t.Doubt = r.askVoters(env, wall)
	} else if r.hasAgeRule() { // without one, a jump ahead deletes nothing
		expected = max(expected, k.expected+now)
		if wall-expected > r.o.clockJump() {
			t.Doubt = event.ClockJumped
		}
	}
	if t.Doubt == event.ClockTrusted && expected-t.Latest > r.o.clockJump() {
		t.Doubt = event.ClockBehind
	}
	switch {
	case t.Doubt == event.ClockTrusted && r.group.votes(r.group.self):
		k.expected = t.Earliest - now
	case t.Doubt != event.ClockTrusted && r.group.onlyVoter():
		t.Earliest, k.expected = expected, expected-now
	}
	return t
}

// hasAgeRule says whether the bucket has a retention policy by age, or corruption may hide one.
func (r *Replica) hasAgeRule() bool {
	return !r.log.IsWhole() && r.log.Stored() > 0 ||
		slices.ContainsFunc(r.log.Rules(), func(rule event.Rule) bool { return rule.MaxAge > 0 })
}

// askVoters returns the lowest and the highest clock of a majority of the voters that agrees. If fewer than half of all
// clocks are wrong, one of that majority is right. During a change of members, the old and the new voters count as one
// group.
func (r *Replica) askVoters(env *actor.Env, own int64) (earliest, latest int64, doubt event.ClockDoubt) {
	var room [8]int64
	clocks, voters := room[:0], 0
	for i, ids := range [...][]uint64{r.group.conf.Voters, r.group.conf.VotersOutgoing} {
		for _, id := range ids {
			if i > 0 && r.group.votes(id) {
				continue
			}
			voters++
			if node, known := r.group.nodeOf(id); id == r.group.self {
				clocks = append(clocks, own)
			} else if wall, ok := r.o.Clocks.read(node, max(r.time.steadyAt, env.Now-clockHeardMax), env.Now); ok && known {
				clocks = append(clocks, min(wall, event.TimestampMax))
			}
		}
	}
	slices.Sort(clocks)
	others := voters / 2 // that a clock needs for a majority
	for i := len(clocks) - 1; i >= others; i-- {
		if clocks[i]-clocks[i-others] <= millis(event.ClockOffMax) {
			return clocks[i-others], clocks[i], event.ClockTrusted
		}
	}
	latest = own
	if len(clocks) > others {
		earliest, latest = clocks[len(clocks)-1-others], clocks[len(clocks)-1]
	}
	return earliest, latest, event.ClocksDisagree
}

// tickTime tells the operator when a leader ceases to trust the time, and when it does again. Followers read the time,
// too, since one of them may become the only voter.
func (r *Replica) tickTime(env *actor.Env) {
	k := &r.time
	if r.log.Stored() == 0 {
		k.disagreeTicks = 0
		return
	}
	t := r.Time(env)
	k.disagreeTicks++
	if t.Doubt != event.ClocksDisagree || !r.isLeader {
		k.disagreeTicks = 0
	}
	if !r.isLeader && !r.group.alone() {
		k.shown, k.ahead = event.ClockTrusted, 0
		return
	}
	if t.Doubt == event.ClocksDisagree && k.disagreeTicks < disagreeTicksMax {
		return
	}
	k.ahead = max(r.lastCommitTime()-t.Latest, 0)
	if t.Doubt != k.shown {
		k.shown = t.Doubt
		env.Hooks.Observe(&event.ClockDoubted{
			Bucket: r.o.Bucket, Doubt: t.Doubt, Clock: env.Wall, Expected: max(t.Earliest, r.lastCommitTime()),
		})
	}
}
