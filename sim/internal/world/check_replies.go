package world

import (
	"bytes"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/gateway"
	"sierradb/sim/internal/model"
)

// Each request gets one reply, in order, in the encoding of the connection's protocol.

// SimpleValue returns a simple string.
func SimpleValue(s string) resp3.Value { return resp3.Value{Kind: resp3.KindSimple, Str: []byte(s)} }

// BulkValue returns a bulk string.
func BulkValue(s string) resp3.Value { return resp3.Value{Kind: resp3.KindBulk, Str: []byte(s)} }

// NumberValue returns an integer.
func NumberValue(n uint64) resp3.Value { return resp3.Value{Kind: resp3.KindInt, Int: int64(n)} }

// WantValue compares a reply or a part of it.
func WantValue(req *Request, what string, got *resp3.Value, want resp3.Value) *model.Violation {
	if isSame(*got, want) {
		return nil
	}
	return model.Violated("replies", "%s: %s is %s, expected %s", req, what, Shorten(got.String()), Shorten(want.String()))
}

func isSame(a, b resp3.Value) bool {
	return a.Kind == b.Kind && bytes.Equal(a.Str, b.Str) && a.Int == b.Int && slices.EqualFunc(a.Elems, b.Elems, isSame)
}

// WantField compares one value of a map.
func WantField(req *Request, m *resp3.Value, key string, want resp3.Value) *model.Violation {
	got, ok := m.Get(key)
	if !ok {
		return model.Violated("replies", "%s is answered without %s: %s", req, key, Shorten(m.String()))
	}
	return WantValue(req, key, &got, want)
}

// WantMap demands a map of n pairs, in the form of the protocol.
func WantMap(req *Request, r *resp3.Value, n int) *model.Violation {
	kind := byte(resp3.KindMap)
	if req.Proto == resp3.RESP2 {
		kind = resp3.KindArray
	}
	if r.Kind != kind || len(r.Elems) != 2*n {
		return model.Violated("replies", "%s is answered %s, expected a map of %d pairs in protocol %d",
			req, Shorten(r.String()), n, req.Proto)
	}
	return nil
}

// checkRefused checks the reply to a malformed request (rule D7): it must be an error which
// says that nothing was done.
func (w *World) checkRefused(req *Request) *model.Violation {
	w.Counters.Add("malformed requests", 1)
	w.Checked("D7 malformed")
	code := req.Code()
	if req.calledBack(code) {
		return nil
	}
	switch code {
	case "INVALIDARG", "SYNTAX", "ERR", "NOPROTO", "WRONGPASS", "WRONGPOS":
		return nil
	case "TOOLARGE":
		if len(req.Args) > 2*event.EventsMax {
			return nil
		}
	}
	return model.Violated("D7 malformed", "%s is answered %s, expected an error that says what is wrong",
		req, Shorten(req.Reply.String()))
}

// WantEvent compares an event in a reply with the log.
func WantEvent(req *Request, got *resp3.Value, r *model.Record) *model.Violation {
	fields := 11
	if r.Tags != "" && FieldText(got, "event_name") != model.ErasedName {
		fields++
	}
	if req.Pulled != nil && !req.Pulled.Numbered && req.Form() != PackedAlone {
		fields++ // its position
	}
	if v := WantMap(req, got, fields); v != nil {
		return v
	}
	noteShown(r, req.Conn)
	r, v := req.asShown(FieldText(got, "event_name"), r)
	if v != nil {
		return v
	}
	for _, f := range eventFields(r) {
		if v := WantField(req, got, f.key, f.val); v != nil {
			return v
		}
	}
	if !req.Filter().Takes(r) {
		return model.Violated("replies", "%s gets %s as %s, which its filter does not want", req, r, r.Name)
	}
	return nil
}

type field struct {
	key string
	val resp3.Value
}

// eventFields are the fields of an event in a reply.
func eventFields(r *model.Record) []field {
	fields := []field{
		{"event_id", SimpleValue(r.ID.String())},
		{"partition_key", SimpleValue(r.Key.String())},
		{"partition_id", NumberValue(uint64(r.Partition))},
		{"transaction_id", SimpleValue(r.Transaction.String())},
		{"partition_sequence", NumberValue(uint64(r.Sequence))},
		{"stream_version", NumberValue(uint64(r.Version))},
		{"timestamp", NumberValue(uint64(r.Timestamp))},
		{"stream_id", BulkValue(r.Stream)},
		{"event_name", BulkValue(r.Name)},
		{"metadata", BulkValue(string(r.Metadata))},
		{"payload", BulkValue(string(r.Payload))},
	}
	if r.Tags != "" {
		tags := resp3.Value{Kind: resp3.KindArray}
		for tag := range r.Tags.All() {
			tags.Elems = append(tags.Elems, BulkValue(tag))
		}
		fields = append(fields, field{"tags", tags})
	}
	return fields
}

// IsInt returns an integer of a reply, and false for anything else.
func IsInt(r *resp3.Value) (uint64, bool) {
	return uint64(r.Int), r.Kind == resp3.KindInt && r.Int >= 0
}

// Field64 returns a field of a map as a number. Like the functions below, it is for a reply whose form was checked
// before.
func Field64(r *resp3.Value, key string) uint64 {
	v, _ := r.Get(key)
	return uint64(v.Int)
}

// FieldText returns a field of a map as text.
func FieldText(r *resp3.Value, key string) string {
	v, _ := r.Get(key)
	return v.Text()
}

// FieldBool returns a field of a map as a boolean.
func FieldBool(r *resp3.Value, key string) bool {
	v, _ := r.Get(key)
	yes, _ := v.Bool()
	return yes
}

// FieldList returns the elements of a field of a map.
func FieldList(r *resp3.Value, key string) []resp3.Value {
	v, _ := r.Get(key)
	return v.Elems
}

// StepRange says when a request may have looked at the log: after all steps up to from
// and all entries up to entry, and before step to.
type StepRange struct{ From, To, entry uint64 }

// StepRange returns when a read, or the decision about an append, may have looked at
// the log. A read sees the earlier appends of its connection. An append is decided
// directly after them in the order of the log, which may be long before they are
// visible.
func (req *Request) StepRange(m *model.Model) StepRange {
	iv := StepRange{From: req.Call, To: req.Return + 1}
	if req.Append != nil {
		iv.entry = req.Conn.AckedIndex[m.BucketOf(req.Append.Partition)]
		return iv
	}
	if req.Selection.Kind != event.ListStreams {
		iv.entry = req.entryShownBefore(req.Selection.Partition)
	}
	for b, step := range req.Conn.AckedStep {
		if req.concerns(m, b) {
			iv.From = max(iv.From, step)
		}
	}
	for _, later := range req.Conn.Waiting {
		ap := later.Append
		if ap == nil || later.Bad || ap.Landed == nil || len(ap.Attempts) > 1 || !req.concerns(m, m.BucketOf(ap.Partition)) {
			continue
		}
		iv.To = min(iv.To, ap.Step)
	}
	return iv
}

// LengthsIn returns the lengths that a list of records had in a range of steps: at
// least one, ascending, each at the end of a transaction.
func LengthsIn(records []*model.Record, iv StepRange) []int {
	before := func(step uint64) int {
		n, _ := slices.BinarySearchFunc(records, step, func(r *model.Record, t uint64) int {
			if r.Step < t {
				return -1
			}
			return 1
		})
		return n
	}
	lo, hi := before(iv.From+1), before(iv.To)
	for lo < len(records) && records[lo].Index <= iv.entry {
		lo++
	}
	out := []int{lo}
	for n := lo + 1; n <= hi; n++ {
		if n == len(records) || records[n].Index != records[n-1].Index {
			out = append(out, n)
		}
	}
	return out
}

// MustSee says whether a record was visible when a read was sent, or to an earlier request of its connection.
func (req *Request) MustSee(m *model.Model, r *model.Record) bool {
	shown := req.entryShownBefore(r.Partition)
	return r.Step <= max(req.Call, req.Conn.AckedStep[m.BucketOf(r.Partition)]) || shown > 0 && r.Index <= shown
}

// CheckAbsent checks the answer that no event has an id. records are those that have it.
func (w *World) CheckAbsent(req *Request, records []*model.Record) *model.Violation {
	w.Checked("D1 reads")
	for _, r := range records {
		if !r.Trimmed.Happened() && req.MustSee(w.Model, r) {
			return model.Violated("D1 reads", "%s finds nothing, but the event is in partition %d at sequence %d: %s",
				req, r.Partition, r.Sequence, r.Append)
		}
	}
	return nil
}

// VisibleSince is when a record was first visible on the machine's node. It must have been.
func (m *Machine) VisibleSince(r *model.Record) actor.Instant {
	log := m.Log(m.World.Model.BucketOf(r.Partition))
	if len(m.World.Machines) == 1 || log.Away || r.Index > log.Shown() {
		return r.At
	}
	return log.Seen[r.Index-1]
}

// noteSide notes who serves the sessions of the machine's node for a bucket.
func (m *Machine) noteSide(bucket int, h *gateway.Gateway) {
	log := m.Log(bucket)
	log.Away, log.WasAway = h.Away(), log.WasAway || h.Away()
	if h.Replica() != nil {
		log.ID = h.Replica().ID()
	}
}

// servers returns the machines whose disks may have served a request.
func (w *World) servers(req *Request) []*Machine {
	m := req.Conn.Machine
	for b := range w.Model.Buckets {
		if m.Log(b).WasAway && req.concerns(w.Model, b) {
			return w.Machines
		}
	}
	return []*Machine{m}
}
