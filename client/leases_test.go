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
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"sierradb/commands/resp3"
)

// workerCase is one of clients/cases/workers.json.
type workerCase struct {
	Name, Streams string
	Tries, Delay  int
	MaxLease      int `json:"max_lease"`
	Slow          *int
	Fails, Loses  []int
	Error         string
	Times         int
	Older, Silent bool
	SlowAck       bool `json:"slow_ack"`
	workerOutcome
}

type workerOutcome struct {
	Handled, Acked, Released, Told []int
	Reasons, Refused               []int
	WithoutReason                  []int `json:"without_reason"`
	Delayed                        int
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
	case name == "EGEXTEND" && n.Silent && n.isSlow:
		n.mu.Unlock()
		<-ctx.Done()
		n.mu.Lock()
		return Value{}, ctx.Err()
	case name == "EGFAIL":
		n.got.Delayed = numbers[2]
		return Value{}, n.fail(numbers[0], request.Elems[5:])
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
	timeout := time.Hour.Milliseconds()
	if n.Silent {
		timeout = 30
	}
	const reply = "%%2\r\n+timeout_ms\r\n:%d\r\n+receipts\r\n*%d\r\n%s"
	v, _, err := resp3.Parse(fmt.Appendf(nil, reply, timeout, len(numbers), held))
	return v, err
}

// fail takes the words of an EGFAIL that follow its delay.
func (n *playedNode) fail(i int, more []Value) error {
	if len(more) == 0 {
		n.got.WithoutReason = append(n.got.WithoutReason, i)
		return nil
	}
	if n.Older {
		n.got.Refused = append(n.got.Refused, i)
		return &Error{Code: "SYNTAX"}
	}
	if reason := more[1].Text(); len(reason) > 1024 || !utf8.ValidString(reason) || !strings.HasSuffix(reason, n.Error) {
		return fmt.Errorf("the reason is %q", reason)
	}
	n.got.Reasons = append(n.got.Reasons, i)
	return nil
}

func (n *playedNode) handle(ctx context.Context, j Job) error {
	i := int(j.Version)
	slow := n.Slow != nil && *n.Slow == i
	n.mu.Lock()
	n.got.Handled, n.isSlow = append(n.got.Handled, i), n.isSlow || slow
	n.mu.Unlock()
	if slow && n.Told != nil {
		<-ctx.Done()
	} else if slow {
		<-n.heard
	}
	if errors.Is(context.Cause(ctx), ErrLeaseLost) {
		n.mu.Lock()
		n.got.Told = append(n.got.Told, i)
		n.mu.Unlock()
	}
	if slices.Contains(n.Fails, i) {
		return errors.New(strings.Repeat(n.Error, max(n.Times, 1)))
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
		t.Run(c.Name, func(t *testing.T) { synctest.Test(t, c.run) })
	}
}

func (c workerCase) run(t *testing.T) {
	c.Error = cmp.Or(c.Error, "no such customer")
	n := &playedNode{workerCase: c, heard: make(chan struct{}, 1)}
	var jobs []Job
	for i, stream := range c.Streams {
		e := Event{Stream: string(stream), Version: uint64(i)}
		jobs = append(jobs, Job{Event: e, Tries: cmp.Or(c.Tries, 1), Receipt: strconv.Itoa(i)})
	}
	w := &Worker{
		Group: "g", Handle: n.handle, Delay: time.Duration(c.Delay) * time.Millisecond,
		MaxLease: time.Duration(c.MaxLease) * time.Millisecond,
	}
	l := &working{Worker: w, ctx: t.Context(), ask: n.ask, aside: n.ask, log: slog.New(slog.DiscardHandler)}
	if err := l.handle(jobs); err != nil || !reflect.DeepEqual(n.got, c.workerOutcome) {
		t.Errorf("%+v, %v", n.got, err)
	}
}
