package replica

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// A replica has diverged if a majority of the voters have the same entry at the first place where its own log differs
// from theirs. It then serves nobody and gives its entries to nobody, but it goes on voting and storing, so that the
// bucket still survives the loss of a node. If logs differ and no majority agrees, the entry is disputed, which is only
// reported. Nothing is replaced automatically: the majority may have copied the wrong log (decision 0243).

// divergence is what a replica concludes from its comparisons.
type divergence struct {
	segment.Divergence        // it takes effect at once, and is stored as soon as the disk allows
	disputed           uint64 // the first entry on which no majority agrees; 0: none

	comparisons  []*comparison
	questions    uint64 // sent in this life
	isVouchedFor bool   // some voter was found to have the same log in this life
	// hasServed says that the replica has had a leader for a while. A voter that is upgraded later must not hold it up.
	hasServed bool
	saveAt    int // the timer tick before which a failed save is not repeated
}

// Divergence is observed when a replica comes to a new conclusion about its log.
type Divergence struct {
	Bucket   event.BucketID
	Entry    uint64 // the first entry that differs; 0: no log differs from this one any more
	File     string // that has the entry
	Diverged bool   // else the entry is disputed
}

func (d *divergence) comparisonWith(voter uint64) *comparison {
	i := slices.IndexFunc(d.comparisons, func(c *comparison) bool { return c.voter.ID == voter })
	if i < 0 {
		return nil
	}
	return d.comparisons[i]
}

func (d *divergence) noteFork(entry uint64) { d.Fork = earlier(d.Fork, entry) }

// earlier returns the lower of two entries, of which 0 stands for none.
func earlier(a, b uint64) uint64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

func (r *Replica) hasDiverged() bool { return r.divergence.Entry > 0 }

func (r *Replica) divergedError() error {
	return fmt.Errorf("bucket %d: %w on this node, go on at another one: its log differs from the majority's at entry %d",
		r.o.Bucket, event.ErrUnavailable, r.divergence.Entry)
}

// awaitsComparison says whether reads and appends have to wait, because the log has not been compared since the start
// and a voter is about to answer. Right after the start, the voter that would end a dispute may not be met yet.
func (r *Replica) awaitsComparison() bool {
	d := &r.divergence
	if d.isVouchedFor || d.hasServed || r.hasDiverged() {
		return false
	}
	return d.disputed > 0 && r.ticks < answerTicks || slices.ContainsFunc(d.comparisons, func(c *comparison) bool {
		return c.question.Nonce != 0 && (!c.answered || c.isSearching()) && r.ticks-c.askedAt < answerTicks
	})
}

// isUncompared says whether the first comparison with some other voter has yet to end.
func (r *Replica) isUncompared() bool {
	return r.halted == "" && slices.ContainsFunc(r.group.conf.Voters, func(id uint64) bool {
		c := r.divergence.comparisonWith(id)
		return id != r.group.self && (c == nil || !c.answered || c.isSearching())
	})
}

// mayEvaluate says whether this replica may decide on appends.
func (r *Replica) mayEvaluate() bool {
	return r.canAppend() && !r.hasDiverged() && !r.awaitsComparison()
}

// isMajority says whether some of the other voters are a majority, perhaps together with this replica.
func (r *Replica) isMajority(withSelf bool, counts func(*comparison) bool) bool {
	n := 0
	if withSelf && r.group.votes(r.group.self) {
		n++
	}
	for _, c := range r.divergence.comparisons {
		if counts(c) {
			n++
		}
	}
	return n > len(r.group.conf.Voters)/2
}

// isBacked says whether a majority is known to have this log up to an entry.
func (r *Replica) isBacked(entry uint64) bool {
	return r.isMajority(true, func(c *comparison) bool { return c.equal >= entry })
}

// isOutvoted says whether a majority has left this log at the same entry as one voter, and with the same entry.
func (r *Replica) isOutvoted(by *comparison) bool {
	return r.isMajority(false, func(c *comparison) bool {
		return c.firstDifference() == by.differs && c.theirs.HasEntryOf(by.theirs)
	})
}

// judgeComparisons draws the conclusions from what the voters have answered so far.
func (r *Replica) judgeComparisons(env *actor.Env) {
	d := &r.divergence
	diverged, disputed := d.Entry, uint64(0)
	if diverged > 0 && r.isBacked(diverged) && !r.group.mayHaveOthers() {
		diverged = 0
	}
	for _, c := range d.comparisons {
		d.isVouchedFor = d.isVouchedFor || c.equal > 0 && c.differs == 0
		entry := c.firstDifference()
		d.noteFork(entry)
		switch {
		case entry == 0 || r.isBacked(entry):
		case r.isOutvoted(c):
			diverged = entry
		default:
			disputed = earlier(disputed, entry)
		}
	}
	if slices.ContainsFunc(d.comparisons, (*comparison).isSearching) {
		disputed = d.disputed // a majority may be about to agree
	}
	if diverged > 0 {
		disputed = 0
	}
	if diverged != d.Entry || disputed != d.disputed {
		d.Entry = diverged
		d.disputed = disputed
		r.reportDivergence(env)
	}
	r.saveDivergence(env)
}

func (r *Replica) reportDivergence(env *actor.Env) {
	fact := &Divergence{Bucket: r.o.Bucket, Entry: r.divergence.firstEntry(), Diverged: r.hasDiverged()}
	if fact.Entry > 0 && fact.Entry <= r.log.LastIndex() {
		fact.File = r.log.SegmentOf(fact.Entry)
	}
	env.Hooks.Observe(fact)
	if r.hasDiverged() {
		env.Hooks.Sometimes("replica: diverged")
		r.feed.End(env, r.divergedError())
	}
}

// firstEntry returns the entry that an operator has to look at, or 0.
func (d *divergence) firstEntry() uint64 { return max(d.Entry, d.disputed) }

// saveDivergence stores the conclusions, for the next start and for those who copy this replica's files.
func (r *Replica) saveDivergence(env *actor.Env) {
	d := &r.divergence
	if d.Divergence == r.log.Divergence() || r.ticks < d.saveAt {
		return
	}
	save := func() error { return r.log.SaveDivergence(d.Divergence) }
	r.addSaving(env, savingDivergence, save, func(_ *actor.Env, err error) {
		if err != nil {
			d.saveAt = r.ticks + roundTripTicks
		}
	})
}

// tickComparisons also judges without an answer, because the voters may have changed.
func (r *Replica) tickComparisons(env *actor.Env) {
	r.compareLogs(env)
	r.judgeComparisons(env)
	if r.ticks >= answerTicks && r.KnowsLeader() && !r.awaitsComparison() {
		r.divergence.hasServed = true
	}
}

// goBackToFork answers a lookup with ToFork whose place the log has refused. It leaves the lookup as it is unless two
// logs of the bucket have differed before that place, and a majority has this log there. In a dispute each change of
// leader would otherwise send all groups back.
func (r *Replica) goBackToFork(l *Lookup) {
	entry := r.divergence.Fork
	if entry == 0 || entry > r.log.Applied() || !r.isBacked(entry) {
		return
	}
	fork, err := r.log.PlaceBefore(entry)
	if err == nil && fork.Compare(*l.Behind) >= 0 {
		return
	}
	if err == nil {
		l.Lost, err = r.sequencesBehind(l.Sources, fork)
	}
	if err != nil {
		l.Err = err
		return
	}
	*l.Behind = fork
}
