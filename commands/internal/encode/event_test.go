package encode

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core/event"
)

func TestPutNumber_EachLength(t *testing.T) {
	check := func(v uint64) {
		w := make([]byte, 64)
		if got, want := string(w[1:putNumber(w, 1, v)]), strconv.FormatUint(v, 10); got != want {
			t.Fatalf("%s is written as %s", want, got)
		}
	}
	for v := range uint64(20_000) { // each half of eight digits
		check(v)
		check(v * 10_000)
	}
	for power := uint64(10); power < math.MaxUint64/10; power *= 10 {
		check(power - 1)
		check(power)
	}
	check(math.MaxUint64)
}

func TestAppendEventPairs_AnyEventInAnyBuffer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		id := func(label string) uuid.UUID { return uuid.UUID(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, label)) }
		text := func(label string, sizes ...int) string {
			return strings.Repeat(label[:1], rapid.SampledFrom(sizes).Draw(t, label))
		}
		ev := event.Event{
			ID: id("id"), Key: id("key"), Transaction: id("transaction"),
			Partition: event.PartitionID(rapid.Uint16().Draw(t, "partition")),
			Sequence:  event.Sequence(rapid.Uint64().Draw(t, "sequence")),
			Version:   event.Version(rapid.Uint64().Draw(t, "version")), Timestamp: rapid.Int64().Draw(t, "timestamp"),
			Stream: text("stream", 1, 255), Name: text("name", 0, 255),
			Metadata: []byte(text("metadata", 0, 100_000)), Payload: []byte(text("payload", 0, 9, 1_000_000)),
		}
		if rapid.Bool().Draw(t, "is single") {
			ev.Transaction = ev.ID
		}
		bulk := func(s string) string { return fmt.Sprintf("$%d\r\n%s", len(s), s) }
		want := "before" + fmt.Sprintf(strings.ReplaceAll("+event_id +%s +partition_key +%s +partition_id :%d "+
			"+transaction_id +%s +partition_sequence :%d +stream_version :%d +timestamp :%d +stream_id %s "+
			"+event_name %s +metadata %s +payload %s ", " ", "\r\n"),
			ev.ID, ev.Key, ev.Partition, ev.Transaction, ev.Sequence, ev.Version, ev.Timestamp,
			bulk(ev.Stream), bulk(ev.Name), bulk(string(ev.Metadata)), bulk(string(ev.Payload)))
		room := len("before") + pairsOverhead + len(ev.Stream) + len(ev.Name) + len(ev.Metadata) + len(ev.Payload)
		for _, size := range []int{0, room} { // no allocation rounds the second one up
			if got := string(AppendEventPairs(append(make([]byte, 0, size), "before"...), Form{}, &ev)); got != want {
				t.Fatalf("got %.700q, want %.700q", got, want)
			}
		}
	})
}
