package world

import (
	"bytes"
	"cmp"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/sim/internal/model"
)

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

// WantEvent compares an event in a reply with the log.
func WantEvent(req *Request, got *resp3.Value, r *model.Record) *model.Violation {
	fields := 11
	if r.Tags != "" && FieldText(got, "event_name") != model.ErasedName {
		fields++
	}
	if r.Due != 0 && FieldText(got, "event_name") != model.ErasedName {
		fields++
	}
	if req.Pulled != nil && !req.Pulled.Numbered && req.Form() != PackedAlone {
		fields++ // its position
	}
	if _, has := got.Get("commit_time"); has && req.asksForCommitTimes() {
		fields++
	}
	if v := cmp.Or(WantMap(req, got, fields), checkCommitTimeShown(req, got, r)); v != nil {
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
	if r.Due != 0 {
		fields = append(fields, field{"due", NumberValue(uint64(r.Due))})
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
