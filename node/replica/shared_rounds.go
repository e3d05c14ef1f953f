package replica

import (
	"sync"

	"sierradb/core/actor"
)

const (
	// sharedRoundMax is the longest round that other buckets wait for. The cause of a longer one may concern only its own
	// bucket.
	sharedRoundMax = tickEvery / 2
	// sharedBatchesMin is how many batches a round has to see before anybody waits for it. With fewer, the node has so few
	// appends that a wait would gather none.
	sharedBatchesMin = 3
)

// SharedRounds lets the leaders of a node wait for each other's late batches (decision 0240). Of all buckets whose
// voters are on the same nodes, one batch at a time is timed. The zero value is ready for use, and is safe for
// concurrent use.
type SharedRounds struct {
	mu   sync.Mutex // also guards the rounds and their waiters
	open map[nodeSet]*sharedRound
}

// nodeSet has a bit for each of some nodes. Nodes whose indexes are 64 apart share a bit, which at worst lets a leader
// wait needlessly.
type nodeSet uint64

func (s nodeSet) with(node uint32) nodeSet { return s | 1<<(node%64) }

// sharedRound is the round of a batch that is being timed.
type sharedRound struct {
	voters  nodeSet
	began   actor.Instant
	lateAt  actor.Instant
	batches int // that were proposed during the round, with its own
	waiting []*roundWaiter
}

// roundWaiter stands for a replica in the rounds that it waits for.
type roundWaiter struct {
	replica actor.ID
	isTold  bool // a roundEnded is on its way, which is enough for any number of rounds (rule S21)
}

// begin times a batch that was just proposed. It returns nil if another batch is being timed.
func (s *SharedRounds) begin(env *actor.Env, voters nodeSet, lateAfter actor.Instant) *sharedRound {
	s.mu.Lock()
	defer s.mu.Unlock()
	if round := s.current(env, voters); round != nil {
		round.batches++
		return nil
	}
	if s.open == nil {
		s.open = make(map[nodeSet]*sharedRound)
	}
	round := &sharedRound{voters: voters, began: env.Now, lateAt: env.Now + lateAfter, batches: 1}
	s.open[voters] = round
	return round
}

// await returns the round of some voters if it is worth a wait, and else nil. The waiter is told of its end.
func (s *SharedRounds) await(env *actor.Env, voters nodeSet, w *roundWaiter) *sharedRound {
	s.mu.Lock()
	defer s.mu.Unlock()
	round := s.current(env, voters)
	if round == nil || env.Now <= round.lateAt {
		return nil
	}
	if round.batches < sharedBatchesMin && !env.Hooks.Buggify("replica/await-lone-batch") {
		return nil
	}
	round.waiting = append(round.waiting, w)
	return round
}

// noteWoken notes that a waiter has got its roundEnded.
func (s *SharedRounds) noteWoken(w *roundWaiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.isTold = false
}

func (s *SharedRounds) isOpen(round *sharedRound) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[round.voters] == round
}

// end ends a round, unless it has been given up.
func (s *SharedRounds) end(env *actor.Env, round *sharedRound) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[round.voters] == round {
		s.close(env, round)
	}
}

// current returns the open round of some voters, or nil. It gives up a round that is too long, so a leader that has
// halted or was deposed need not end its own. The caller holds s.mu.
func (s *SharedRounds) current(env *actor.Env, voters nodeSet) *sharedRound {
	round := s.open[voters]
	if round != nil && env.Now-round.began >= sharedRoundMax {
		s.close(env, round)
		return nil
	}
	return round
}

// close wakes the other replicas that wait for a round. The calling replica looks at its queue again before its Flush
// ends. The caller holds s.mu.
func (s *SharedRounds) close(env *actor.Env, round *sharedRound) {
	delete(s.open, round.voters)
	for _, w := range round.waiting {
		if !w.isTold && w.replica != env.Self {
			w.isTold = true
			env.Tell(w.replica, actor.Event{Kind: roundEnded})
		}
	}
}
