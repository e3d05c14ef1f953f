package replica

import (
	"cmp"
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// The scrub reads the files of a bucket, to find corruption before somebody needs what stands there. It runs in rounds.
// The replica hands its indexer one file at a time, because a compaction may replace any file during a round. The
// indexers of a node take turns, at the rate of the node's ScrubPacerID.

// scrubStep reads about n bytes of a file, and returns how many it has read. After done or an error it is not called
// again.
type scrubStep = func(n int64) (read int64, done bool, err error)

// scrubLog is the part of a [Log] that the scrub needs.
type scrubLog interface {
	// WasSkipped says whether recovery has left a part of the log unread.
	WasSkipped() bool
	// Scrub begins a round at a segment that random chooses. next returns the work of reading the next file, or nil at
	// the end of the round. Another actor can do that work.
	Scrub(random uint64) (next func() scrubStep)
}

const (
	// ScrubRate is how many bytes a second the scrub reads on a node, unless a round would then take more than half of
	// Options.ScrubEvery.
	ScrubRate  = 10_000_000
	scrubBytes = 1 << 20 // of one step
	// scrubDelay is the time from a start to the round that reads what recovery has skipped.
	scrubDelay = 60 * actor.Second
	// scrubRetry is the longest pause after a round in which a file could not be read.
	scrubRetry = 3600 * actor.Second
	// firstScrubToken is that of an indexer's timer for its first file. The tokens of transfers stay below it.
	firstScrubToken = 1 << 63
)

// scrubbing is a replica's progress with the scrub.
type scrubbing struct {
	next      func() scrubStep // of the round under way, or nil
	began     actor.Instant    // that round
	hasFailed bool             // in that round, a file could not be read to its end, but a later round may
	dueAt     actor.Instant    // of the next round; 0: there is none
	checkedAt actor.Instant    // the beginning of the last whole round, or else the start of the replica
}

// startScrub plans the first round.
func (r *Replica) startScrub(env *actor.Env) {
	r.scrub.checkedAt = env.Now
	r.planScrub(env.Now, r.o.ScrubEvery)
	if !r.log.WasSkipped() {
		return
	}
	r.scrub.dueAt = env.Now + min(scrubDelay, cmp.Or(r.o.ScrubEvery, scrubDelay))
	if env.Hooks.Buggify("indexer/scrub-soon") {
		r.scrub.dueAt = env.Now + tickEvery
	}
}

// planScrub plans a round for some time after another one. With no time there is none.
func (r *Replica) planScrub(from, after actor.Instant) {
	r.scrub.dueAt = 0
	if after > 0 {
		r.scrub.dueAt = from + after
	}
}

// tickScrub begins a round when it is due.
func (r *Replica) tickScrub(env *actor.Env) {
	s := &r.scrub
	if s.next != nil || s.dueAt == 0 || env.Now < s.dueAt {
		return
	}
	s.next = r.log.Scrub(env.Rand.Uint64())
	s.began = env.Now
	s.hasFailed = false
	if half := r.o.ScrubEvery / 2 / actor.Second; half > 0 {
		env.Tell(ScrubPacerID, actor.Event{Kind: rateWanted, Token: uint64(r.log.StoredBytes() / int64(half))})
	}
	r.scrubNextFile(env)
}

// stepScrubbed takes the result of reading a file.
func (r *Replica) stepScrubbed(env *actor.Env, err error) {
	if errors.Is(err, event.ErrCorrupt) {
		env.Hooks.Sometimes("indexer: corruption found")
		r.unreadable(env, err)
		r.scrub.hasFailed = r.scrub.hasFailed || !r.group.single() // after the repair, the rest of the file can be read
	} else if err != nil {
		env.Hooks.Observe(&event.Unreadable{Err: err})
		r.scrub.hasFailed = true
	}
	if r.halted == "" {
		r.scrubNextFile(env)
	}
}

func (r *Replica) scrubNextFile(env *actor.Env) {
	s := &r.scrub
	if step := s.next(); step != nil {
		env.Tell(IndexerID(r.o.Bucket), actor.Event{Kind: scrubRequest, Body: step})
		return
	}
	s.next = nil
	if s.hasFailed {
		r.planScrub(env.Now, min(scrubRetry, cmp.Or(r.o.ScrubEvery, scrubRetry)))
		return
	}
	env.Hooks.Sometimes("indexer: all was read")
	s.checkedAt = s.began
	r.planScrub(s.began, r.o.ScrubEvery)
}

// scrubAge returns [event.BucketState.ScrubAge].
func (r *Replica) scrubAge(now actor.Instant) actor.Instant {
	if r.o.ScrubEvery == 0 {
		return 0
	}
	return now - r.scrub.checkedAt
}

// scrubToken identifies the timer of the file that the indexer reads.
func (x *Indexer) scrubToken() uint64 { return firstScrubToken + x.scrubs }

func (x *Indexer) beginScrub(env *actor.Env, step scrubStep) {
	x.scrub = step
	x.scrubs++
	env.Tell(ScrubPacerID, actor.Event{Kind: turnRequest, Body: x.scrubToken()})
}

// scrubOn reads a part of that file.
func (x *Indexer) scrubOn(env *actor.Env) {
	n := int64(scrubBytes)
	if env.Hooks.Buggify("indexer/small-steps") {
		n = 1 + int64(env.Rand.Intn(4096))
	}
	read, done, err := x.scrub(n)
	env.Tell(ScrubPacerID, actor.Event{Kind: turnTaken, Token: uint64(read)})
	if !done && err == nil {
		env.Tell(ScrubPacerID, actor.Event{Kind: turnRequest, Body: x.scrubToken()})
		return
	}
	x.endScrub(env)
	env.Tell(ID(x.Bucket), actor.Event{Kind: scrubReply, Err: err})
}

func (x *Indexer) endScrub(env *actor.Env) {
	if x.scrub != nil {
		x.scrub = nil
		env.Tell(ScrubPacerID, actor.Event{Kind: turnsEnded})
	}
}
