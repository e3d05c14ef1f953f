package e2e

import (
	"fmt"
	"sort"
	"strings"

	"github.com/google/uuid"
)

// A Record is an event that a writer sent, and what it learned of its fate.
type Record struct {
	ID, Stream, Key, Payload string
	Version                  int64 // expected and, if it landed, its own
	Txn                      int   // records of one transaction share the number

	Acked               bool
	Partition, Sequence int64 // told by the acknowledgement
}

// A Ledger is what the clients of a server know: every event that they sent,
// over all its lives. An event that is not in it must not be in the store, and
// one that was acknowledged must be there as acknowledged, for ever.
type Ledger struct {
	ByID map[string]*Record
	txns map[int][]*Record
}

func NewLedger() *Ledger {
	return &Ledger{ByID: make(map[string]*Record), txns: make(map[int][]*Record)}
}

// Add takes over the records of a writer that has ended.
func (l *Ledger) Add(records []*Record) {
	for _, r := range records {
		l.ByID[r.ID] = r
		l.txns[r.Txn] = append(l.txns[r.Txn], r)
	}
}

// Acked counts the acknowledged events.
func (l *Ledger) Acked() int {
	n := 0
	for _, r := range l.ByID {
		if r.Acked {
			n++
		}
	}
	return n
}

// StreamName is the full name of a stream: the same id under another key is
// another stream.
type StreamName struct{ Key, ID string }

// A Dump is all that a store shows, partition by partition.
type Dump [][]Stored

// DumpStore reads every partition from its begin to its end.
func DumpStore(c *Conn, partitions int) (Dump, error) {
	d := make(Dump, partitions)
	for p := range d {
		var err error
		if d[p], err = c.scanPartition(p); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// Diff tells the first difference between two dumps, "" if there is none.
func (d Dump) Diff(other Dump) string {
	for p := range d {
		for i := range max(len(d[p]), len(other[p])) {
			switch {
			case i >= len(d[p]):
				return fmt.Sprintf("gained %v", other[p][i])
			case i >= len(other[p]):
				return fmt.Sprintf("lost %v", d[p][i])
			case d[p][i] != other[p][i]:
				return fmt.Sprintf("%v became %v", d[p][i], other[p][i])
			}
		}
	}
	return ""
}

// Streams sorts the events by stream, each in the order of the partition.
func (d Dump) Streams() map[StreamName][]Stored {
	streams := make(map[StreamName][]Stored)
	for _, events := range d {
		for _, e := range events {
			name := StreamName{e.Key, e.Stream}
			streams[name] = append(streams[name], e)
		}
	}
	return streams
}

// Check compares a dump with the ledger and reports what the store broke.
func (l *Ledger) Check(d Dump) []string {
	var faults []string
	fault := func(format string, args ...any) { faults = append(faults, fmt.Sprintf(format, args...)) }
	seen := make(map[string]bool)
	for p, events := range d {
		for i, e := range events {
			if e.Partition != int64(p) || e.Sequence != int64(i) {
				fault("partition %d: position %d holds %v", p, i, e)
			}
			if seen[e.ID] {
				fault("event %s is stored twice", e.ID)
			}
			seen[e.ID] = true
			l.checkEvent(e, fault)
		}
	}
	for name, events := range d.Streams() {
		for i, e := range events {
			if e.Version != int64(i) {
				fault("stream %v: version %d stands where %d should", name, e.Version, i)
				break
			}
		}
	}
	for _, r := range l.ByID {
		if r.Acked && !seen[r.ID] {
			fault("lost: event %s, version %d of stream %s, was acknowledged at partition %d sequence %d",
				r.ID, r.Version, r.Stream, r.Partition, r.Sequence)
		}
	}
	for _, records := range l.txns {
		landed := 0
		for _, r := range records {
			if seen[r.ID] {
				landed++
			}
		}
		if landed != 0 && landed != len(records) {
			fault("torn: %d of %d events of the transaction with event %s are stored", landed, len(records),
				records[0].ID)
		}
	}
	sort.Strings(faults)
	return faults
}

// checkEvent compares one stored event with what was sent.
func (l *Ledger) checkEvent(e Stored, fault func(string, ...any)) {
	r := l.ByID[e.ID]
	switch {
	case r == nil:
		fault("never sent: %v", e)
	case e.Stream != r.Stream || e.Key != r.Key || e.Payload != r.Payload || e.Version != r.Version:
		fault("sent as version %d of stream %s under %s, %q: stored as %v", r.Version, r.Stream, r.Key, r.Payload, e)
	case r.Acked && (e.Partition != r.Partition || e.Sequence != r.Sequence):
		fault("acknowledged at partition %d sequence %d: stored as %v", r.Partition, r.Sequence, e)
	}
}

// First shortens a list of faults for a message.
func First(faults []string) string {
	const shown = 10
	text := strings.Join(faults[:min(len(faults), shown)], "\n")
	if len(faults) > shown {
		text += fmt.Sprintf("\nand %d more", len(faults)-shown)
	}
	return text
}

// namespace is where partition keys of streams that name none are derived:
// uuid5 of "sierradb.tqwewe.com" in the namespace of DNS names.
var namespace = uuid.NewSHA1(uuid.NameSpaceDNS, []byte("sierradb.tqwewe.com"))

// DefaultKey is the partition key of a stream that names none.
func DefaultKey(stream string) string {
	return uuid.NewSHA1(namespace, []byte(stream)).String()
}

// EventID makes the id of the n-th event of a test: the same for each run, so
// that a failure can be told by it.
func EventID(n int) string {
	return uuid.NewSHA1(uuid.NameSpaceURL, fmt.Appendf(nil, "e2e/%d", n)).String()
}
