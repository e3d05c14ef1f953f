package world

import (
	"errors"
	"slices"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/linear"
)

// LinearChecker hands the history of requests to package linear, which knows nothing of the model ("D4 linearizable").
type LinearChecker struct {
	*checker.Run
	w *World
}

// linearBudget bounds the search in one partition, in real time. The result does not go
// into the trace.
const linearBudget = time.Second

// CheckLinear asks package linear for a second opinion on a run that is over. undecided counts the partitions for which
// the time was too short.
func (ck *LinearChecker) CheckLinear() (v *model.Violation, undecided int) {
	if ck.IsOff("D4 linearizable") || ck.w.HasScenario { // package linear must know each append
		return nil, 0
	}
	history := ck.plainHistory()
	parts, err := linear.Split(history)
	if err != nil {
		return model.Violated("D4 linearizable", "%v", err), 0
	}
	for i, p := range parts {
		if history.Lost[i] || ck.w.ReadBackFrom == 0 {
			// Events are gone that were seen, or nobody read everything back: what was
			// not seen may have been there.
			ck.Counters.Add("partitions that porcupine can't judge", 1)
			continue
		}
		err := p.Check(linearBudget)
		if err != nil && !errors.Is(err, linear.ErrUndecided) {
			return model.Violated("D4 linearizable", "%v", err), undecided
		}
		ck.checkedAfterRun("D4 linearizable")
		if err != nil {
			undecided++
		}
	}
	return nil, undecided
}

// checkedAfterRun counts a check that is made after the run.
func (ck *LinearChecker) checkedAfterRun(property string) { ck.Counters.Add("checked "+property, 1) }

// skipsGap says whether a partition is not judged, because events of it are lost, or were hidden from the last read by
// corruption beyond repair.
func (ck *LinearChecker) skipsGap(id event.PartitionID) bool {
	p := ck.Model.Partitions[id]
	return ck.Model.SkipsAfterLossIn(id) || ck.w.BeyondRepair &&
		(p.HadCorruptRange || ck.w.Machines[0].CorruptBuckets[p.Bucket]) && ck.Excuse("damage beyond repair")
}

// plainHistory is what clients asked and were answered, without anything that the world
// or the model knows besides, but for which of several variants landed, and the events that the read-back can't show.
func (ck *LinearChecker) plainHistory() *linear.History {
	h := &linear.History{Partitions: ck.Knobs.Partitions, Deleted: make(map[string]bool)}
	for id := range ck.Model.Partitions {
		h.Lost = append(h.Lost, ck.skipsGap(event.PartitionID(id)))
	}
	plain := make(map[*model.Append]*linear.Append)
	for ap := range ck.Model.AllAppends {
		a := &linear.Append{Stringer: ap, Number: ap.N, Key: ap.Key, Partition: ap.Partition, Events: ap.Events}
		plain[ap] = a
		for _, req := range requestsOf(ap.Attempts) {
			a.Attempts = append(a.Attempts, plainRequest(req))
		}
		if len(ap.Attempts) > 0 {
			h.Appends = append(h.Appends, a)
		}
	}
	for _, ap := range ck.Model.Appends {
		h.Landed = append(h.Landed, plain[ap.WhichLanded()])
	}
	for _, req := range ck.w.History {
		if req.Bad || req.Outcome != model.Done || req.Selection.Kind == 0 || req.Selection.Kind == event.ListStreams ||
			req.Pulled != nil {
			continue
		}
		if read := plainRequest(req); ck.Model.MeetsDeleted(&req.Selection) {
			h.Others = append(h.Others, slices.DeleteFunc(read.Events, func(e linear.Event) bool {
				return e.Name == model.ErasedName
			})...)
		} else {
			h.Reads = append(h.Reads, read)
		}
	}
	for _, p := range ck.Model.Partitions {
		for _, r := range p.Records {
			h.Deleted[r.Name] = r.IsDeleted()
			if r.IsDeleted() || r.Step >= ck.w.ReadBackFrom {
				h.Others = append(h.Others, linear.Event{Name: r.Name, ID: r.ID.String(), Partition: uint64(r.Partition),
					Sequence: uint64(r.Sequence), Version: uint64(r.Version)})
			}
		}
	}
	return h
}

// plainRequest takes from a request what its client knows. The form of its reply was
// checked when it came.
func plainRequest(req *Request) *linear.Request {
	reply := &req.Reply
	out := &linear.Request{Stringer: req, Client: req.Client, Call: req.Call, Return: req.Return, Selection: req.Selection}
	if c := req.Unless; c != nil {
		out.Unless = &linear.Condition{From: c.From, Matches: func(ev *event.NewEvent) bool {
			return c.Filter.Takes(&model.Record{Event: event.Event{Stream: ev.Stream, Name: ev.Name, Tags: ev.Tags}})
		}}
	}
	switch {
	case reply.IsError():
		out.Error = reply.Text()
	case req.Append != nil && req.Workload.Name == "EAPPEND":
		e := plainEvent(reply)
		e.Name = req.Append.Events[0].Name
		out.Events, out.Count = []linear.Event{e}, 1
	case req.Append != nil:
		first := Field64(reply, "first_partition_sequence")
		out.Count = Field64(reply, "last_partition_sequence") - first + 1
		for i, r := range FieldList(reply, "events") {
			e := plainEvent(&r)
			e.Sequence = first + uint64(i)
			if i < len(req.Append.Events) {
				e.Name = req.Append.Events[i].Name
			}
			out.Events = append(out.Events, e)
		}
	case reply.IsNull():
	case req.Selection.Kind == event.GetEvent:
		out.Events = []linear.Event{plainEvent(reply)}
	case req.Selection.Kind == event.LastVersion || req.Selection.Kind == event.LastSequence:
		out.Count = uint64(reply.Int) + 1
	default:
		more, _ := reply.Get("has_more")
		out.More, _ = more.Bool()
		out.More = out.More && !req.EndsAtCorruptRange
		for _, r := range FieldList(reply, "events") {
			out.Events = append(out.Events, plainEvent(&r))
		}
	}
	switch req.Outcome {
	case model.Done:
		out.Outcome = linear.Done
	case model.NotDone:
		out.Outcome = linear.Refused
	}
	return out
}

func plainEvent(r *resp3.Value) linear.Event {
	return linear.Event{Name: FieldText(r, "event_name"), ID: FieldText(r, "event_id"),
		Partition: Field64(r, "partition_id"),
		Sequence:  Field64(r, "partition_sequence"), Version: Field64(r, "stream_version")}
}
