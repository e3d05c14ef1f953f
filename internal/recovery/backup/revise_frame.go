package backup

import (
	"errors"
	"fmt"
	"iter"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
)

// A reviser applies a revision to the frames of one reading of a log.
type reviser struct {
	*revision
	olderLogs []olderLog
	missed    uint64 // events so far whose content no source has
	keys      *segment.KeyCache
	fates     fates         // that the events of the present frame must have
	undoable  []bool        // by event of that frame: it is trimmed, and keeps its content if any source has that
	frame     segment.Frame // the result
}

func (r *revision) newReviser() *reviser {
	v := &reviser{revision: r, keys: segment.NewGrowingKeyCache(64, 4096)}
	for _, s := range r.older {
		v.olderLogs = append(v.olderLogs, olderLog{Source: s, of: r.source})
	}
	return v
}

func (v *reviser) close() {
	for i := range v.olderLogs {
		v.olderLogs[i].close()
	}
}

// revise returns a frame with the content that comes back, and with that of the events which a later undo may bring
// back. All else that stays deleted becomes a tombstone. The result is valid until the next call.
func (v *reviser) revise(at event.Place, f *segment.Frame) (*segment.Frame, error) {
	if f.Entry.Kind != segment.Transaction {
		return f, nil
	}
	body, err := segment.DecodeBodyWith(f.Entry.Index, f.Entry.Data, v.keys)
	if err != nil {
		return nil, err
	}
	v.fates.first, v.fates.of = body.First, v.fates.of[:0]
	var ev event.Event
	v.undoable = v.undoable[:0]
	lacksContent := false
	clear(v.revived)
	for body.Next(&ev) {
		fate := v.kept.Fate(&ev, at)
		if v.revived != nil && v.revives(&ev, at) {
			v.revived[ev.Sequence] = true
		}
		isUndoable := v.keepsTrimmed && ev.Fate != event.Erased && v.isOnlyTrimmed(&ev, at)
		switch {
		case v.undone[f.Entry.Index]:
			fate = event.Erased // a record without its name means nothing
		case ev.Fate == event.Trimmed && (isUndoable || v.revives(&ev, at)):
			lacksContent = true
		default:
			fate = max(fate, ev.Fate)
		}
		v.fates.of = append(v.fates.of, fate)
		v.undoable = append(v.undoable, isUndoable)
	}
	v.frame = *f
	if lacksContent {
		if err := v.bringBack(at, body); err != nil {
			return nil, err
		}
	}
	for i, isUndoable := range v.undoable {
		if isUndoable {
			v.fates.of[i] = event.Kept // a tombstone stays one
		}
	}
	if v.fates.Any() {
		v.frame.Entry, _, err = segment.Compact(&v.frame, at, &v.fates, v.keys)
	}
	return &v.frame, err
}

// bringBack replaces the present frame, whose transaction is body, by the one that lacks the least content in any
// source. An event of a client that is still missing then gets the tombstone of an erased event, so that no reader
// takes its stream for complete.
func (v *reviser) bringBack(at event.Place, body segment.Body) (err error) {
	for i := 0; i < len(v.olderLogs) && v.lacks(body) > 0; i++ {
		f, err := v.olderLogs[i].find(&v.frame)
		if err != nil {
			return err
		}
		if f == nil {
			continue
		}
		older, err := segment.DecodeBodyWith(f.Entry.Index, f.Entry.Data, v.keys)
		if err != nil {
			return err
		}
		v.keepErased(older)
		if v.lacks(older) < v.lacks(body) {
			v.frame.Entry, body = f.Entry, older
		}
	}
	body.Reset()
	for ev := new(event.Event); body.Next(ev); {
		fate := &v.fates.of[ev.Sequence-body.First]
		if ev.Fate == event.Kept || *fate != event.Kept {
			continue
		}
		if v.isOfClient(ev) {
			*fate = event.Erased
		}
		v.missed++
		if v.onMissing != nil {
			v.onMissing(ev)
		}
	}
	if v.missed > v.missing {
		return fmt.Errorf("%s: %w", v.source.Name, errChanged)
	}
	v.frame.Entry, err = segment.Untrim(v.frame.Entry, at, &v.fates)
	return err
}

// lacks weighs the tombstones of a transaction whose events should have their content. One event that comes back
// weighs more than all that stay trimmed.
func (v *reviser) lacks(body segment.Body) (n int64) {
	body.Reset()
	for ev := new(event.Event); body.Next(ev); {
		switch i := ev.Sequence - body.First; {
		case ev.Fate == event.Kept:
		case v.fates.of[i] == event.Kept:
			n += int64(body.Count)
		case v.undoable[i]:
			n++
		}
	}
	return n
}

// keepErased notes the erasures that an older source shows. The log may have lost their records.
func (v *reviser) keepErased(older segment.Body) {
	for ev := new(event.Event); older.Next(ev); {
		if i := ev.Sequence - older.First; ev.Fate == event.Erased {
			v.fates.of[i] = max(v.fates.of[i], event.Erased)
			v.undoable[i] = false
		}
	}
}

// An olderLog finds frames in another source, in ascending order. It reads nothing before the first one is needed, and
// passes over corruption.
type olderLog struct {
	Source
	of    *oldLog
	next  func() (*segment.Frame, error, bool)
	stop  func()
	frame *segment.Frame // the last one that was read
}

// find returns the same frame as f, which may have other tombstones, or nil. It is valid until the next call.
func (l *olderLog) find(f *segment.Frame) (*segment.Frame, error) {
	if l.next == nil {
		l.next, l.stop = iter.Pull2(l.frames)
	}
	for l.frame == nil || l.frame.Entry.Index < f.Entry.Index {
		next, err, more := l.next()
		l.frame = next
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.Name, err)
		}
		if !more {
			return nil, nil
		}
	}
	found := l.frame
	if found.Entry.Index != f.Entry.Index || found.CRC != f.CRC || found.PrevCRC != f.PrevCRC || found.Size != f.Size {
		return nil, nil
	}
	return found, nil
}

func (l *olderLog) frames(yield func(*segment.Frame, error) bool) {
	log, err := inspect.Open(l.FS, l.of.identity, l.of.bucket)
	if err == nil {
		err = log.Walk(yielder(yield))
	}
	if err != nil && !errors.Is(err, errEnough) {
		yield(nil, err)
	}
}

func (l *olderLog) close() {
	if l.stop != nil {
		l.stop()
	}
}

// yielder is an [inspect.Visitor] that yields all valid frames.
type yielder func(*segment.Frame, error) bool

func (yielder) Segment(*inspect.Segment) error       { return nil }
func (yielder) Corruption(*inspect.Corruption) error { return nil }

func (y yielder) Frame(_ int64, f *segment.Frame) error {
	if !y(f, nil) {
		return errEnough
	}
	return nil
}
