package replica

import "fmt"

// broken returns which promise of the fields' comments does not hold, "" if all do.
func (r *Replica) broken() string {
	d, waiting := &r.disk, 0
	r.waiters.each(func(*waiter) { waiting++ })
	if r.halted != "" {
		if n := len(r.queue) + r.forwarded.left + waiting; n > 0 {
			return fmt.Sprintf("%d appends wait for a replica that has halted", n)
		}
		return ""
	}
	entries, bytes := 0, int64(0)
	for _, m := range d.appends {
		for _, e := range m.GetEntries() {
			entries, bytes = entries+1, bytes+int64(len(e.GetData()))
		}
	}
	open := 0
	r.forwarded.each(func(uint64, *request) { open++ })
	held, _ := r.Usage()
	attempt := uint64(0)
	for _, b := range r.reads.batches {
		if b.attempt <= attempt || b.attempt > r.reads.attempt {
			return fmt.Sprintf("a read index of attempt %d is awaited after %d, and the last one was %d",
				b.attempt, attempt, r.reads.attempt)
		}
		attempt = b.attempt
	}
	stored := r.log.HardState()
	for what, holds := range map[string]bool{ //det:ok any of them
		"a leader is the leader": !r.isLeader || r.leader == r.group.self,
		"only a leader has what is a leader's": r.isLeader ||
			r.termStart+r.changeIndex == 0 && waiting == 0 && r.evaluator.IsReset(),
		"applied entries are committed":                       r.log.Applied() <= d.commit,
		"applied entries are synced, which sweeps rely on":    r.log.Applied() <= d.synced,
		"the saved term and vote are those of raft.state":     d.saved.Term == stored.Term && d.saved.Vote == stored.Vote,
		"committed entries are Raft's":                        d.commit <= r.lastIndex,
		"what waits for the disk is counted":                  entries == d.waitingEntries && bytes == d.waitingBytes,
		"messages are being synced if a barrier is in flight": d.barrierInFlight == (len(d.syncing) > 0),
		"forwarded appends are counted":                       open == r.forwarded.left && r.forwarded.term <= r.term,
		"queuedBytes is the sum of all sizes":                 held == r.queuedBytes,
		"all messages are sent":                               len(r.outgoing.unsent) == 0,
		"the batch is empty":                                  len(r.batch.forSuccessor) == 0,
	} {
		if !holds {
			return fmt.Sprintf("it does not hold that %s", what)
		}
	}
	return ""
}
