package runner

import (
	"sierradb/core/actor"
	"sierradb/internal/base/mail"
)

// backlogMin is from how many events on the mail of a replica is a backlog. Fewer take only milliseconds.
const backlogMin = 8 * batchMax

// runMail runs the actor through the events that were taken from its mailbox.
func (w *worker) runMail(events []actor.Event) {
	if len(events) >= backlogMin && w.env.Self.Role == actor.Replica {
		w.runBacklog(events)
		return
	}
	for from := 0; from == 0 || from < len(events); from += batchMax {
		w.runBatch(events[from:min(from+batchMax, len(events))])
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
