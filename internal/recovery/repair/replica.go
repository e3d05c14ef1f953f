package repair

import (
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
)

// A replica that has peers need not repair every corrupt range. It can cut its log before the corruption, record that
// it has lost entries, and get those entries again from its leader.

// placeToCut returns the corruption before which the replica's log should be cut, or nil if the log stays as it is.
//
// The log is cut at the first corruption if the peer has all entries from there to the commit index. The repair could
// not take those entries from the peer's files, because the peer does not know that they are committed, or because
// misdirected writes have displaced frames here.
func (p *Plan) placeToCut(b event.BucketID, log *inspect.Log, left []inspect.Corruption) (*inspect.Corruption, error) {
	switch {
	case len(left) == 0 || p.isCut[b] || !p.o.Peer:
		return nil, nil
	case p.o.CutEnd:
		last, _, _ := log.Last()
		return lostEnd(left, last), nil
	case p.o.From == nil:
		return nil, nil
	}
	rest := left[0]
	rest.Next, rest.To = 0, 0
	rest.Last = log.Commit
	if rest.First > rest.Last {
		return nil, nil // recovery cuts entries that are not known to be committed
	}
	parts, err := inspect.ReadParts(p.o.From, p.identity, b, &rest)
	reaches := func(p inspect.Part) bool { return p.To > p.From && p.Last == rest.Last }
	if err != nil || !slices.ContainsFunc(parts, reaches) {
		return nil, err
	}
	return &left[0], nil
}

// lostEnd returns the first corruption that no valid entry follows, or nil. last is the last entry that the log names:
// a segment header can name an entry although no frame follows the header.
func lostEnd(left []inspect.Corruption, last uint64) (end *inspect.Corruption) {
	for i := len(left) - 1; i >= 0; i-- {
		d := &left[i]
		reachesLast := d.Missing() > 0 && d.Last >= last
		touchesEnd := end != nil && d.Last+1 >= end.First
		if d.Next == 0 || reachesLast || touchesEnd {
			end = d
		}
	}
	return end
}

// cutReplica ends the log before the corruption d. The replica keeps its term and vote. A raft.state that is lost, or
// older than the log, is replaced by an invalid file: the shorter log would no longer show that the state is stale.
func (p *Plan) cutReplica(b event.BucketID, log *inspect.Log, d *inspect.Corruption) error {
	p.isCut[b], p.EndRepaired = true, true
	p.Actions = append(p.Actions, Action{CorruptionError: d.CorruptionError, Entries: d.Missing(),
		How: "by cutting the log"})
	if own := log.State; own.Valid && own.Term >= max(p.OwnTerm, 1) { // no entry is written in term 0
		p.writeState(b, segment.State{Term: own.Term, Vote: own.Vote, Commit: min(own.Commit, d.First-1)}.WithLoss())
	} else {
		p.view.replace(inspect.StatePath(b), piece{data: make([]byte, segment.StateSize), size: segment.StateSize}, true)
	}
	return p.cutSegments(b, d)
}
