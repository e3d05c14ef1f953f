package main

import (
	"fmt"
	"math"
	"strconv"

	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/linear"
)

// attempt returns an attempt at an append.
func attempt(a *linear.Append) *operation {
	var args []string
	if len(a.Events) == 1 {
		args = []string{"EAPPEND", a.Events[0].Stream, a.Events[0].Name, "PARTITION_KEY", a.Key.String()}
	} else {
		args = []string{"EMAPPEND", a.Key.String()}
	}
	for i := range a.Events {
		ev := &a.Events[i]
		if len(a.Events) > 1 {
			args = append(args, ev.Stream, ev.Name)
		}
		if ev.GivenID {
			args = append(args, "EVENT_ID", ev.ID.String())
		}
		if ev.Expected.Kind != event.Any {
			args = append(args, "EXPECTED_VERSION", ev.Expected.String())
		}
		args = append(args, "PAYLOAD", string(ev.Payload))
	}
	return &operation{args: args, append: a}
}

// lastVersion asks for the length of a stream.
func lastVersion(s event.StreamKey, partitions int) *operation {
	op := &operation{args: []string{"ESVER", s.ID, "PARTITION_KEY", s.Key.String()}}
	op.Selection = event.Selection{Kind: event.LastVersion, Partition: route.PartitionOf(s.Key, partitions), Stream: s}
	return op
}

// lastSequence asks for the length of a partition.
func lastSequence(p event.PartitionID) *operation {
	op := &operation{args: []string{"EPSEQ", strconv.Itoa(int(p))}}
	op.Selection = event.Selection{Kind: event.LastSequence, Partition: p}
	return op
}

// scanStream reads a page of a stream.
func scanStream(s event.StreamKey, from uint64, count, partitions int) *operation {
	op := &operation{
		args: []string{
			"ESCAN", s.ID, strconv.FormatUint(from, 10), "+", "PARTITION_KEY", s.Key.String(), "COUNT", strconv.Itoa(count),
		},
	}
	op.Selection = event.Selection{
		Kind: event.ScanStream, Partition: route.PartitionOf(s.Key, partitions), Stream: s, From: from,
		To: math.MaxUint64, Limit: count,
	}
	return op
}

// scanPartition reads a page of a partition.
func scanPartition(p event.PartitionID, from uint64, count int) *operation {
	op := &operation{
		args: []string{"EPSCAN", strconv.Itoa(int(p)), strconv.FormatUint(from, 10), "+", "COUNT", strconv.Itoa(count)},
	}
	op.Selection = event.Selection{Kind: event.ScanPartition, Partition: p, From: from, To: math.MaxUint64, Limit: count}
	return op
}

// get reads an event by its id.
func get(id uuid.UUID) *operation {
	op := &operation{args: []string{"EGET", id.String()}}
	op.Selection = event.Selection{Kind: event.GetEvent, ID: id}
	return op
}

// refuses says whether an error means that nothing was done and nothing will be.
func refuses(code string) bool {
	for _, c := range commands.Codes {
		if string(c.Code) == code {
			return c.Outcome == commands.NotDone
		}
	}
	return false
}

// take reads the answer to an operation. The error says what is wrong with its form.
func (op *operation) take(reply resp3.Value) error {
	f := fields{v: reply}
	switch kind := op.Selection.Kind; {
	case reply.IsError():
		op.Error = reply.Text()
		op.answer = op.Error
		op.outcome = "unknown"
		if refuses(op.code()) {
			op.Outcome, op.outcome = linear.Refused, "refused"
		}
		return nil
	case op.args[0] == "EAPPEND":
		e := f.event()
		e.Name = op.append.Events[0].Name
		op.Events, op.Count = []linear.Event{e}, 1
		op.answer = fmt.Sprintf("sequence %d, version %d", e.Sequence, e.Version)
	case op.append != nil:
		first := f.number("first_partition_sequence")
		op.Count = f.number("last_partition_sequence") - first + 1
		for i, v := range f.list("events") {
			part := fields{v: v}
			e := linear.Event{ID: part.text("event_id"), Version: part.number("stream_version"), Sequence: first + uint64(i)}
			if i < len(op.append.Events) {
				e.Name = op.append.Events[i].Name
			}
			op.Events = append(op.Events, e)
			f.keep(part.err)
		}
		op.answer = fmt.Sprintf("sequences %d to %d", first, first+op.Count-1)
	case reply.IsNull():
		op.answer = "null"
	case kind == event.GetEvent:
		op.Events = []linear.Event{f.stored()}
		op.answer = fmt.Sprintf("%+v", op.Events[0])
	case kind == event.LastVersion || kind == event.LastSequence:
		op.Count = uint64(reply.Int) + 1
		op.answer = strconv.FormatInt(reply.Int, 10)
	default:
		more := f.get("has_more")
		op.More, _ = more.Bool()
		for _, v := range f.list("events") {
			part := fields{v: v}
			op.Events = append(op.Events, part.stored())
			f.keep(part.err)
		}
		op.answer = fmt.Sprintf("%d events, more: %v", len(op.Events), op.More)
	}
	if f.err != nil {
		return fmt.Errorf("%s\n    is answered with %s: %w", op, reply, f.err)
	}
	op.Outcome, op.outcome = linear.Done, "done"
	return nil
}

// code is the first word of the error that answered an operation.
func (op *operation) code() string { return firstWord(op.Error) }

// fields reads a map and keeps the first error.
type fields struct {
	v   resp3.Value
	err error
}

func (f *fields) keep(err error) {
	if f.err == nil {
		f.err = err
	}
}

func (f *fields) get(name string) resp3.Value {
	v, ok := f.v.Get(name)
	if !ok {
		f.keep(fmt.Errorf("it has no %s", name))
	}
	return v
}

func (f *fields) number(name string) uint64 {
	v := f.get(name)
	if v.Kind != resp3.KindInt || v.Int < 0 {
		f.keep(fmt.Errorf("%s is %s, expected a number", name, v))
	}
	return uint64(v.Int)
}

func (f *fields) text(name string) string { v := f.get(name); return v.Text() }

func (f *fields) list(name string) []resp3.Value { return f.get(name).Elems }

// event reads what appends and reads tell of an event.
func (f *fields) event() linear.Event {
	return linear.Event{
		ID: f.text("event_id"), Partition: f.number("partition_id"), Sequence: f.number("partition_sequence"),
		Version: f.number("stream_version"),
	}
}

// stored reads an event of a read.
func (f *fields) stored() linear.Event {
	e := f.event()
	e.Name = f.text("event_name")
	return e
}
