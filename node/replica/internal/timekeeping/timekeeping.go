// Package timekeeping says what time it is in a bucket, and whether that time can be trusted (rule S29).
//
// Several voters go by a majority whose clocks agree. A single voter compares its clock with the time that it expects:
// the last one that it trusted, or after a start the last commit time of the log, plus what the monotonic clock has
// counted since.
package timekeeping

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/node/internal/timing"
)

// Time is the time of a bucket at one instant, in milliseconds since 1970.
type Time struct {
	At actor.Instant
	// Without a Doubt, the true time lies between Earliest and Latest. So ages begin at Latest and end at Earliest. With
	// one, Earliest is a time that has been reached, 0 if none is known, and Latest the highest that a voter shows.
	Earliest, Latest int64
	Doubt            status.ClockDoubt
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

// Log is what a keeper needs of its bucket's log.
type Log interface {
	// IsWhole says whether no entry is lost.
	IsWhole() bool
	// Stored is the latest commit time in the log, 0 if there is none.
	Stored() int64
	// Timeline says when the applied transactions count as stored.
	Timeline() deletion.Timeline
	// Rules says how much is kept, in the order of the scopes. Nobody may change them.
	Rules() []event.Rule
}

// Replica is what a keeper needs of its replica.
type Replica interface {
	Group() Group
	// NodeOf returns the node of a member.
	NodeOf(member uint64) (node uint32, ok bool)
	// LastCommitTime returns the stored time of the last transaction, which may only be proposed.
	LastCommitTime() int64
}

// Group is the place of a replica in its Raft group.
type Group struct {
	Self        uint64
	Voters      []uint64
	Outgoing    []uint64 // the earlier voters, during a change of members
	IsOnlyVoter bool
}

// Options are the settings of a keeper.
type Options struct {
	Bucket event.BucketID
	Jump   int64   // the largest jump of the clock that is trusted, in milliseconds
	Clocks *Clocks // of the other nodes
}

// Keeper is what a replica remembers of the time. Offsets are milliseconds from the monotonic clock to a time.
type Keeper struct {
	o       Options
	log     Log
	replica Replica

	expected int64         // offset of the time that a single voter expects
	own      int64         // offset of this node's clock when it was last read, 0 before
	steadyAt actor.Instant // reports count from then on

	disagreeTicks int               // for which this replica has led while the voters did not agree
	shown         status.ClockDoubt // what the operator was told
	ahead         int64             // see status.BucketState.CommitsAhead
	isAheadShown  bool              // the operator was told that commit times are ahead
}

const (
	// clockHeardMax is for how long the clock in a report counts. Some reports may be lost in a row.
	clockHeardMax = 10 * actor.Second
	// disagreeTicksMax is how long clocks may be unheard or disagree before the operator is told. A start takes less. It
	// counts ticks, since a pause of this process lets the reports grow old although all clocks are right.
	disagreeTicksMax = int(5 * actor.Second / timing.TickEvery)
)

// NewKeeper returns the keeper of a replica that has just started.
func NewKeeper(log Log, replica Replica, o Options) *Keeper {
	return &Keeper{o: o, log: log, replica: replica}
}

// NoteSet notes that a record has set the time of the bucket, in milliseconds since 1970.
func (k *Keeper) NoteSet(now actor.Instant, stored int64) { k.expected = stored - millis(now) }

// IsCounting says whether the keeper counts the ticks for which the clocks have disagreed.
func (k *Keeper) IsCounting() bool { return k.disagreeTicks > 0 && k.disagreeTicks < disagreeTicksMax }

// Shown returns the doubt that the operator was told of, and [status.BucketState.CommitsAhead].
func (k *Keeper) Shown() (doubt status.ClockDoubt, ahead int64) { return k.shown, k.ahead }

// Time returns the time of the bucket.
func (k *Keeper) Time(env *actor.Env) Time {
	g := k.replica.Group()
	now := millis(env.Now)
	wall := min(max(env.Wall, 0), event.TimestampMax)
	if moved := wall - now - k.own; k.own != 0 && max(moved, -moved) > millis(status.ClockOffMax) {
		// The machine may have been suspended: then what it has heard is old, and so are the reports on their way.
		k.steadyAt = env.Now + 2*timing.RoundTripMax
	}
	k.own = wall - now
	t := Time{At: env.Now, Earliest: wall, Latest: wall, Timeline: k.log.Timeline()}
	expected := k.replica.LastCommitTime()
	if !g.IsOnlyVoter {
		t.Earliest, t.Latest, t.Doubt = k.askVoters(env, &g, wall)
	} else if k.HasAgeRule() { // without one, a jump ahead deletes nothing
		expected = max(expected, k.expected+now)
		if wall-expected > k.o.Jump {
			t.Doubt = status.ClockJumped
		}
	}
	if t.Doubt == status.ClockTrusted && expected-t.Latest > k.o.Jump {
		t.Doubt = status.ClockBehind
	}
	switch {
	case t.Doubt == status.ClockTrusted && slices.Contains(g.Voters, g.Self):
		k.expected = t.Earliest - now
	case t.Doubt != status.ClockTrusted && g.IsOnlyVoter:
		t.Earliest, k.expected = expected, expected-now
	}
	return t
}

// HasAgeRule says whether the bucket has a retention policy by age, or corruption may hide one.
func (k *Keeper) HasAgeRule() bool {
	return !k.log.IsWhole() && k.log.Stored() > 0 ||
		slices.ContainsFunc(k.log.Rules(), func(rule event.Rule) bool { return rule.MaxAge > 0 })
}

// askVoters returns the lowest and the highest clock of a majority of the voters that agrees. If fewer than half of all
// clocks are wrong, one of that majority is right. During a change of members, the old and the new voters count as one
// group.
func (k *Keeper) askVoters(env *actor.Env, g *Group, own int64) (earliest, latest int64, doubt status.ClockDoubt) {
	var room [8]int64
	clocks, voters := room[:0], 0
	for i, ids := range [...][]uint64{g.Voters, g.Outgoing} {
		for _, id := range ids {
			if i > 0 && slices.Contains(g.Voters, id) {
				continue
			}
			voters++
			if node, known := k.replica.NodeOf(id); id == g.Self {
				clocks = append(clocks, own)
			} else if wall, ok := k.o.Clocks.read(node, max(k.steadyAt, env.Now-clockHeardMax), env.Now); ok && known {
				clocks = append(clocks, min(wall, event.TimestampMax))
			}
		}
	}
	slices.Sort(clocks)
	others := voters / 2 // that a clock needs for a majority
	for i := len(clocks) - 1; i >= others; i-- {
		if clocks[i]-clocks[i-others] <= millis(status.ClockOffMax) {
			return clocks[i-others], clocks[i], status.ClockTrusted
		}
	}
	latest = own
	if len(clocks) > others {
		earliest, latest = clocks[len(clocks)-1-others], clocks[len(clocks)-1]
	}
	return earliest, latest, status.ClocksDisagree
}

// Tick tells the operator when a leader ceases to trust the time, and when it does again. Followers read the time,
// too, since one of them may become the only voter, and since their nodes say how far commit times are ahead.
func (k *Keeper) Tick(env *actor.Env, isLeader, isAlone bool) {
	if k.log.Stored() == 0 {
		k.disagreeTicks = 0
		return
	}
	t := k.Time(env)
	k.disagreeTicks++
	if t.Doubt != status.ClocksDisagree || !isLeader {
		k.disagreeTicks = 0
	}
	if !isLeader && !isAlone {
		k.shown, k.ahead = status.ClockTrusted, 0
		k.isAheadShown = false
		if t.Doubt != status.ClocksDisagree {
			k.ahead = max(k.replica.LastCommitTime()-t.Latest, 0)
		}
		return
	}
	if t.Doubt == status.ClocksDisagree && k.disagreeTicks < disagreeTicksMax {
		return
	}
	k.ahead = max(k.replica.LastCommitTime()-t.Latest, 0)
	if t.Doubt != k.shown {
		k.shown = t.Doubt
		env.Hooks.Observe(&fact.ClockDoubted{
			Bucket: k.o.Bucket, Doubt: t.Doubt, Clock: env.Wall, Expected: max(t.Earliest, k.replica.LastCommitTime()),
		})
	}
	if t.Doubt == status.ClockTrusted {
		k.reportAhead(env)
	}
}

// reportAhead tells the operator when commit times are ahead of a trusted clock, and when that has ended. The two
// thresholds differ, so that the jitter of the clocks repeats no report.
func (k *Keeper) reportAhead(env *actor.Env) {
	isAhead := k.ahead > millis(status.ClockOffMax) || k.isAheadShown && k.ahead > 0
	if isAhead != k.isAheadShown {
		k.isAheadShown = isAhead
		env.Hooks.Observe(&fact.CommitsAheadOfClock{Bucket: k.o.Bucket, Millis: k.ahead})
	}
}
