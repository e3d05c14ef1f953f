package replica

// Broken describes an invariant of the replica's fields that does not hold, or returns "". It changes nothing. Tests
// and the simulator call it after each Flush.
func (r *Replica) Broken() string {
	waiting, forwarded := 0, 0
	r.waiters.each(func(*waiter) { waiting++ })
	r.forwarded.each(func(uint64, *request) { forwarded++ })
	if r.halted != "" {
		if len(r.queue)+r.forwarded.left+waiting > 0 {
			return "appends wait for a replica that has halted"
		}
		return ""
	}
	held, _ := r.Usage()
	switch {
	case r.isLeader && r.leader != r.group.self:
		return "a leader takes another replica for the leader"
	case !r.isLeader && (r.termStart+r.changeIndex != 0 || waiting != 0 || !r.evaluator.IsReset()):
		return "a follower has the state of a leader"
	case forwarded != r.forwarded.left || r.forwarded.term > r.term:
		return "the forwarded appends are miscounted, or are of a later term"
	case held != r.queuedBytes:
		return "queuedBytes is not the sum of the sizes of all requests"
	case len(r.outgoing.unsent) > 0 || len(r.batch.forSuccessor) > 0:
		return "a message or an append is left over from the turn"
	}
	attempt := uint64(0)
	for _, b := range r.reads.batches {
		if b.attempt <= attempt || b.attempt > r.reads.attempt {
			return "read indexes are not awaited in the order of their attempts"
		}
		attempt = b.attempt
	}
	return r.brokenOnDisk()
}

func (r *Replica) brokenOnDisk() string {
	d, stored := &r.disk, r.log.HardState()
	entries, bytes := 0, int64(0)
	for _, m := range d.appends {
		for _, e := range m.GetEntries() {
			entries++
			bytes += int64(len(e.GetData()))
		}
	}
	switch {
	case r.log.Applied() > d.commit || d.commit > r.lastIndex:
		return "the commit index is below an applied entry, or beyond Raft's log"
	case r.log.Applied() > d.synced:
		return "an entry is applied before it is synced, although compaction relies on that order"
	case d.saved.Term != stored.Term || d.saved.Vote != stored.Vote:
		return "the saved term and vote are not those of raft.state"
	case entries != d.waitingEntries || bytes != d.waitingBytes:
		return "the entries that wait for the disk are miscounted"
	case len(d.syncing) > 0 && !d.barrierInFlight:
		return "messages wait for a sync, but no barrier is in flight"
	}
	return ""
}
