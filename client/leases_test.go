package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"sierradb/commands/resp3"
)

// workerCase is one of clients/cases/workers.json.
type workerCase struct {
	Name, Streams string
	Tries, Delay  int
	MaxLease      int `json:"max_lease"`
	Fails, Slow   *int
	Loses         []int
	Older         bool
	SlowAck       bool `json:"slow_ack"`
	workerOutcome
}

type workerOutcome struct {
	Handled, Acked, Released []int
	Delayed                  int
}

// playedNode answers a worker as a case says.
type playedNode struct {
	workerCase
	mu     sync.Mutex
	got    workerOutcome
	isSlow bool          // the handler has come to its slow event
	heard  chan struct{} // has a value once the handler may go on
	acking chan struct{} // of an EGACK that waits for an EGEXTEND
}

func (n *playedNode) ask(ctx context.Context, cmd *command) (Value, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	request, _, _ := resp3.Parse(cmd.appendTo(nil))
	var numbers []int
	for _, word := range request.Elems[2:] {
		number, _ := strconv.Atoi(word.Text())
		numbers = append(numbers, number)
	}
	name, held := request.Elems[0].Text(), ""
	switch {
	case name == "EGACK":
		if n.SlowAck {
			acking := make(chan struct{})
			n.SlowAck, n.acking = false, acking
			n.mu.Unlock()
			select {
			case <-acking:
			case <-ctx.Done():
			}
			n.mu.Lock()
		}
		n.got.Acked = slices.Compact(slices.Sorted(slices.Values(append(n.got.Acked, numbers...))))
	case name == "EGEXTEND" && n.acking != nil:
		close(n.acking)
		n.acking = nil
	case name == "EGFAIL":
		n.got.Delayed = numbers[2]
	case name == "EGRELEASE":
		n.got.Released = append(n.got.Released, numbers...)
	case n.Older:
		return Value{}, &Error{Code: "ERR"}
	}
	if n.isSlow && len(n.heard) == 0 && (name == "EGEXTEND" && n.MaxLease == 0 || name == "EGRELEASE") {
		n.heard <- struct{}{}
	}
	numbers = slices.DeleteFunc(numbers, func(i int) bool { return n.isSlow && slices.Contains(n.Loses, i) })
	for _, i := range numbers {
		held += fmt.Sprintf("+%d\r\n", i)
	}
	v, _, err := resp3.Parse(fmt.Appendf(nil, "%%2\r\n+timeout_ms\r\n:30\r\n+receipts\r\n*%d\r\n%s", len(numbers), held))
	return v, err
}

func (n *playedNode) handle(_ context.Context, j Job) error {
	i := int(j.Version)
	slow := n.Slow != nil && *n.Slow == i
	n.mu.Lock()
	n.got.Handled, n.isSlow = append(n.got.Handled, i), n.isSlow || slow
	n.mu.Unlock()
	if slow {
		<-n.heard
	}
	if n.Fails != nil && *n.Fails == i {
		return errors.New("no such customer")
	}
	return nil
}

func TestWorkerCases(t *testing.T) {
	var cases []workerCase
	text, err := os.ReadFile("../clients/cases/workers.json")
	if err = errors.Join(err, json.Unmarshal(text, &cases)); err != nil || len(cases) == 0 {
		t.Fatal(err)
	}
	for _, c := range cases {
		n := &playedNode{workerCase: c, heard: make(chan struct{}, 1)}
		var jobs []Job
		for i, stream := range c.Streams {
			e := Event{Stream: string(stream), Version: uint64(i)}
			jobs = append(jobs, Job{Event: e, Tries: cmp.Or(c.Tries, 1), receipt: strconv.Itoa(i)})
		}
		w := &Worker{
			Group: "g", Handle: n.handle, Delay: time.Duration(c.Delay) * time.Millisecond,
			MaxLease: time.Duration(c.MaxLease) * time.Millisecond,
		}
		l := &working{Worker: w, ctx: t.Context(), ask: n.ask, aside: n.ask, log: slog.New(slog.DiscardHandler)}
		if err := l.handle(jobs); err != nil || !reflect.DeepEqual(n.got, c.workerOutcome) {
			t.Errorf("%s: %+v, %v", c.Name, n.got, err)
		}
	}
}
