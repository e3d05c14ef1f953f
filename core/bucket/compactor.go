package bucket

import (
	"errors"

	"sierradb/core/index"
	"sierradb/internal/base/job"
	"sierradb/internal/base/reserve"
)

// compactor implements [job.Compactor]. Its jobs take turns, because each relies on files that another would replace.
type compactor struct {
	b       *Bucket
	reserve *reserve.Reserve // of the store; may be nil
	saver   saver

	running *job.Job
	claims  bool  // that job has claimed the reserve
	failed  error // why the last job for deletions has failed, until one succeeds

	turn        int        // the segment that was chosen last for a compaction
	packingTurn int        // the segment at which the search for one to pack begins
	unpacking   *unpacking // that a repair has asked for, and that has not begun
	probed      bool       // a segment had nothing to remove, and that is not saved
	left        string     // what Leftovers has said last
	searched    bool       // the last job was the search for leftovers

	backlog   int64       // what is counted in Options.Backlog
	unshipped uint64      // see AwaitArchive
	mayBegin  func() bool // see LimitRewrites; may be nil
	heldBack  bool        // mayBegin has refused in this call of Next
}

// Compactor returns the part that compacts, packs and unpacks the bucket's segments, and saves its deletions.
func (b *Bucket) Compactor() job.Compactor { return &b.compactor }

func (c *compactor) LimitRewrites(mayBegin func() bool) { c.mayBegin = mayBegin }

func (c *compactor) AwaitArchive(first uint64) { c.unshipped = first }

// Next requires that all applied entries are durable, since no file may name a record that a crash can still take away.
// Raft ensures that: it hands out for applying only what the replica has synced.
func (c *compactor) Next(wall, patience int64) *job.Job {
	if c.running != nil || c.b.opts.ReadOnly {
		return nil
	}
	c.heldBack = false
	c.running = c.nextLeftoverSearch()
	if c.mayWork() {
		c.wantReserve()
		c.running = c.b.inventory.next()
	}
	if c.mayWork() {
		c.running = c.nextForDeletions(wall, patience)
	}
	if c.mayWork() && !c.heldBack {
		c.running = c.b.inventory.nextReopening()
	}
	return c.running
}

// mayWork says whether a job on the segments may begin.
func (c *compactor) mayWork() bool {
	return c.running == nil && c.b.failed == nil && !c.b.opts.ReadOnly
}

func (c *compactor) nextForDeletions(wall, patience int64) *job.Job {
	b, d := c.b, &c.b.deletions
	all := b.total()
	c.countBacklog(all.indebtedBytes + b.index.StaleBytes(all.bytes))
	if d.records == 0 {
		c.reserve.Refill()
		return c.nextReindex(wall, patience)
	}
	// A repair must find the files as they were.
	if len(b.CorruptRanges()) > 0 {
		d.blockTableRebuilds(true)
		return nil
	}
	if j := c.saver.next(); j != nil { // it comes first, since it frees memory
		return j
	}
	// The segments and the index take turns, so that a segment which keeps failing, or always has new debts, does not
	// starve the others.
	n := len(d.debts)
	turn := (c.turn + 1) % (n + 1)
	i := c.findCompaction(turn, n, wall, patience)
	if i < 0 {
		if j := c.nextReindex(wall, patience); j != nil {
			c.turn = n
			return j
		}
		if c.heldBack { // the index keeps its turn
			return nil
		}
		i = c.findCompaction(0, turn, wall, patience)
	}
	if i < 0 {
		c.reserve.Refill()
		if c.probed {
			c.probed = false
			d.unsaved += unsavedMin // else a start would read those segments again
		}
		c.saver.hasFailed = false
	} else if c.mayRewrite(true) {
		c.turn = i
		if c.mayCompact() {
			return c.newRewrite(b.segs[i], job.Compaction)
		}
	}
	return nil
}

func (c *compactor) countBacklog(bytes int64) {
	c.b.opts.Backlog.Add(bytes - c.backlog)
	c.backlog = bytes
}

// mayRewrite lets a rewrite that needs the reserve pass, because only one bucket at a time can claim that.
func (c *compactor) mayRewrite(removesDeleted bool) bool {
	claimsReserve := removesDeleted && c.needsReserve()
	c.heldBack = c.mayBegin != nil && !claimsReserve && !c.mayBegin()
	return !c.heldBack
}

func (c *compactor) End(j *job.Job, failed error) (next *job.Job, err error) {
	if j != c.running {
		return nil, nil // close has abandoned it
	}
	if j.End != nil {
		next, failed = j.End(failed)
	}
	c.saver.hasFailed = j.Purpose == job.Snapshot && failed != nil
	if j.Purpose.ServesDeletions() && !errors.Is(failed, index.ErrPostponed) {
		c.failed = failed
	}
	if next == nil {
		c.release()
	}
	c.running = next
	return next, failed
}

func (c *compactor) isRunning(p job.Purpose) bool { return c.running != nil && c.running.Purpose == p }

// release gives back what the running job has kept from other buckets.
func (c *compactor) release() {
	c.returnReserve()
	if c.isRunning(job.Packing) {
		c.reserve.EndPacking()
	}
}

// close leaves the task of a running job to the worker, which has stopped it.
func (c *compactor) close() {
	if c.running != nil && c.running.Abandon != nil {
		c.running.Abandon()
	}
	c.release()
	c.running = nil
	c.countBacklog(0)
}
