package world

import (
	"encoding/binary"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/internal/base/varint"
	"sierradb/sim/internal/model"
)

// About half of the transactions whose events all have ids are sent packed, and the form alternates between retries.
// Requests and replies are translated at the connection, so scripts and checkers know only the plain form.

// wireArgs returns the words of a request as they are sent.
func (cn *Conn) wireArgs(req *Request) [][]byte {
	ap := req.Append
	if req.Bad || ap == nil || !ap.Multi || (ap.N+len(ap.Attempts))%2 == 0 {
		return req.Args
	}
	first := 2
	for first+1 < len(req.Args) &&
		(string(req.Args[first]) != ap.Events[0].Stream || string(req.Args[first+1]) != ap.Events[0].Name) {
		first++
	}
	var rows []byte
	var sent []packedEvent
	for pair := range slices.Chunk(req.Args[first:], 2) {
		if len(pair) < 2 {
			return req.Args
		}
		at := slices.Index(packedOptions, strings.ToUpper(string(pair[0])))
		if at < 0 || len(sent) == 0 {
			sent = append(sent, packedEvent{stream: pair[0], name: pair[1]})
		} else if last := &sent[len(sent)-1]; packedOptions[at] == "TAG" {
			last.tags = append(last.tags, pair[1])
		} else {
			last.options[at] = pair[1]
		}
	}
	for i := range sent {
		if sent[i].options[0] == nil {
			return req.Args
		}
		rows = sent[i].appendTo(rows)
	}
	if limit := cn.w.Knobs.BulkMax; len(sent) != len(ap.Events) || limit > 0 && len(rows) > limit {
		return req.Args
	}
	req.packed = sent
	cn.w.Counters.Add("packed appends", 1)
	return slices.Concat(req.Args[:first-1], [][]byte{[]byte("PACKED"), req.Args[first-1], rows})
}

var packedOptions = []string{"EVENT_ID", "EXPECTED_VERSION", "TIMESTAMP", "PAYLOAD", "METADATA", "TAG"}

type packedEvent struct {
	stream, name []byte
	options      [5][]byte // as in packedOptions
	tags         [][]byte
}

func (e *packedEvent) appendTo(b []byte) []byte {
	id := IDIn(string(e.options[0]))
	b = append(varint.AppendBytes(varint.AppendBytes(b, e.stream), e.name), id[:]...)
	for _, value := range e.options[1:] {
		b = varint.AppendBytes(b, value)
	}
	b = varint.Append(b, uint64(len(e.tags)))
	for _, tag := range e.tags {
		b = varint.AppendBytes(b, tag)
	}
	return b
}

// unpackResults replaces the reply to a packed append by the reply that it stands for.
func (f *frame) unpackResults() *model.Violation {
	sent := f.replyTo.packed
	at := 1 + slices.IndexFunc(f.value.Elems, func(v resp3.Value) bool { return v.Text() == "events" })
	if at == 0 || at == len(f.value.Elems) || len(f.value.Elems[at].Str) != 16*len(sent) {
		return model.Violated("replies", "%s is sent packed, and answered %s", f.replyTo, Shorten(f.value.String()))
	}
	events := resp3.Value{Kind: resp3.KindArray}
	for i, e := range sent {
		row := f.value.Elems[at].Str[16*i:]
		events.Elems = append(events.Elems, resp3.Value{Kind: f.value.Kind, Elems: []resp3.Value{
			SimpleValue("event_id"), SimpleValue(IDIn(string(e.options[0])).String()),
			SimpleValue("stream_id"), BulkValue(string(e.stream)),
			SimpleValue("stream_version"), NumberValue(binary.LittleEndian.Uint64(row)),
			SimpleValue("timestamp"), NumberValue(binary.LittleEndian.Uint64(row[8:])),
		}})
	}
	f.value.Elems[at] = events
	return nil
}
