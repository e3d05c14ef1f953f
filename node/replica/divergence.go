package replica

import "sierradb/node/replica/internal/divergence"

// Divergence is observed when a replica comes to a new conclusion about its log.
type Divergence = divergence.Conclusion

// mayEvaluate says whether this replica may decide on appends. A tick still asks after one of its steps has halted
// the replica.
func (r *Replica) mayEvaluate() bool {
	return r.halted == "" && r.canAppend() && !r.divergence.HasDiverged() && !r.divergence.HoldsUpClients()
}

// goBackToFork answers a lookup with ToFork whose place the log has refused. It leaves the lookup as it is unless two
// logs of the bucket have differed before that place, and a majority has this log there. In a dispute each change of
// leader would otherwise send all groups back.
func (r *Replica) goBackToFork(l *Lookup) {
	entry := r.divergence.BackedFork()
	if entry == 0 {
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
