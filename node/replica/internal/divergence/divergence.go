// Package divergence finds out whether the log of a replica differs from those of the other voters (contract D16).
//
// Raft takes two logs for equal if their last entries have the same term and index. That fails once a term has had two
// leaders, as after a disk has lost a synced vote, and then nothing in Raft ever notices. So each replica compares the
// fingerprint of its applied log with that of each voter. If they differ, it finds the first different entry by
// bisection, with one question for each step.
//
// A replica has diverged if a majority of the voters have the same entry at the first place where its own log differs
// from theirs. It then serves nobody and gives its entries to nobody, but it goes on voting and storing, so that the
// bucket still survives the loss of a node. If logs differ and no majority agrees, the entry is disputed, which is only
// reported. Nothing is replaced automatically: the majority may have copied the wrong log (decision 0243).
package divergence

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/internal/timing"
)

// Log is what a detector needs of its bucket's log.
type Log interface {
	Applied() uint64
	LastIndex() uint64
	// Fingerprint returns that of the log up to an applied entry. Its After is at least after.
	Fingerprint(after, index uint64) segment.Fingerprint
	// SegmentOf returns the name of the file that has an entry.
	SegmentOf(entry uint64) string
	// Divergence returns what SaveDivergence has stored last.
	Divergence() segment.Divergence
	// SaveDivergence stores the result of a comparison durably. It may return deferred work.
	SaveDivergence(segment.Divergence) error
}

// Replica is what a detector needs of its replica.
type Replica interface {
	// Ticks returns how many timer ticks have passed since the replica started.
	Ticks() int
	// Nonce returns a random number that differs in each life of the replica.
	Nonce() uint64
	IsHalted() bool
	// IsUnconfirmed says whether the log was transferred, and no leader has confirmed it yet.
	IsUnconfirmed() bool
	KnowsLeader() bool

	Voters() []uint64
	// MayHaveOthers says whether the replica knows no other voter, but may have lost the change that added some.
	MayHaveOthers() bool
	IsMember(id uint64) bool
	NodeOf(member uint64) (node uint32, ok bool)

	// QueueSaving calls save as soon as no sync is in flight, and then gives then the result.
	QueueSaving(env *actor.Env, save func() error, then func(*actor.Env, error))
	EndSubscriptions(env *actor.Env, why error)
}

// Detector compares the log of a replica with those of the voters, and holds what it has concluded.
type Detector struct {
	bucket  event.BucketID
	self    uint64 // the Raft id of the replica
	node    uint32
	log     Log
	replica Replica

	found    segment.Divergence // it takes effect at once, and is stored as soon as the disk allows
	disputed uint64             // the first entry on which no majority agrees; 0: none

	comparisons  []*comparison
	questions    uint64 // sent in this life
	isVouchedFor bool   // some voter was found to have the same log in this life
	// hasServed says that the replica has had a leader for a while. A voter that is upgraded later must not hold it up.
	hasServed bool
	saveAt    int // the timer tick before which a failed save is not repeated
}

// Conclusion is observed when a replica comes to a new conclusion about its log.
type Conclusion struct {
	Bucket   event.BucketID
	Entry    uint64 // the first entry that differs; 0: no log differs from this one any more
	File     string // that has the entry
	Diverged bool   // else the entry is disputed
}

// NewDetector returns the detector of a bucket's replica, with the conclusions that the log has stored.
func NewDetector(log Log, replica Replica, bucket event.BucketID, self event.Member) *Detector {
	return &Detector{bucket: bucket, self: self.ID, node: self.Node, log: log, replica: replica, found: log.Divergence()}
}

// Entry returns the entry at which the log has diverged, or 0.
func (d *Detector) Entry() uint64 { return d.found.Entry }

// IsVouchedFor says whether some voter was found to have the same log since the replica started.
func (d *Detector) IsVouchedFor() bool { return d.isVouchedFor }

// BackedFork returns the first entry at which two logs of the bucket have ever differed, if that entry is applied and a
// majority has this log there. Otherwise it returns 0.
func (d *Detector) BackedFork() uint64 {
	if entry := d.found.Fork; entry <= d.log.Applied() && d.isBacked(entry) {
		return entry
	}
	return 0
}

func (d *Detector) votes(member uint64) bool { return slices.Contains(d.replica.Voters(), member) }

func (d *Detector) comparisonWith(voter uint64) *comparison {
	i := slices.IndexFunc(d.comparisons, func(c *comparison) bool { return c.voter.ID == voter })
	if i < 0 {
		return nil
	}
	return d.comparisons[i]
}

func (d *Detector) noteFork(entry uint64) { d.found.Fork = earlier(d.found.Fork, entry) }

// earlier returns the lower of two entries, of which 0 stands for none.
func earlier(a, b uint64) uint64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// HasDiverged says whether the log differs from those of a majority.
func (d *Detector) HasDiverged() bool { return d.found.Entry > 0 }

// Refusal returns the answer of a replica that has diverged.
func (d *Detector) Refusal() error {
	return fmt.Errorf("bucket %d: %w on this node, go on at another one: its log differs from the majority's at entry %d",
		d.bucket, event.ErrUnavailable, d.found.Entry)
}

// HoldsUpClients says whether reads and appends have to wait, because the log has not been compared since the start
// and a voter is about to answer. Right after the start, the voter that would end a dispute may not be met yet.
func (d *Detector) HoldsUpClients() bool {
	if d.isVouchedFor || d.hasServed || d.HasDiverged() {
		return false
	}
	now := d.replica.Ticks()
	return d.disputed > 0 && now < AnswerTicks || slices.ContainsFunc(d.comparisons, func(c *comparison) bool {
		isOpen := c.question.Nonce != 0 && (!c.answered || c.isSearching())
		return isOpen && now-c.askedAt < AnswerTicks
	})
}

// IsUncompared says whether the first comparison with some other voter has yet to end.
func (d *Detector) IsUncompared() bool {
	return !d.replica.IsHalted() && slices.ContainsFunc(d.replica.Voters(), func(id uint64) bool {
		c := d.comparisonWith(id)
		return id != d.self && (c == nil || !c.answered || c.isSearching())
	})
}

// isMajority says whether some of the other voters are a majority, perhaps together with this replica.
func (d *Detector) isMajority(withSelf bool, counts func(*comparison) bool) bool {
	n := 0
	if withSelf && d.votes(d.self) {
		n++
	}
	for _, c := range d.comparisons {
		if counts(c) {
			n++
		}
	}
	return n > len(d.replica.Voters())/2
}

// isBacked says whether a majority is known to have this log up to an entry.
func (d *Detector) isBacked(entry uint64) bool {
	return d.isMajority(true, func(c *comparison) bool { return c.equal >= entry })
}

// isOutvoted says whether a majority has left this log at the same entry as one voter, and with the same entry.
func (d *Detector) isOutvoted(by *comparison) bool {
	return d.isMajority(false, func(c *comparison) bool {
		return c.firstDifference() == by.differs && c.theirs.HasEntryOf(by.theirs)
	})
}

// judgeComparisons draws the conclusions from what the voters have answered so far.
func (d *Detector) judgeComparisons(env *actor.Env) {
	diverged, disputed := d.found.Entry, uint64(0)
	if diverged > 0 && d.isBacked(diverged) && !d.replica.MayHaveOthers() {
		diverged = 0
	}
	for _, c := range d.comparisons {
		d.isVouchedFor = d.isVouchedFor || c.equal > 0 && c.differs == 0
		entry := c.firstDifference()
		d.noteFork(entry)
		switch {
		case entry == 0 || d.isBacked(entry):
		case d.isOutvoted(c):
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
	if diverged != d.found.Entry || disputed != d.disputed {
		d.found.Entry = diverged
		d.disputed = disputed
		d.Report(env)
	}
	d.save(env)
}

// Report tells the hooks of the present conclusion, and ends the subscriptions of a replica that has diverged.
func (d *Detector) Report(env *actor.Env) {
	fact := &Conclusion{Bucket: d.bucket, Entry: d.FirstEntry(), Diverged: d.HasDiverged()}
	if fact.Entry > 0 && fact.Entry <= d.log.LastIndex() {
		fact.File = d.log.SegmentOf(fact.Entry)
	}
	env.Hooks.Observe(fact)
	if d.HasDiverged() {
		env.Hooks.Sometimes("replica: diverged")
		d.replica.EndSubscriptions(env, d.Refusal())
	}
}

// FirstEntry returns the entry that an operator has to look at, or 0.
func (d *Detector) FirstEntry() uint64 { return max(d.found.Entry, d.disputed) }

// save stores the conclusions, for the next start and for those who copy this replica's files.
func (d *Detector) save(env *actor.Env) {
	if d.found == d.log.Divergence() || d.replica.Ticks() < d.saveAt {
		return
	}
	save := func() error { return d.log.SaveDivergence(d.found) }
	d.replica.QueueSaving(env, save, func(_ *actor.Env, err error) {
		if err != nil {
			d.saveAt = d.replica.Ticks() + timing.RoundTripTicks
		}
	})
}

// Tick asks the voters whose turn it is. It also judges without an answer, because the voters may have changed.
func (d *Detector) Tick(env *actor.Env) {
	d.Ask(env)
	d.judgeComparisons(env)
	if d.replica.Ticks() >= AnswerTicks && d.replica.KnowsLeader() && !d.HoldsUpClients() {
		d.hasServed = true
	}
}
