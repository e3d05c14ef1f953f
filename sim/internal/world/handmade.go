package world

import (
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// The tests of a check write a history by hand, and demand that the check accepts or refuses it. This file has what
// such tests share across the packages of the simulator. No run uses it.

// tester is the part of a testing.T that these helpers use.
type tester interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Handmade is a world in which the test plays the node. It has one bucket and one partition. A test registers appends
// with [Handmade.Wants], puts them into the log with [Handmade.Land], makes requests with [Handmade.Attempt],
// [Handmade.Scan] or [Handmade.Request], and has a reply judged by [Handmade.Answer]. [WantBroken] asserts the verdict.
// Times are steps of the scheduler, which the test chooses.
type Handmade struct {
	t     tester
	World *World
	Conn  *Conn

	ids   int64                    // made so far
	Index uint64                   // of the last entry
	Next  event.Sequence           // the next sequence of the partition
	Vers  map[string]event.Version // the next version of each stream
	Wall  int64                    // the timestamp that the node chooses
}

// NewHandmade makes a world in which no node runs, and nothing has happened yet.
func NewHandmade(t tester, traffic *Traffic) *Handmade {
	t.Helper()
	p := plan.New(1, traffic.Shares(), 1)
	p.Faults = nil
	p.Knobs.Buckets = 1
	p.Knobs.Partitions = 1
	p.Knobs.SegmentSize = 4096
	p.Knobs.QueueBytes = 64 << 20
	p.Knobs.Tags = 0
	w := New(p, traffic, Options{})
	w.Model.Formats = nil // the test decides when commit times begin
	w.Model.BeginLife(0)
	h := &Handmade{t: t, World: w, Vers: map[string]event.Version{}, Wall: WallStart}
	h.Conn = h.newConn()
	return h
}

func (h *Handmade) newConn() *Conn {
	cn := &Conn{
		w: h.World, client: h.World.Clients[0], Machine: h.World.Machines[0], Proto: resp3.RESP3, protoNow: resp3.RESP3,
		AckedIndex: make([]uint64, 1),
	}
	cn.checker = sessionChecker{Run: h.World.Run, cn: cn}
	return cn
}

// newID returns an id that the history has not had yet.
func (h *Handmade) newID() uuid.UUID {
	h.ids++
	return uuid.NewSHA1(uuid.Max, strconv.AppendInt(nil, h.ids, 10))
}

// Wants registers an append that a client is about to send, with one event for each argument. An argument is "stream"
// or "stream:expected", where expected is empty, 0, 1 or 2.
func (h *Handmade) Wants(streams ...string) *model.Append {
	ap := &model.Append{Key: uuid.Max, Multi: len(streams) > 1}
	for _, s := range streams {
		stream, expected, _ := strings.Cut(s, ":")
		ev := event.NewEvent{Stream: stream, ID: h.newID(), GivenID: true, Payload: []byte("p")}
		switch expected {
		case "empty":
			ev.Expected = event.Expected{Kind: event.Empty}
		case "0", "1", "2":
			ev.Expected = event.At(event.Version(expected[0] - '0'))
		}
		ap.Events = append(ap.Events, ev)
	}
	h.World.Model.Register(ap)
	for i := range ap.Events {
		ap.Events[i].Name = plan.EventName(ap.N, i)
	}
	return ap
}

// EntryOf returns the fact that a node would report if it applied the append as the next entry.
func (h *Handmade) EntryOf(ap *model.Append) *fact.Applied {
	h.Index++
	t := event.Transaction{Key: ap.Key, Partition: ap.Partition, Events: ap.Events}
	t.ID = ap.Events[0].ID
	if len(ap.Events) > 1 {
		t.ID = h.newID()
	}
	var placed []event.Assigned
	for i := range ap.Events {
		ev := &ap.Events[i]
		placed = append(placed, event.Assigned{ID: ev.ID, Version: h.Vers[ev.Stream], Timestamp: h.Wall})
		h.Vers[ev.Stream]++
	}
	data := segment.CommitTime{Tick: int64(h.Index)}.AppendBody(nil, &t, h.Next, placed, h.Index, h.Index-1)
	h.Next += event.Sequence(len(ap.Events))
	return &fact.Applied{Index: h.Index, Term: 1, Kind: uint8(segment.Transaction), Data: data}
}

func (h *Handmade) setStep(step uint64) { h.World.Model.Step = step }

// Land makes an append the next entry of the log at a step, and fails the test if the model refuses the entry.
func (h *Handmade) Land(step uint64, ap *model.Append) *model.Append {
	h.t.Helper()
	h.setStep(step)
	if v := h.World.Model.Apply(0, h.EntryOf(ap)); v != nil {
		h.t.Fatalf("a good entry is refused: %v", v)
	}
	return ap
}

// Request makes a request for the named command, sent at the step call and answered at the step ret.
func (h *Handmade) Request(call, ret uint64, name string) *Request {
	return &Request{
		Workload: h.World.WorkloadOf(name), Conn: h.Conn, Call: call, Return: ret, Proto: resp3.RESP3, Args: Argv(name),
	}
}

// Reconnect lets the next requests come on a new connection.
func (h *Handmade) Reconnect() { h.Conn = h.newConn() }

// Attempt makes a request that sends an append. An append that is retried has several attempts.
func (h *Handmade) Attempt(call, ret uint64, ap *model.Append) *Request {
	name := "EAPPEND"
	if ap.Multi {
		name = "EMAPPEND"
	}
	req := h.Request(call, ret, name)
	req.Append = ap
	ap.Attempts = append(ap.Attempts, req)
	return req
}

// Scan makes a scan of a stream, or of the partition if stream is "".
func (h *Handmade) Scan(call, ret uint64, stream string) *Request {
	req := h.Request(call, ret, "EPSCAN")
	req.Selection = event.Selection{Kind: event.ScanPartition, To: event.NoVersion, Limit: 100}
	if stream != "" {
		req.Workload = h.World.WorkloadOf("ESCAN")
		req.Selection.Kind, req.Selection.Stream = event.ScanStream, event.StreamKey{Key: uuid.Max, ID: stream}
	}
	return req
}

// ErrorReply is an error as a node sends it.
func ErrorReply(text string) resp3.Value {
	return resp3.Value{Kind: resp3.KindError, Str: []byte(text)}
}

// MapReply makes a map of alternating keys and values.
func MapReply(pairs ...any) resp3.Value {
	v := resp3.Value{Kind: resp3.KindMap}
	for i := 0; i < len(pairs); i += 2 {
		v.Elems = append(v.Elems, SimpleValue(pairs[i].(string)), pairs[i+1].(resp3.Value))
	}
	return v
}

// EventReply is an event as a node sends it.
func EventReply(r *model.Record) resp3.Value {
	v := resp3.Value{Kind: resp3.KindMap}
	for _, f := range eventFields(r) {
		v.Elems = append(v.Elems, SimpleValue(f.key), f.val)
	}
	return v
}

// PageReply is the reply to a scan that finds these events.
func PageReply(more bool, records ...*model.Record) resp3.Value {
	b := resp3.Value{Kind: resp3.KindBool}
	if more {
		b.Int = 1
	}
	list := resp3.Value{Kind: resp3.KindArray, Elems: []resp3.Value{}}
	for _, r := range records {
		list.Elems = append(list.Elems, EventReply(r))
	}
	return MapReply("has_more", b, "events", list)
}

// AppendReply is the right answer to an append that landed.
func AppendReply(ap *model.Append) resp3.Value {
	r := ap.Landed[0]
	return MapReply("event_id", SimpleValue(r.ID.String()), "partition_key", SimpleValue(r.Key.String()),
		"partition_id", NumberValue(0), "partition_sequence", NumberValue(uint64(r.Sequence)),
		"stream_version", NumberValue(uint64(r.Version)), "timestamp", NumberValue(uint64(r.Timestamp)))
}

// WantBroken fails the test unless v breaks a property whose name begins with property. With "", v must be nil.
func WantBroken(t tester, v *model.Violation, property string) {
	t.Helper()
	switch {
	case property == "" && v != nil:
		t.Errorf("a good history is refused: %v", v)
	case property != "" && v == nil:
		t.Errorf("a history that breaks %q passes", property)
	case v != nil && !strings.HasPrefix(v.Property, property):
		t.Errorf("broken is %q (%s), expected %q", v.Property, v.Text, property)
	}
}

// Answer gives a request its reply, and returns the verdict of the checks that a run makes of that reply.
func (h *Handmade) Answer(req *Request, reply resp3.Value) *model.Violation {
	req.Reply = reply
	return h.World.Checkers.Replies.check(req)
}

// Record makes a deletion record the next entry of the log at a step, and returns the verdict of the model.
func (h *Handmade) Record(step uint64, r deletion.Record) *model.Violation {
	h.setStep(step)
	h.Index++
	own, t := len(h.World.Model.Buckets[0].Own), r.Transaction(1)
	t.ID = h.newID()
	data := segment.CommitTime{Stored: h.Wall, Tick: int64(h.Index)}.AppendBody(nil, &t, event.Sequence(own),
		[]event.Assigned{{ID: t.ID, Version: event.Version(own)}}, h.Index, h.Index-1)
	return h.World.Model.Apply(0, &fact.Applied{Index: h.Index, Term: 1, Kind: uint8(segment.Transaction), Data: data})
}

// StreamA is the stream "a" of a hand-made history.
var StreamA = event.StreamKey{Key: uuid.Max, ID: "a"}

// TrimA returns the deletion record that lets [StreamA] begin at a version.
func TrimA(first event.Version) deletion.Record {
	return deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{{Stream: StreamA, Version: first}}}
}
