package retention

import (
	"errors"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// A program may use the id of a stream of snapshots for events of its own, which a policy has to spare. Only a read of
// all these events shows that no snapshot is among them, so that read goes on over several steps.

// errStepIsOver says that the next step has to look at the same stream again.
var errStepIsOver = errors.New("the step has read all that it may")

// searchPage is how many events one lookup finds. The search of a longer stream is kept for the next rounds.
const searchPage = 64

// bytesPerRead makes a large event count as several reads.
const bytesPerRead = 4096

// A search has found no snapshot in a stream so far.
type search struct {
	next       event.Version // of the first event that it has not read
	hasForeign bool
}

// isForeign applies [deletion.IsForeign] to the events that a stream would lose if it began at a version.
func (e *Enforcer) isForeign(s event.StreamEnd, first event.Version) (bool, error) {
	present, err := e.log.FirstVersion(s.Partition, s.Stream, first)
	if err != nil || present == first {
		return false, err
	}
	done := e.searches[s.Stream]
	delete(e.searches, s.Stream)
	if done.next <= present {
		done = search{next: present}
	}
	hasSnapshot, err := e.findSnapshot(s, &done, first)
	if hasSnapshot {
		return false, nil
	}
	if err != nil || done.hasForeign && done.next-present > searchPage {
		if e.searches == nil {
			e.searches = make(map[event.StreamKey]search)
		}
		e.searches[s.Stream] = done
	}
	return done.hasForeign, err
}

// findSnapshot continues a search up to a version.
func (e *Enforcer) findSnapshot(s event.StreamEnd, done *search, end event.Version) (bool, error) {
	var cursor segment.Cursor
	var ev event.Event
	for done.next < end {
		if e.eventReads >= ReadsMax {
			return false, errStepIsOver
		}
		last := min(done.next+searchPage, end) - 1
		found, err := e.log.StreamPositions(nil, s.Partition, s.Stream, uint64(done.next), uint64(last), searchPage, false)
		if err != nil {
			return false, err
		}
		e.eventReads++
		for _, at := range found {
			if err := cursor.Event(at, &ev); err != nil {
				return false, err
			}
			if deletion.IsForeign(s.Stream.ID, ev.Name, ev.Metadata, ev.Payload) {
				done.hasForeign = true
			} else if len(ev.Payload) > 0 { // a notice or an erased event shows nothing
				return true, nil
			}
			e.eventReads += 1 + len(ev.Payload)/bytesPerRead
			if e.eventReads >= ReadsMax && len(ev.Payload) >= bytesPerRead {
				last = ev.Version
				break
			}
		}
		done.next = last + 1
	}
	return false, nil
}
