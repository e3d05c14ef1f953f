package checker

import (
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/sim/internal/model"
)

// Polls checks the read indexes that a node gets by polls ("D13 read index").
//
// Checkers and archivers get read indexes from the tables of other nodes (decision 0263). A merge shows a wrong one
// only if a subscriber meets it, so each of them is compared with the model.
type Polls struct {
	*Run
	m *Machine

	visibleAtPoll map[uint64][]int // by question and bucket: how many entries were visible when it was sent
}

// NewPolls returns the checker for a machine.
func NewPolls(r *Run, m *Machine) *Polls {
	return &Polls{Run: r, m: m, visibleAtPoll: make(map[uint64][]int)}
}

// isOfPoll says whether a message is for an actor that takes part in polls.
func isOfPoll(s *actor.Send) bool { return s.To.Role == actor.Checker || s.To.Role == actor.Archiver }

// NoteQuestion notes what is visible when a node sends the question of a poll.
func (ck *Polls) NoteQuestion(s *actor.Send) {
	var ask wire.AskRows
	if isOfPoll(s) && s.Body[0] == wire.KindAskRows && ask.Decode(s.Body[1:]) == nil {
		visible := make([]int, len(ck.Model.Buckets))
		for i, b := range ck.Model.Buckets {
			visible[i] = len(b.Entries)
		}
		ck.visibleAtPoll[ask.Number] = visible
	}
}

// CheckPolled checks that the read indexes of a poll cover all entries that were visible when the question left. An
// operator may have given up some of those since.
func (ck *Polls) CheckPolled(f *replica.PollOutcome) *model.Violation {
	for _, r := range f.Results {
		if r.Index == 0 {
			continue
		}
		ck.Checked("D13 read index")
		least := uint64(min(ck.visibleAtPoll[f.Question][r.Bucket], len(ck.Model.Buckets[r.Bucket].Entries)))
		if r.Index < least {
			return model.Violated("D13 read index", "node %d gets the read index %d for bucket %d, of which entry %d was "+
				"visible when it asked", ck.m.Index, r.Index, r.Bucket, least)
		}
		if !r.IsApplied {
			continue
		}
		if applied := ck.m.Log(int(r.Bucket)).Shown(); applied < r.Index {
			return model.Violated("D13 read index", "node %d takes entry %d of bucket %d for applied, and has applied %d",
				ck.m.Index, r.Index, r.Bucket, applied)
		}
	}
	return nil
}
