package runner

import (
	"sierradb/core/actor"
	"sierradb/internal/base/mail"
)

// The mail of a replica is a backlog if it has backlogMin events. Fewer usually take only milliseconds, but on a node
// that is short of processor time they become a backlog after backlogAfter.
const (
	backlogMin   = 8 * batchMax
	backlogAfter = 20 * actor.Millisecond
)

// runMail runs the actor through the events that were taken from its mailbox.
func (w *worker) runMail(events []actor.Event) {
	var began actor.Instant
	for from := 0; from == 0 || from < len(events); from += batchMax {
		isSlow := from > 0 && w.runner.now()-began >= backlogAfter
		if w.env.Self.Role == actor.Replica && (len(events) >= backlogMin || isSlow) {
			w.runBacklog(events[from:])
			return
		}
		w.runBatch(events[from:min(from+batchMax, len(events))])
		if from == 0 {
			began = w.env.Now
		}
	}
}

// runBacklog lets each batch begin with the events that overtake the clients' requests, also with those that have
// arrived meanwhile.
func (w *worker) runBacklog(events []actor.Event) {
	w.turn.Leave() // the loop may be the one that reads the heartbeats
	batch, requests := w.splitMail(nil, events)
	searched := 0 // so many events at the front of the mailbox overtake nothing
	for len(batch)+len(requests) > 0 {
		w.mu.Lock()
		var later []actor.Event
		searched = min(searched, len(w.mailbox)) // the actor may have been removed
		batch, later = w.splitMail(batch, w.mailbox[searched:])
		searched += len(later)
		w.mailbox = w.mailbox[:searched]
		received := w.takeReceived()
		w.mu.Unlock()

		n := min(batchMax, len(requests))
		w.runBatch(append(batch, requests[:n]...))
		w.runner.mail.release(received)
		batch, requests = nil, requests[n:]
	}
}

// splitMail appends the events that overtake to first, and moves the others to the front of events.
func (w *worker) splitMail(first, events []actor.Event) (_, others []actor.Event) {
	others = events[:0]
	for i := range events {
		if mail.Overtakes(w.env.Self, &events[i]) {
			first = append(first, events[i])
		} else {
			others = append(others, events[i])
		}
	}
	clear(events[len(others):])
	return first, others
}
