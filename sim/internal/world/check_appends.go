package world

import (
	"bytes"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// appendChecker compares the refusals of appends with the model. Its properties are "D4 once", "D4 difference" and
// "D4 expected version".
type appendChecker struct {
	*checker.Run
}

// tooLarge says whether an append may be refused for its size: the largest frame that the append may get does not fit
// into a new segment, together with the header and the table of that segment.
func (ck *appendChecker) tooLarge(ap *model.Append) bool {
	t := event.Transaction{ID: uuid.Max, Key: ap.Key, Events: ap.Events}
	return segment.FrameSize(segment.BodyMax(&t))+segment.HeaderSize+
		segment.TableSize(ck.Knobs.Partitions) > ck.Knobs.SegmentSize
}

// An append is refused for a taken event id only when the partition has an event with
// this id and other content (rules D4, S13).

// checkConflict checks IDCONFLICT.
func (ck *appendChecker) checkConflict(req *Request) *model.Violation {
	m, ap := ck.Model, req.Append
	if ap == nil {
		return model.Violated("D4 once", "%s is answered %s, but appends nothing", req, req.Reply)
	}
	ck.Checked("D4 once")
	for i := range ap.Events {
		id := ap.Events[i].ID
		if !ap.Events[i].GivenID || !strings.Contains(req.Reply.Text(), id.String()) {
			continue
		}
		for _, r := range m.ByID[id] {
			if r.Partition == ap.Partition && r.Append != ap {
				return ck.checkDifference(req, &ap.Events[i], r)
			}
		}
	}
	return model.Violated("D4 once", "%s is answered %s, but no such event id of it is in partition %d with other content",
		req, req.Reply, ap.Partition)
}

// checkDifference checks how an IDCONFLICT says that its append differs from the record that has the id of an event.
func (ck *appendChecker) checkDifference(req *Request, ev *event.NewEvent, r *model.Record) *model.Violation {
	ap := req.Append
	stored := ck.Model.Buckets[ck.Model.BucketOf(r.Partition)].Entries[r.Index-1].Records
	isSame := func(want event.NewEvent, have *model.Record) bool {
		return want.GivenID && want.ID == have.ID && want.Stream == have.Stream
	}
	hasSameContent := func(want event.NewEvent, have *model.Record) bool {
		return want.Name == have.Name && bytes.Equal(want.Payload, have.Payload) && want.Tags.Equal(have.Tags) &&
			(!want.GivenTime || want.Timestamp == have.Timestamp)
	}
	allowed := []string{"content"}
	switch {
	case ev.Stream != r.Stream || ap.Key != r.Key:
		allowed = []string{"stream"}
	case !slices.EqualFunc(ap.Events, stored, isSame):
	case slices.EqualFunc(ap.Events, stored, hasSameContent):
		allowed = []string{"metadata"}
	case slices.ContainsFunc(stored, (*model.Record).IsDeleted): // its content can't be compared
		allowed = append(allowed, "metadata")
	}
	ck.Checked("D4 difference")
	if _, said, _ := strings.Cut(req.Reply.Text(), "; it differs in: "); !slices.Contains(allowed, said) {
		return model.Violated("D4 difference", "%s is answered %s, expected %v: %s", req, req.Reply, allowed, r.Append)
	}
	return nil
}

// A refusal for a wrong version is right if it fits some state between call and return
// (rule D4): the event that it names fails there, and the stream has the version that it
// tells.

// checkWrongVersion checks WRONGVER.
func (ck *appendChecker) checkWrongVersion(req *Request) *model.Violation {
	m, ap := ck.Model, req.Append
	if ap == nil {
		return model.Violated("D4 expected version", "%s is answered %s, but appends nothing", req, req.Reply)
	}
	if v := ck.checkNoRetry(req); v != nil {
		return v
	}
	ck.Checked("D4 expected version")
	records := m.Partitions[ap.Partition].Records
	told := req.Reply.Text()
	var seen []string
	for _, n := range LengthsIn(records, req.StepRange(m)) {
		for _, text := range refusalTexts(m, req, event.Sequence(n)) {
			if told == text {
				return nil
			}
			seen = append(seen, text)
		}
	}
	return model.Violated("D4 expected version", "%s is answered %s, justified would be %q", req, req.Reply, seen)
}

// checkNoRetry demands that an append which is refused for the state of its partition has no event id that had landed.
func (ck *appendChecker) checkNoRetry(req *Request) *model.Violation {
	ap := req.Append
	for i := range ap.Events {
		for _, r := range ck.Model.ByID[ap.Events[i].ID] {
			if ap.Events[i].GivenID && r.Partition == ap.Partition && r.Step <= req.Call {
				return model.Violated("D4 once", "%s is answered %s, but its event id %s landed before, at entry %d",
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
func refusalTexts(m *model.Model, req *Request, length event.Sequence) (texts []string) {
	ap := req.Append
	own := make(map[string]event.Version) // events of the append itself
	for i := range ap.Events {
		ev := &ap.Events[i]
		next := m.VersionAt(event.StreamKey{Key: ap.Key, ID: ev.Stream}, length) + own[ev.Stream]
		own[ev.Stream]++
		if ev.Expected.Holds(next) {
			continue
		}
		texts = append(texts, "WRONGVER "+(&event.VersionError{Stream: event.StreamKey{Key: ap.Key, ID: ev.Stream},
			Next: next, Expected: ev.Expected}).Error())
		if !mayYetHold(m, req, ev, next, length) {
			break
		}
	}
	return texts
}

// mayYetHold says whether an expectation that fails now could hold with the appends
// that are in flight.
func mayYetHold(m *model.Model, req *Request, ev *event.NewEvent, next event.Version, length event.Sequence) bool {
	want := event.Version(1)
	switch {
	case ev.Expected.Kind == event.Empty:
		return false
	case ev.Expected.Kind == event.Exact:
		want = ev.Expected.Version + 1
	}
	return next < want && next+eventsInFlight(m, req, ev.Stream, length) >= want
}

// eventsInFlight counts the events that others had asked to append to a stream when the
// request was answered, without those that the partition already had at a length.
func eventsInFlight(m *model.Model, req *Request, stream string, length event.Sequence) (n event.Version) {
	for ap := range m.AllAppends {
		if ap == req.Append || ap.Key != req.Append.Key || ap.AllRefused() {
			continue
		}
		wasSent := len(ap.Attempts) > 0 && ap.Attempts[0].(*Request).Call <= req.Return
		wasStored := ap.Landed != nil && ap.Landed[0].Sequence < length
		if !wasSent || wasStored {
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
