package upkeep

import (
	"cmp"
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/job"
	"sierradb/node/internal/timing"
)

// The scrub reads the files of a bucket, to find corruption before somebody needs what stands there. It runs in rounds.
// The planner hands its worker one file at a time, because a compaction may replace any file during a round. The
// workers of a node take turns, at the rate of the node's ScrubPacerID.

const (
	// ScrubRate is how many bytes a second the scrub reads on a node, unless a round would then take more than half of
	// Options.ScrubEvery.
	ScrubRate = 10_000_000
	// scrubDelay is the time from a start to the round that reads what recovery has skipped.
	scrubDelay = 60 * actor.Second
	// scrubRetry is the longest pause after a round in which a file could not be read.
	scrubRetry = 3600 * actor.Second
)

// scrubbing is a planner's progress with the scrub.
type scrubbing struct {
	next      func() *job.Job // of the round under way, or nil
	began     actor.Instant   // that round
	hasFailed bool            // in that round, a file could not be read to its end, but a later round may
	dueAt     actor.Instant   // of the next round; 0: there is none
	checkedAt actor.Instant   // the beginning of the last whole round, or else the start of the replica
}

// Start plans the first round of the scrub.
func (p *Planner) Start(env *actor.Env) {
	p.scrub.checkedAt = env.Now
	p.planScrub(env.Now, p.o.ScrubEvery)
	if !p.log.WasSkipped() {
		return
	}
	p.scrub.dueAt = env.Now + min(scrubDelay, cmp.Or(p.o.ScrubEvery, scrubDelay))
	if env.Hooks.Buggify("indexer/scrub-soon") {
		p.scrub.dueAt = env.Now + timing.TickEvery
	}
}

// planScrub plans a round for some time after another one. With no time there is none.
func (p *Planner) planScrub(from, after actor.Instant) {
	p.scrub.dueAt = 0
	if after > 0 {
		p.scrub.dueAt = from + after
	}
}

// TickScrub begins a round when it is due.
func (p *Planner) TickScrub(env *actor.Env) {
	s := &p.scrub
	if s.next != nil || s.dueAt == 0 || env.Now < s.dueAt {
		return
	}
	s.next = p.log.Scrub(env.Rand.Uint64())
	s.began = env.Now
	s.hasFailed = false
	if half := p.o.ScrubEvery / 2 / actor.Second; half > 0 {
		env.Tell(ScrubPacerID, actor.Event{Kind: rateWanted, Token: uint64(p.log.StoredBytes() / int64(half))})
	}
	p.scrubNextFile(env)
}

// stepScrubbed takes the result of reading a file.
func (p *Planner) stepScrubbed(env *actor.Env, err error) {
	if errors.Is(err, event.ErrCorrupt) {
		env.Hooks.Sometimes("indexer: corruption found")
		p.replica.Unreadable(env, err)
		p.scrub.hasFailed = p.scrub.hasFailed || !p.replica.IsSingle() // after the repair, the rest of the file can be read
	} else if err != nil {
		env.Hooks.Observe(&fact.Unreadable{Err: err})
		p.scrub.hasFailed = true
	}
	if !p.replica.IsHalted() {
		p.scrubNextFile(env)
	}
}

func (p *Planner) scrubNextFile(env *actor.Env) {
	s := &p.scrub
	if j := s.next(); j != nil {
		p.send(env, j, p.stepScrubbed)
		return
	}
	s.next = nil
	if s.hasFailed {
		p.planScrub(env.Now, min(scrubRetry, cmp.Or(p.o.ScrubEvery, scrubRetry)))
		return
	}
	env.Hooks.Sometimes("indexer: all was read")
	env.Hooks.Observe(&fact.Scrubbed{Bucket: p.o.Bucket})
	s.checkedAt = s.began
	p.planScrub(s.began, p.o.ScrubEvery)
}

// ScrubAge returns [status.BucketState.ScrubAge].
func (p *Planner) ScrubAge(now actor.Instant) actor.Instant {
	if p.o.ScrubEvery == 0 {
		return 0
	}
	return now - p.scrub.checkedAt
}
