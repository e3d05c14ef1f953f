package main

import (
	"fmt"
	"io"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/linear"
	"sierradb/sim/plan"
)

// A history is all that the clients of a round asked and how they were answered, in the form in
// which package linear judges it. Its ticks are nanoseconds since the round began. It is safe for
// concurrent use until [history.close].
type history struct {
	start      time.Time
	partitions int

	mu         sync.Mutex
	appends    []*linear.Append
	operations []*operation // each attempt of an append, each read
	notes      []note
	breaks     []note // those of them that tell of a connection or a subscription that a client has lost
}

// An operation is one command and its answer.
type operation struct {
	linear.Request
	node    int
	life    int // of the node, from 1; 0 if it is not known
	conn    int // number of the connection; 0 for none
	args    []string
	append  *linear.Append // nil for a read
	answer  string         // for messages
	outcome string         // done, refused or unknown
}

// note is something else that happened, for messages.
type note struct {
	at   uint64
	text string
}

func newHistory(partitions int) *history { return &history{start: time.Now(), partitions: partitions} }

// now is the present tick.
func (h *history) now() uint64 { return uint64(time.Since(h.start)) }

// note writes down what happened to the cluster.
func (h *history) note(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.notes = append(h.notes, note{h.now(), fmt.Sprintf(format, args...)})
}

// broke notes that a client has lost a connection or a subscription, or got none.
func (h *history) broke(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := note{h.now(), fmt.Sprintf(format, args...)}
	h.notes, h.breaks = append(h.notes, n), append(h.breaks, n)
}

// newAppend makes an append and gives its events their names, which lead back to it.
func (h *history) newAppend(key uuid.UUID, events []event.NewEvent) *linear.Append {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := &linear.Append{Number: len(h.appends), Key: key, Partition: route.PartitionOf(key, h.partitions), Events: events}
	a.Stringer = described{a}
	for i := range events {
		events[i].Name = plan.EventName(a.Number, i)
	}
	h.appends = append(h.appends, a)
	return a
}

// eventNamed returns the append that an event belongs to, and which of its events it is.
func (h *history) eventNamed(name string) (*linear.Append, int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, item, _ := plan.ParseEventName(name)
	return h.appends[n], item
}

// begin notes that an operation is sent now.
func (h *history) begin(op *operation) {
	op.Stringer, op.outcome = op, "unknown"
	op.Call, op.Return = h.now(), 0
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, op)
	if op.append != nil {
		op.append.Attempts = append(op.append.Attempts, &op.Request)
	}
}

// end notes the end of an operation whose answer has been read, or will never come.
func (h *history) end(op *operation) { op.Return = h.now() }

// seconds shows a tick.
func seconds(tick uint64) string { return fmt.Sprintf("%.4f", time.Duration(tick).Seconds()) }

func (op *operation) String() string {
	args := make([]string, len(op.args))
	for i, a := range op.args {
		args[i] = a
		if len(a) > 60 {
			args[i] = fmt.Sprintf("(%d bytes)", len(a))
		}
	}
	until := "no end"
	if op.Return > 0 {
		until = seconds(op.Return)
	}
	return fmt.Sprintf("%s to %s client %d at node %d, connection %d: %s -> %s (%s)",
		seconds(op.Call), until, op.Client, op.node, op.conn, strings.Join(args, " "), op.answer, op.outcome)
}

// described shows an append in messages.
type described struct{ *linear.Append }

func (d described) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "append %d of %d events to partition %d", d.Number, len(d.Events), d.Partition)
	for _, r := range d.Attempts {
		fmt.Fprintf(&b, "\n    %s", r)
	}
	return b.String()
}

// linear returns the history for package linear. Nothing may be added any more.
func (h *history) linear() *linear.History {
	out := &linear.History{Partitions: h.partitions, Lost: make([]bool, h.partitions), Landed: h.appends}
	for _, a := range h.appends {
		if len(a.Attempts) > 0 {
			out.Appends = append(out.Appends, a)
		}
	}
	for _, op := range h.operations {
		if op.append == nil && op.Outcome == linear.Done {
			out.Reads = append(out.Reads, &op.Request)
		}
	}
	return out
}

// appended returns how many appends the clients have made.
func (h *history) appended() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.appends)
}

// until returns a copy of the history as it would be if all nodes had ended at a tick: later operations were not sent,
// and those under way have no answers. Nothing may be added to h any more.
func (h *history) until(tick uint64) *history {
	earlier := &history{start: h.start, partitions: h.partitions}
	for _, a := range h.appends {
		unsent := &linear.Append{Number: a.Number, Key: a.Key, Partition: a.Partition, Events: a.Events}
		unsent.Stringer = described{unsent}
		earlier.appends = append(earlier.appends, unsent)
	}
	for _, original := range h.operations {
		if original.Call > tick {
			continue
		}
		op := *original
		if op.Return > tick {
			op.Request = linear.Request{
				Client: op.Client, Call: op.Call, Return: tick, Selection: op.Selection, Unless: op.Unless,
			}
			op.answer, op.outcome = "no answer: the power is cut", "unknown"
		}
		op.Stringer = &op
		if op.append != nil {
			op.append = earlier.appends[op.append.Number]
			op.append.Attempts = append(op.append.Attempts, &op.Request)
		}
		earlier.operations = append(earlier.operations, &op)
	}
	return earlier
}

// write writes everything, in the order of time.
func (h *history) write(w io.Writer) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	lines := make([]note, 0, len(h.operations)+len(h.notes))
	for _, op := range h.operations {
		lines = append(lines, note{op.Call, op.String()})
	}
	for _, n := range h.notes {
		lines = append(lines, note{n.at, seconds(n.at) + " ---- " + n.text})
	}
	sort.SliceStable(lines, func(i, j int) bool { return lines[i].at < lines[j].at })
	for _, l := range lines {
		if _, err := fmt.Fprintln(w, l.text); err != nil {
			return err
		}
	}
	return nil
}

// counts returns how many operations ended in each way.
func (h *history) counts() map[string]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	counts := make(map[string]int)
	for _, op := range h.operations {
		what := "reads"
		if op.append != nil {
			what = "appends"
		}
		if op.Unless != nil {
			counts["conditions "+op.outcome]++
		}
		counts[what+" "+op.outcome]++
	}
	return counts
}
