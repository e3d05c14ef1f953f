package virtual

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
)

// finish stops the writers, and demands that all readers come to agree with the log. The faults must be over.
func (a *application) finish() {
	a.writers.stop()
	rebuilt := newTable()
	a.serve("rebuild", rebuilt.project)
	db := a.client("checker")
	a.checkAppend(db)
	a.eventually(func() error {
		var log []client.Event
		for page, err := range db.Pages(a.Context(), client.All().UntilEnd(), client.Start) {
			if err != nil {
				return err
			}
			log = append(log, page.Events...)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.must(a.checkLog(log))
		a.seen["model"] = a.live.events()
		a.seen["rebuild"] = rebuilt.events()
		err := checkMails(log)
		for reader, seen := range a.seen {
			err = errors.Join(err, checkReader(reader, seen, log))
		}
		return err
	})
	a.readers.stop()
}

func byID(events []client.Event) map[uuid.UUID]*client.Event {
	index := make(map[uuid.UUID]*client.Event, len(events))
	for i := range events {
		index[events[i].ID] = &events[i]
	}
	return index
}

// checkLog compares the log with what the writers were told.
func (a *application) checkLog(log []client.Event) error {
	stored := byID(log)
	next := map[string]uint64{}
	for i := range log {
		e := &log[i]
		switch {
		case stored[e.ID] != e || e.Version != next[e.Stream]:
			return fmt.Errorf("version %d of %s is stored twice, or out of order", e.Version, e.Stream)
		case a.refused[e.ID] != nil:
			return fmt.Errorf("version %d of %s is stored, but was refused: %w", e.Version, e.Stream, a.refused[e.ID])
		case e.Name == "Taken" && string(e.Payload) != fmt.Sprint(e.Version):
			return fmt.Errorf("decision %d has seen %s events", e.Version, e.Payload)
		}
		next[e.Stream]++
	}
	for _, acked := range a.acked {
		if e := stored[acked.ID]; e == nil || e.Version != acked.Version || e.Sequence != acked.Sequence {
			return fmt.Errorf("the acknowledged version %d of %s is lost", acked.Version, acked.Stream)
		}
	}
	return nil
}

// checkMails demands one mail for each order, after the order and in the order of its stream.
func checkMails(log []client.Event) error {
	unsent := map[string][]uuid.UUID{}
	for _, e := range log {
		switch stream := strings.TrimPrefix(e.Stream, "mail-"); e.Name {
		case "Placed":
			unsent[stream] = append(unsent[stream], e.ID)
		case "Sent":
			if len(unsent[stream]) == 0 || !bytes.Equal(e.Payload, unsent[stream][0][:]) {
				return fmt.Errorf("version %d of %s is repeated, out of order or before its cause", e.Version, e.Stream)
			}
			unsent[stream] = unsent[stream][1:]
		}
	}
	for stream, ids := range unsent {
		if len(ids) > 0 {
			return fmt.Errorf("%s lacks %d mails", stream, len(ids))
		}
	}
	return nil
}

// checkReader demands that a reader has seen each event of each order once, in the order of its stream.
func checkReader(reader string, seen, log []client.Event) error {
	stored := byID(log)
	next := map[string]uint64{}
	for _, e := range seen {
		if s := stored[e.ID]; s == nil || s.Version != next[e.Stream] || !bytes.Equal(e.Payload, e.ID[:]) {
			return fmt.Errorf("%s got version %d of %s in place of the stored %d", reader, e.Version, e.Stream, next[e.Stream])
		}
		next[e.Stream]++
	}
	for _, e := range log {
		if isOrder(e.Stream) && e.Version >= next[e.Stream] {
			return fmt.Errorf("%s lacks version %d of %s", reader, e.Version, e.Stream)
		}
	}
	return nil
}
