package reporter

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/internal/router"
	"sierradb/node/planner"
	"sierradb/node/replica"
)

// states is the part of the reporter that answers prompt surveys, those of operators and probes (rule S26). A round
// asks the gateways, and takes the last known state of those that are late. A late gateway is not asked again until it
// has answered, so later rounds don't wait for it, and probes don't fill its mailbox (rule S21).
type states struct {
	buckets  []knownState
	lastTurn func(bucket int) actor.Instant

	askers, nextAskers []stateAsker // of this round, and of the one after it
	round              uint64       // counts from 1
	unanswered         int          // answers that the round waits for; 0: no round runs
	awaitsDisk         bool         // one of them is that of the planner
	ticks              int          // of the round's timer
}

type knownState struct {
	state   status.BucketState
	at      actor.Instant // when that arrived
	askedIn uint64        // the round of the last question
	askedAt actor.Instant
	isAsked bool // that question is not answered
	isLate  bool // and its round has ended
}

type stateAsker struct {
	id     actor.ID
	survey *router.ClusterSurvey
}

const (
	// A round waits for roundTicks timers in a row. A single timer would also expire while the whole process is
	// paused, and the gateways would get no time to answer.
	roundTicks = 5
	roundTick  = 100 * actor.Millisecond
	// statesToken is added to the number of a round, for its timers.
	statesToken = 1 << 62
	// hungAfter is how long a late gateway may take no turn at all before it counts as hung, and not as busy.
	hungAfter = 5 * actor.Second
)

func newStates(buckets int, lastTurn func(int) actor.Instant) states {
	s := states{buckets: make([]knownState, buckets), lastTurn: lastTurn}
	for b := range s.buckets {
		s.buckets[b].state = unheardState(b)
	}
	return s
}

func unheardState(bucket int) status.BucketState {
	return status.BucketState{Bucket: event.BucketID(bucket), Err: errUnheard, Leadership: status.Leadership{Leader: -1}}
}

// note takes the answer to any survey of the reporter.
func (s *states) note(state *status.BucketState, now actor.Instant) {
	k := &s.buckets[state.Bucket]
	k.state, k.at = *state, now
}

// hungFor returns for how long a bucket has hung, or 0.
func (s *states) hungFor(bucket int, now actor.Instant) actor.Instant {
	k := &s.buckets[bucket]
	if !k.isLate {
		return 0
	}
	if idle := now - max(k.askedAt, s.lastTurn(bucket)); idle >= hungAfter {
		return idle
	}
	return 0
}

// addHangs lets the states of all buckets say that clients wait for those that hang.
func (s *states) addHangs(all []status.BucketState, now actor.Instant) {
	for b := range all {
		state := &all[b]
		state.Hung = max(state.Hung, s.hungFor(b, now))
		state.AppendsWait, state.ReadsWait = max(state.AppendsWait, state.Hung), max(state.ReadsWait, state.Hung)
	}
}

// result returns the states at the end of a round.
func (s *states) result(now actor.Instant) []status.BucketState {
	all := make([]status.BucketState, len(s.buckets))
	for b := range all {
		k := &s.buckets[b]
		all[b] = k.state
		if k.isLate || k.askedIn != s.round {
			all[b].Age = max(now-k.at, actor.Millisecond)
		}
		if s.hungFor(b, now) > 0 {
			all[b].Err = fmt.Errorf("bucket %d: %w: it does no work, and its disk may hang", b, event.ErrUnavailable)
		}
	}
	s.addHangs(all, now)
	return all
}

// askStates begins a round, unless one runs. A round without askers only finds out which gateways are late.
func (r *Reporter) askStates(env *actor.Env) {
	s := &r.states
	if s.unanswered > 0 {
		return
	}
	s.askers, s.nextAskers = s.nextAskers, nil
	s.round++
	s.ticks = 0
	for b := range s.buckets {
		if k := &s.buckets[b]; !k.isAsked {
			k.isAsked = true
			k.askedIn, k.askedAt = s.round, env.Now
			s.unanswered++
			env.Tell(replica.ID(event.BucketID(b)), actor.Event{Kind: replica.SurveyRequest, Body: &replica.Survey{Owner: k}})
		}
	}
	if !r.timed && !r.reviewing { // a single server has no regular reviews, which would tell its free space
		r.reviewing, s.awaitsDisk = true, true
		s.unanswered++
		env.Tell(status.Planner, actor.Event{Kind: planner.Review})
	}
	if s.unanswered == 0 {
		r.endRound(env)
		return
	}
	env.After(roundTick, statesToken+s.round)
}

func (r *Reporter) stateAnswered(env *actor.Env, k *knownState) {
	isAwaited := !k.isLate
	k.isAsked, k.isLate = false, false
	if isAwaited {
		r.countAnswer(env)
	}
}

func (r *Reporter) countAnswer(env *actor.Env) {
	r.states.unanswered--
	if r.states.unanswered == 0 {
		r.endRound(env)
	}
}

func (r *Reporter) roundTicked(env *actor.Env, round uint64) {
	s := &r.states
	if round != s.round || s.unanswered == 0 {
		return
	}
	s.ticks++
	if s.ticks < roundTicks {
		env.After(roundTick, statesToken+round)
		return
	}
	env.Hooks.Sometimes("reporter: a bucket is late")
	for b := range s.buckets {
		s.buckets[b].isLate = s.buckets[b].isAsked
	}
	s.unanswered, s.awaitsDisk = 0, false
	r.endRound(env)
}

func (r *Reporter) endRound(env *actor.Env) {
	s := &r.states
	result := s.result(env.Now)
	for _, a := range s.askers {
		a.survey.Cluster, a.survey.Buckets = r.cluster(env), slices.Clone(result)
		a.survey.Cluster.Nodes[r.o.Node].Busiest = r.o.Ledger.Busiest(env.Now)
		env.Tell(a.id, actor.Event{Kind: router.ClusterReply, Body: a.survey})
	}
	s.askers = nil
	for b := range s.buckets {
		if s.buckets[b].isLate {
			r.roster.giveUp(env, b)
		}
	}
	if len(s.nextAskers) > 0 {
		r.askStates(env)
	}
}
