package e2e

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
)

// SmallSegments makes segments roll all the time.
const SmallSegments = "[segment]\nsize_bytes = 131072\n"

const (
	DefaultPartitions = 32
	WritersOfRound    = 4
)

// A Writer appends to streams of its own over one connection, so that it knows
// each stream's next version without asking: every append expects the version
// that the one before it in the pipeline will give.
type Writer struct {
	Number  int // tells writers apart
	C       *Conn
	Next    map[StreamName]int64 // versions
	Counter func() int           // a new number each time, over all writers and rounds

	Sent []*Record
	Err  error // a reply that should not have been
}

const (
	PipelineMax     = 32
	streamsOfWriter = 6
	payloadMax      = 600
)

// Run appends until the connection is lost, or until more says no.
func (w *Writer) Run(more func() bool) {
	for more() {
		var batch [][]*Record
		for range 1 + rand.IntN(PipelineMax) {
			batch = append(batch, w.addOne())
		}
		if w.C.Flush() != nil {
			return
		}
		for _, records := range batch {
			v, err := w.C.Next()
			if err != nil {
				return // the server was killed; the rest has an unknown fate
			}
			w.Err = acknowledge(records, v)
			if w.Err != nil {
				return
			}
		}
	}
}

// addOne puts one append into the pipeline: mostly of one event, sometimes a
// transaction.
func (w *Writer) addOne() []*Record {
	txn := w.Counter()
	if rand.IntN(5) > 0 {
		stream := fmt.Sprintf("writer-%d-%d", w.Number, rand.IntN(streamsOfWriter))
		r := w.record(txn, StreamName{DefaultKey(stream), stream})
		w.C.Add("EAPPEND", stream, "Written", "EVENT_ID", r.ID, "EXPECTED_VERSION", expected(r), "PAYLOAD", r.Payload)
		return []*Record{r}
	}
	key := EventID(-1 - w.Number) // any UUID will do
	args := []string{"EMAPPEND", key}
	var records []*Record
	for range 2 + rand.IntN(3) {
		stream := fmt.Sprintf("shared-%d-%d", w.Number, rand.IntN(streamsOfWriter))
		r := w.record(txn, StreamName{key, stream})
		args = append(args, stream, "Written", "EVENT_ID", r.ID, "EXPECTED_VERSION", expected(r), "PAYLOAD", r.Payload)
		records = append(records, r)
	}
	w.C.Add(args...)
	return records
}

// record takes the next version of a stream for a new event.
func (w *Writer) record(txn int, name StreamName) *Record {
	n := w.Counter()
	r := &Record{ID: EventID(n), Stream: name.ID, Key: name.Key, Version: w.Next[name], Txn: txn}
	r.Payload = strconv.Itoa(n) + strings.Repeat(" x", rand.IntN(payloadMax/2))
	w.Next[name]++
	w.Sent = append(w.Sent, r)
	return r
}

// expected is the EXPECTED_VERSION of an event.
func expected(r *Record) string {
	if r.Version == 0 {
		return "empty"
	}
	return strconv.FormatInt(r.Version-1, 10)
}

// acknowledge notes what the reply to an append says.
func acknowledge(records []*Record, v resp3.Value) error {
	if v.IsError() {
		return fmt.Errorf("append of event %s as version %d of %s: %v",
			records[0].ID, records[0].Version, records[0].Stream, v)
	}
	partition, ok := v.Get("partition_id")
	sequence, single := v.Get("partition_sequence")
	if !single {
		sequence, single = v.Get("first_partition_sequence")
	}
	events := []resp3.Value{v}
	if list, many := v.Get("events"); many {
		events = list.Elems
	}
	if !ok || !single || len(events) != len(records) {
		return fmt.Errorf("reply to the append of %d events: %v", len(records), v)
	}
	for i, r := range records {
		id, _ := events[i].Get("event_id")
		version, _ := events[i].Get("stream_version")
		if id.Text() != r.ID || version.Kind != resp3.KindInt || version.Int != r.Version {
			return fmt.Errorf("event %s was sent as version %d: %v", r.ID, r.Version, v)
		}
		r.Acked, r.Partition, r.Sequence = true, partition.Int, sequence.Int+int64(i)
	}
	return nil
}
