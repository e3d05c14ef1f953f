package repair

import (
	"slices"

	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/core/segment"
)

// A replica of several need not repair each place of its log: it can cut the log there, note that it has lost entries,
// and get them again from its leader.

// placeToCut returns the corruption before which the log of a replica is to end, nil if it stays as it is.
//
// That is the first one if the other node has all entries from there to the last one that is known to be committed.
// They may not be taken from its files, because it does not know that they are committed or because a disk has put
// frames in wrong places here.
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
	rest.Next, rest.To, rest.Last = 0, 0, log.Commit
	if rest.First > rest.Last {
		return nil, nil // a start cuts what is not known to be committed
	}
	parts, err := inspect.ReadParts(p.o.From, p.identity, b, &rest)
	reaches := func(p inspect.Part) bool { return p.To > p.From && p.Last == rest.Last }
	if err != nil || !slices.ContainsFunc(parts, reaches) {
		return nil, err
	}
	return &left[0], nil
}

// lostEnd returns the first corruption of a log that no whole entry follows, nil if there is none. last is the last
// entry that the log names: the header of a segment may do so, though no frame follows it.
func lostEnd(left []inspect.Corruption, last uint64) (end *inspect.Corruption) {
	for i := len(left) - 1; i >= 0; i-- {
		if d := &left[i]; d.Next == 0 || d.Missing() > 0 && d.Last >= last || end != nil && d.Last+1 >= end.First {
			end = d
		}
	}
	return end
}

// cutReplica ends the log before some corruption. The replica keeps its term and vote. A raft.state that is lost, or
// older than the log, stays lost: the shorter log would not show that any more.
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
