package sim

import (
	"sierradb/core/event"
)

// A refusal for a wrong version is right if it fits some state between call and return
// (rule D4): the event that it names fails there, and the stream has the version that it
// tells.

// checkWrongVersion checks WRONGVER.
func (w *World) checkWrongVersion(req *Request) *Violation {
	m, ap := w.model, req.Append
	if ap == nil {
		return violated("D4 expected version", "%s is answered %s, but appends nothing", req, req.Reply)
	}
	if v := w.checkNoRetry(req); v != nil {
		return v
	}
	w.checked("D4 expected version")
	records := m.partitions[ap.Partition].records
	told := req.Reply.Text()
	var seen []string
	for _, n := range lengthsIn(records, req.stepRange(m)) {
		for _, text := range m.refusalTexts(req, event.Sequence(n)) {
			if told == text {
				return nil
			}
			seen = append(seen, text)
		}
	}
	return violated("D4 expected version", "%s is answered %s, justified would be %q", req, req.Reply, seen)
}

// checkNoRetry demands that an append which is refused for the state of its partition has no event id that had landed.
func (w *World) checkNoRetry(req *Request) *Violation {
	ap := req.Append
	for i := range ap.Events {
		for _, r := range w.model.byID[ap.Events[i].ID] {
			if ap.Events[i].GivenID && r.Partition == ap.Partition && r.Step <= req.Call {
				return violated("D4 once", "%s is answered %s, but its event id %s landed before, at entry %d",
					req, req.Reply, r.ID, r.Index)
			}
		}
	}
	return nil
}

// refusalTexts are the errors with which an append may be refused when its partition
// has length events; none if it must be accepted.
//
// Usually the first event that fails is named. A later one may be named if those before
// it might still succeed: the replica also counts entries that it has proposed, and
// answers as soon as the entry that decides is committed. Versions only grow, and only
// by appends that were sent before the answer.
func (m *Model) refusalTexts(req *Request, length event.Sequence) (texts []string) {
	ap := req.Append
	own := make(map[string]event.Version) // events of the append itself
	for i := range ap.Events {
		ev := &ap.Events[i]
		next := m.versionAt(event.StreamKey{Key: ap.Key, ID: ev.Stream}, length) + own[ev.Stream]
		own[ev.Stream]++
		if ev.Expected.Holds(next) {
			continue
		}
		texts = append(texts, "WRONGVER "+(&event.VersionError{Stream: event.StreamKey{Key: ap.Key, ID: ev.Stream},
			Next: next, Expected: ev.Expected}).Error())
		if !m.mayYetHold(req, ev, next, length) {
			break
		}
	}
	return texts
}

// mayYetHold says whether an expectation that fails now could hold with the appends
// that are in flight.
func (m *Model) mayYetHold(req *Request, ev *event.NewEvent, next event.Version, length event.Sequence) bool {
	want := event.Version(1)
	switch {
	case ev.Expected.Kind == event.Empty:
		return false
	case ev.Expected.Kind == event.Exact:
		want = ev.Expected.Version + 1
	}
	return next < want && next+m.eventsInFlight(req, ev.Stream, length) >= want
}

// eventsInFlight counts the events that others had asked to append to a stream when the
// request was answered, without those that the partition already had at a length.
func (m *Model) eventsInFlight(req *Request, stream string, length event.Sequence) (n event.Version) {
	for ap := range m.allAppends {
		if ap == req.Append || ap.Key != req.Append.Key || len(ap.Attempts) == 0 || ap.allRefused() ||
			ap.Attempts[0].(*Request).Call > req.Return ||
			ap.Landed != nil && ap.Landed[0].Sequence < length {
			continue
		}
		for i := range ap.Events {
			if ap.Events[i].Stream == stream {
				n++
			}
		}
	}
	return n
}

// versionAt is the next version of a stream when its partition had length events.
func (m *Model) versionAt(name event.StreamKey, length event.Sequence) event.Version {
	s := m.streams[name]
	if s == nil {
		return 0
	}
	n := len(s.records)
	for n > 0 && s.records[n-1].Sequence >= length {
		n--
	}
	return event.Version(n)
}
