package cuts

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// ownLog has so many applied entries, none of which is a client's transaction.
type ownLog uint64

func (l ownLog) Applied() uint64                     { return uint64(l) }
func (l ownLog) LastTick() int64                     { return 0 }
func (l ownLog) Entry(uint64) (segment.Entry, error) { return segment.Entry{}, nil }
func (l ownLog) PlaceOf(uint64) (event.Place, error) { return event.Place{}, nil }

func TestCut_EndsBeforeLaterProposals(t *testing.T) {
	var cuts Tracker
	f := func(tick int64, want uint64, wantTooLate bool) {
		t.Helper()
		if end, isTooLate, err := cuts.Cut(ownLog(9), tick); end.Index != want || isTooLate != wantTooLate || err != nil {
			t.Errorf("the cut at %d ends at entry %d, want %d; too late: %t; %v", tick, end.Index, want, isTooLate, err)
		}
	}
	cuts.BeginTerm(100)
	cuts.NoteOwnProposal(4, 200)
	cuts.NoteOwnProposal(7, 300)
	f(99, 0, true)
	f(199, 3, false)
	f(200, 6, false)
	f(300, 9, false)
	cuts.NoteOwnProposal(9, 201+proposalsKept) // the first proposal is dropped
	f(199, 0, true)
	f(200, 6, false)
}

func TestCut_AnswersTheLastAskOfASlowRound(t *testing.T) {
	var cuts Tracker
	cuts.NoteOwnProposal(4, 200)
	cuts.NoteOwnProposal(9, 200+int64(12*actor.Second))
	if end, isTooLate, err := cuts.Cut(ownLog(9), 199); end.Index != 3 || isTooLate || err != nil {
		t.Errorf("the cut ends at entry %d, want 3; too late: %t; %v", end.Index, isTooLate, err)
	}
}
