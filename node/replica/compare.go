package replica

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/wire"
)

// Raft takes two logs for equal if their last entries have the same term and index. That fails once a term has had two
// leaders, as after a disk has lost a synced vote, and then nothing in Raft ever notices. So each replica compares the
// fingerprint of its applied log with that of each voter. If they differ, it finds the first different entry by
// bisection, with one question for each step. divergence.go draws the conclusions (decision 0243).

// compareLog is the part of a [Log] that replicas compare.
type compareLog interface {
	// Fingerprint returns that of the log up to an applied entry. Its After is at least after.
	Fingerprint(after, index uint64) segment.Fingerprint
	// SegmentOf returns the name of the file that has an entry.
	SegmentOf(entry uint64) string
	// PlaceBefore returns the place behind all that precedes an applied entry.
	PlaceBefore(entry uint64) (event.Place, error)
	// Divergence returns what SaveDivergence has stored last.
	Divergence() segment.Divergence
	// SaveDivergence stores the result of a comparison durably. It may return deferred work.
	SaveDivergence(segment.Divergence) error
}

const (
	// compareTicks is the pause between two comparisons with one voter.
	compareTicks = 100
	// answerTicks is how long clients wait for the answer of a voter at most.
	answerTicks = 2 * roundTripTicks
)

// comparison is what a replica knows about its log and the log of one other voter.
type comparison struct {
	voter event.Member
	equal uint64 // the highest entry up to which the logs were found equal; it is below differs
	// passed is the highest entry that the search has left behind. It is above equal if corruption has hidden an entry.
	passed  uint64
	differs uint64              // the lowest entry at which they were found to differ; 0: none
	theirs  segment.Fingerprint // of the voter at differs

	question wire.AskFingerprint // that has no answer yet; its Nonce is 0 if there is none
	askedAt  int                 // the timer tick at which that question was first sent
	dueAt    int                 // the timer tick at which it is repeated, or the next one is sent
	answered bool                // the voter has answered in this life
}

// firstDifference returns the first entry in which the logs differ, or 0 if they are equal or the search goes on.
func (c *comparison) firstDifference() uint64 {
	if c.differs != c.passed+1 {
		return 0
	}
	return c.differs
}

func (c *comparison) isSearching() bool { return c.differs > c.passed+1 }

// note takes the fingerprints of both logs at one entry.
func (c *comparison) note(ours, theirs segment.Fingerprint) {
	c.answered = true
	index, isProven := theirs.Index, ours.HasEntryOf(theirs)
	switch {
	case ours.Contradicts(theirs):
		c.differs = index
		c.theirs = theirs
		if c.passed >= index {
			c.equal, c.passed = 0, 0
		}
	case isProven:
		c.equal = max(c.equal, index)
		c.passed = max(c.passed, index)
		if index >= c.differs {
			c.differs = 0
		}
	case index < c.differs: // a corrupt entry must not stop the search
		c.passed = max(c.passed, index)
	}
}

// nextIndex returns the entry to ask about. A known difference is confirmed at its own entry, because the checksums of
// later entries may be equal again.
func (r *Replica) nextIndex(c *comparison) uint64 {
	index := r.log.Applied()
	switch diverged := r.divergence.Entry; {
	case c.isSearching():
		return c.passed + (c.differs-c.passed)/2
	case c.differs > 0:
		return c.differs
	case c.equal < diverged:
		return min(diverged, index)
	}
	return index
}

// compareLogs asks the voters whose turn it is. A transferred log may be of a history that an operator has given up,
// which transfer.go finds out, so it takes no part until a leader has confirmed it.
func (r *Replica) compareLogs(env *actor.Env) {
	d := &r.divergence
	speaks := func(node uint32) bool { return int(node) < len(env.Peers) && env.Peers[node] >= wire.Comparing }
	if r.o.Confirm != nil || r.halted != "" || !speaks(r.o.Node) {
		return
	}
	d.comparisons = slices.DeleteFunc(d.comparisons, func(c *comparison) bool {
		// Clients would wait in vain for the first answer of a node that has come back with an older release.
		return !r.group.votes(c.voter.ID) || !c.answered && !speaks(c.voter.Node)
	})
	for _, id := range r.group.conf.Voters {
		node, isKnown := r.group.nodeOf(id)
		if isKnown && node != r.o.Node && speaks(node) && d.comparisonWith(id) == nil {
			d.comparisons = append(d.comparisons, &comparison{voter: event.Member{ID: id, Node: node}})
		}
	}
	for _, c := range d.comparisons {
		if r.ticks >= c.dueAt {
			r.askFingerprint(env, c)
		}
	}
}

// askFingerprint sends the next question to a voter, or repeats the open one.
func (r *Replica) askFingerprint(env *actor.Env, c *comparison) {
	if c.question.Nonce == 0 {
		if !c.isSearching() {
			c.passed = c.equal // what was corrupt may be repaired by now
		}
		index := r.nextIndex(c)
		r.divergence.questions++
		c.question = wire.AskFingerprint{
			Nonce: (r.readNonce + 2*r.divergence.questions) | 1, Replica: r.group.self,
			After: r.log.Fingerprint(0, 0).After, Index: index,
		}
		c.askedAt = r.ticks
	}
	c.dueAt = r.ticks + repeatTicks
	if r.ticks-c.askedAt >= answerTicks {
		c.dueAt = r.ticks + roundTripTicks
	}
	env.Send(actor.Send{Node: c.voter.Node, To: env.Self, Body: c.question.Encode(), Since: wire.Comparing})
}

// stepAskFingerprint answers a member. A former member may have a history that an operator has given up.
func (r *Replica) stepAskFingerprint(env *actor.Env, node uint32, m *wire.AskFingerprint) {
	if r.o.Confirm != nil || !r.group.names(m.Replica) {
		return
	}
	answer := wire.Fingerprint{
		Nonce: m.Nonce, Replica: r.group.self, Fork: r.divergence.Fork,
		Fingerprint: r.log.Fingerprint(m.After, min(m.Index, r.log.Applied())),
	}
	env.Send(actor.Send{Node: node, To: env.Self, Body: answer.Encode(), Since: wire.Comparing})
}

// stepFingerprint compares a voter's answer with this log. A search goes on at once, unless the voter lags behind it.
func (r *Replica) stepFingerprint(env *actor.Env, m *wire.Fingerprint) {
	c := r.divergence.comparisonWith(m.Replica)
	if c == nil || c.question.Nonce == 0 || m.Nonce != c.question.Nonce || m.Index > c.question.Index {
		return
	}
	ours := r.log.Fingerprint(m.After, m.Index)
	if ours.After != m.After {
		return // the voter has left out less than it was asked to
	}
	voterLags := m.Index < c.question.Index
	c.question = wire.AskFingerprint{}
	c.note(ours, m.Fingerprint)
	r.divergence.noteFork(m.Fork)
	switch {
	case c.isSearching() && (!voterLags || c.differs == m.Index):
		r.askFingerprint(env, c)
	case env.Hooks.Buggify("replica/compare-soon"):
		c.dueAt = r.ticks + repeatTicks
	default:
		c.dueAt = r.ticks + compareTicks
	}
	r.judgeComparisons(env)
}
