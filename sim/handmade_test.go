package sim

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/sim/plan"
)

// handmade is a world with a hand-made history: one bucket, one partition, no node.
type handmade struct {
	t  *testing.T
	w  *World
	cn *conn

	index uint64 // of the last entry
	next  event.Sequence
	vers  map[string]event.Version
	wall  int64 // the timestamp that the node chooses
}

// testTraffic is what clients send in the tests of this package.
var testTraffic func() *Traffic

func init() { testTraffic = allTraffic } //HOOK

func testPlan(seed uint64) *plan.Plan { return plan.New(seed, testTraffic().shares(), 1) }

func newHandmade(t *testing.T) *handmade { return handmadeWith(t, testTraffic()) }

// handmadeWith makes a world in which no node runs, and nothing has happened yet.
func handmadeWith(t *testing.T, traffic *Traffic) *handmade {
	t.Helper()
	p := plan.New(1, traffic.shares(), 1)
	p.Faults = nil
	p.Knobs.Buckets, p.Knobs.Partitions, p.Knobs.SegmentSize = 1, 1, 4096
	p.Knobs.QueueBytes, p.Knobs.Ordered, p.Knobs.Tags = 64<<20, false, 0
	w := newWorld(p, traffic, hooks{})
	w.model.beginLife(0)
	m := &handmade{t: t, w: w, vers: map[string]event.Version{}, wall: wallStart}
	m.cn = m.conn()
	return m
}

func (m *handmade) conn() *conn {
	return &conn{
		w: m.w, client: m.w.clients[0], machine: m.w.machines[0], proto: resp3.RESP3, protoNow: resp3.RESP3,
		ackedStep: make([]uint64, 1), ackedIndex: make([]uint64, 1),
	}
}

// wants registers an append of events "stream" or "stream:expected".
func (m *handmade) wants(streams ...string) *Append {
	ap := &Append{Key: uuid.Max, Multi: len(streams) > 1}
	for _, s := range streams {
		stream, expected, _ := strings.Cut(s, ":")
		ev := event.NewEvent{Stream: stream, ID: uuid.New(), GivenID: true, Payload: []byte("p")}
		switch expected {
		case "empty":
			ev.Expected = event.Expected{Kind: event.Empty}
		case "0", "1", "2":
			ev.Expected = event.At(event.Version(expected[0] - '0'))
		}
		ap.Events = append(ap.Events, ev)
	}
	m.w.model.register(ap)
	for i := range ap.Events {
		ap.Events[i].Name = plan.EventName(ap.N, i)
	}
	return ap
}

// entryOf makes the fact that an append is the next entry.
func (m *handmade) entryOf(ap *Append) *event.Applied {
	m.index++
	t := event.Transaction{Key: ap.Key, Partition: ap.Partition, Events: ap.Events}
	t.ID = ap.Events[0].ID
	if len(ap.Events) > 1 {
		t.ID = uuid.New()
	}
	var placed []event.Assigned
	for i := range ap.Events {
		ev := &ap.Events[i]
		placed = append(placed, event.Assigned{ID: ev.ID, Version: m.vers[ev.Stream], Timestamp: m.wall})
		m.vers[ev.Stream]++
	}
	data := segment.AppendBody(nil, &t, m.next, placed, m.index, m.index-1)
	m.next += event.Sequence(len(ap.Events))
	return &event.Applied{Index: m.index, Term: 1, Kind: uint8(segment.Transaction), Data: data}
}

func (m *handmade) setStep(step uint64) { m.w.model.step = step }

// land makes an append the next entry, at a step, and demands that the model accepts
// it.
func (m *handmade) land(step uint64, ap *Append) *Append {
	m.t.Helper()
	m.setStep(step)
	if v := m.w.model.Apply(0, m.entryOf(ap)); v != nil {
		m.t.Fatalf("a good entry is refused: %v", v)
	}
	return ap
}

// request makes a request on the connection that was called and answered at steps.
func (m *handmade) request(call, ret uint64, name string) *Request {
	return &Request{Workload: m.w.workloadOf(name), Conn: m.cn, Call: call, Return: ret, Proto: resp3.RESP3, Args: argv(name)}
}

// attempt makes a request of an append.
func (m *handmade) attempt(call, ret uint64, ap *Append) *Request {
	name := "EAPPEND"
	if ap.Multi {
		name = "EMAPPEND"
	}
	req := m.request(call, ret, name)
	req.Append = ap
	ap.Attempts = append(ap.Attempts, req)
	return req
}

// scan makes a scan of a stream, or of the partition when it is "".
func (m *handmade) scan(call, ret uint64, stream string) *Request {
	req := m.request(call, ret, "EPSCAN")
	req.Selection = event.Selection{Kind: event.ScanPartition, To: event.NoVersion, Limit: 100}
	if stream != "" {
		req.Workload = m.w.workloadOf("ESCAN")
		req.Selection.Kind, req.Selection.Stream = event.ScanStream, event.StreamKey{Key: uuid.Max, ID: stream}
	}
	return req
}

// replies are values as a node would send them.
func failure(text string) resp3.Value { return resp3.Value{Kind: resp3.KindError, Str: []byte(text)} }

func mapOf(pairs ...any) resp3.Value {
	v := resp3.Value{Kind: resp3.KindMap}
	for i := 0; i < len(pairs); i += 2 {
		v.Elems = append(v.Elems, simple(pairs[i].(string)), pairs[i+1].(resp3.Value))
	}
	return v
}

func eventMap(r *Record) resp3.Value {
	v := resp3.Value{Kind: resp3.KindMap}
	for _, f := range eventFields(r) {
		v.Elems = append(v.Elems, simple(f.key), f.val)
	}
	return v
}

func page(more bool, records ...*Record) resp3.Value {
	b := resp3.Value{Kind: resp3.KindBool}
	if more {
		b.Int = 1
	}
	list := resp3.Value{Kind: resp3.KindArray, Elems: []resp3.Value{}}
	for _, r := range records {
		list.Elems = append(list.Elems, eventMap(r))
	}
	return mapOf("has_more", b, "events", list)
}

// ack is the right answer to an append that landed.
func ack(ap *Append) resp3.Value {
	r := ap.Landed[0]
	return mapOf("event_id", simple(r.ID.String()), "partition_key", simple(r.Key.String()), "partition_id", number(0),
		"partition_sequence", number(uint64(r.Sequence)), "stream_version", number(uint64(r.Version)), "timestamp",
		number(uint64(r.Timestamp)))
}

// wantBroken demands that v breaks the property; "" demands that it breaks none.
func wantBroken(t *testing.T, v *Violation, property string) {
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

// answer checks a reply.
func (m *handmade) answer(req *Request, reply resp3.Value) *Violation {
	req.Reply = reply
	return m.w.checkReply(req)
}

// ackAll is the right answer to a transaction that landed.
func ackAll(ap *Append) resp3.Value {
	first, last := ap.Landed[0], ap.Landed[len(ap.Landed)-1]
	list := resp3.Value{Kind: resp3.KindArray}
	for _, r := range ap.Landed {
		list.Elems = append(list.Elems, mapOf("event_id", simple(r.ID.String()), "stream_id", bulk(r.Stream),
			"stream_version", number(uint64(r.Version)), "timestamp", number(uint64(r.Timestamp))))
	}
	return mapOf("partition_key", simple(first.Key.String()), "partition_id", number(0), "first_partition_sequence",
		number(uint64(first.Sequence)),
		"last_partition_sequence", number(uint64(last.Sequence)), "events", list)
}
