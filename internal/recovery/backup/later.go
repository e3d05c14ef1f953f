package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
)

// A store may have gone on in a later archive, and erased events there. A restore of the earlier archive repeats these
// erasures. The later store may have given the sequences of lost events to others, so an erased event is recognized by
// its id. A trim with ERASE is repeated by versions, since it is meant for all that the stream had. The later store may
// also have lost snapshots of an erased event, so the restore finds these itself.

// LaterError says that the erasures of a later archive can't be read.
type LaterError struct {
	Name string
	Err  error
}

func (e *LaterError) Error() string {
	return fmt.Sprintf("the erasures in the later archive %s can't be read: %v", e.Name, e.Err)
}

// laterErasures are those of some later archives.
type laterErasures struct {
	ids   map[uuid.UUID]bool
	trims *deletion.State
}

// readLaterErasures returns nil if there are none.
func (p *Plan) readLaterErasures(later []Source) (*laterErasures, error) {
	e := &laterErasures{ids: make(map[uuid.UUID]bool), trims: deletion.NewState(p.Identity.Partitions)}
	for _, s := range later {
		err := e.read(s)
		if err == nil {
			err = p.readSplitTrims(e, s, later)
		}
		if err != nil {
			return nil, &LaterError{Name: s.Name, Err: err}
		}
	}
	if len(e.ids) == 0 && !e.trims.Any() {
		return nil, nil
	}
	return e, nil
}

func (e *laterErasures) read(s Source) error {
	id, _, err := core.ReadIdentity(s.FS)
	if err != nil {
		return err
	}
	erased := deletion.NewState(id.Partitions)
	err = inspect.EachEvent(s.FS, id, func(ev *event.Event) {
		switch record, _ := inspect.ErasureOf(ev, id.Partitions); {
		case record.Kind == deletion.Erase:
			erased.Apply(&record)
		case record.Kind == deletion.TrimErase:
			e.trims.Apply(&record)
		case ev.Fate == event.Erased && !event.IsOwn(ev.Partition, id.Partitions): // a split by 0.11.0 has no record of it
			e.ids[ev.ID] = true
		}
	})
	if err != nil || !erased.Any() {
		return err
	}
	return inspect.EachEvent(s.FS, id, func(ev *event.Event) {
		if erased.IsErased(deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence}) {
			e.ids[ev.ID] = true
		}
	})
}

// keepWhole plans a revision that takes no record out of the log.
func (r *revision) keepWhole(report *Revised) error {
	if err := r.source.survey(nil); err != nil {
		return err
	}
	r.end = *r.source.end
	err := r.source.walkBodies(func(at event.Place, _ *segment.Frame, body *segment.Body) error {
		if body == nil {
			return nil
		}
		if record, isRecord := r.source.recordOf(body); isRecord {
			r.noteFinal(&record, at)
			r.kept.Apply(&record)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.review(report, func(*event.Event, event.Place, uint64, int64) {})
}

// repeatErasures appends the later erasures to the revised log, as far as they concern its events. It returns how many
// events they erase.
func (r *revision) repeatErasures(later *laterErasures) (events uint64, _ error) {
	log := *r.source
	log.end = &r.end
	var records []deletion.Record
	var firsts []deletion.First
	firstOf := make(map[event.StreamKey]int) // index in firsts
	// snapshots has the streams for the snapshots of the erased events that were read so far.
	snapshots := make(map[event.StreamKey]bool)
	err := log.walkBodies(func(at event.Place, _ *segment.Frame, body *segment.Body) error {
		for ev := new(event.Event); body != nil && body.Next(ev); {
			isTrimmed := later.trims.Fate(ev, at) != event.Kept ||
				snapshots[event.StreamKey{Key: ev.Key, ID: ev.Stream}] && r.isErasedWithItsEvents(ev)
			if !r.isOfClient(ev) || !isTrimmed && !later.ids[ev.ID] || r.final.Fate(ev, at) != event.Kept ||
				!isTrimmed && ev.Fate == event.Erased {
				continue
			}
			events++
			for _, id := range deletion.SnapshotsOf(ev.Stream) {
				snapshots[event.StreamKey{Key: ev.Key, ID: id}] = true
			}
			if !isTrimmed {
				erased := deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence}
				records = append(records, deletion.Record{Kind: deletion.Erase, Event: erased})
				continue
			}
			stream := event.StreamKey{Key: ev.Key, ID: strings.Clone(ev.Stream)}
			if _, isKnown := firstOf[stream]; !isKnown {
				firstOf[stream] = len(firsts)
				firsts = append(firsts, deletion.First{Partition: ev.Partition, Stream: stream})
			}
			firsts[firstOf[stream]].Version = ev.Version + 1
		}
		return nil
	})
	for some := range slices.Chunk(firsts, 1) { // an undo refuses a record with streams of several prefixes
		records = append(records, deletion.Record{Kind: deletion.TrimErase, Firsts: some})
	}
	for i := range records {
		r.kept.Apply(&records[i])
		r.final.Apply(&records[i])
		r.add(&records[i])
	}
	r.source.repeated = records
	return events, err
}

// isErasedWithItsEvents says whether a server takes an event for a snapshot, given that the id of its stream fits.
func (r *revision) isErasedWithItsEvents(ev *event.Event) bool {
	if deletion.IsAdapterSnapshots(ev.Stream) && r.source.identity.Format < segment.Format8 {
		return false
	}
	return !deletion.IsForeign(ev.Stream, ev.Name, ev.Metadata, ev.Payload)
}
