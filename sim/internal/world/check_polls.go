package world

import (
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/sim/internal/model"
)

// Checkers and archivers get read indexes from the tables of other nodes (decision 0263). A merge shows a wrong one
// only if a subscriber meets it, so each of them is compared with the model.

// notePoll notes the question of a poll, and checks its answers against rule S6.
func (m *Machine) notePoll(s *actor.Send) *model.Violation {
	if s.To.Role != actor.Checker && s.To.Role != actor.Archiver {
		return nil
	}
	var ask wire.AskRows
	if s.Body[0] == wire.KindAskRows && ask.Decode(s.Body[1:]) == nil {
		visible := make([]int, len(m.World.Model.Buckets))
		for i, b := range m.World.Model.Buckets {
			visible[i] = len(b.Entries)
		}
		m.visibleAtPoll[ask.Number] = visible
	}
	var answer wire.Rows
	if s.Body[0] != wire.KindRows || answer.Decode(s.Body[1:]) != nil {
		return nil
	}
	m.World.Checked("S6 durable before sent")
	for _, row := range answer.Rows {
		if m.lacksTerm(row.Bucket, row.Replica, row.Term) == "" {
			continue
		}
		if (m.Disk.WasCorrupt(int(row.Bucket)) || m.Disk.WasCorrupt(-1)) && m.World.Excuse("synced write lost by the disk") {
			continue
		}
		return model.Violated("S6 durable before sent", "node %d answers with %+v, and its disk lacks the term", m.Index, row)
	}
	return nil
}

// checkPolled checks that the read indexes of a poll cover all entries that were visible when the question left. An
// operator may have given up some of those since.
func (m *Machine) checkPolled(f *replica.PollOutcome) *model.Violation {
	w := m.World
	for _, r := range f.Results {
		if r.Index == 0 {
			continue
		}
		w.Checked("D13 read index")
		least := uint64(min(m.visibleAtPoll[f.Question][r.Bucket], len(w.Model.Buckets[r.Bucket].Entries)))
		if r.Index < least {
			return model.Violated("D13 read index", "node %d gets the read index %d for bucket %d, of which entry %d was "+
				"visible when it asked", m.Index, r.Index, r.Bucket, least)
		}
		if !r.IsApplied {
			continue
		}
		if applied := m.Log(int(r.Bucket)).Shown(); applied < r.Index {
			return model.Violated("D13 read index", "node %d takes entry %d of bucket %d for applied, and has applied %d",
				m.Index, r.Index, r.Bucket, applied)
		}
	}
	return nil
}
