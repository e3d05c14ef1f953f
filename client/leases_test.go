package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// workerCase is one of clients/cases/workers.json.
type workerCase struct {
	Name, Streams string
	Tries, Delay  int
	Concurrency   int
	Together      []int
	MaxLease      int `json:"max_lease"`
	GroupTries    int `json:"group_tries"`
	Slow          *int
	Fails, Loses  []int
	Error         string
	Times         int
	Silent        bool
	SlowAck       bool `json:"slow_ack"`
	Later         *int64
	Pauses        bool
	PauseFails    bool `json:"pause_fails"`
	Parks, Panics bool
	Returns       bool // a handler in Go always returns its failure
	ReleaseFails  bool `json:"release_fails"`
	ReturnsEvents bool `json:"returns_events"`
	LogErrorTexts bool `json:"log_error_texts"`
	workerOutcome
}

type workerOutcome struct {
	Handled, Acked, Released, Told []int
	Reasons                        []int
	Postponed, Parked              []int
	Delayed, Paused                int
}

// playedNode answers a worker as a case says.
type playedNode struct {
	workerCase
	mu      sync.Mutex
	got     workerOutcome
	reasons []string
	isSlow  bool          // the handler has come to its slow event
	heard   chan struct{} // has a value once the handler may go on
	acking  chan struct{} // of an EGACK that waits for an EGEXTEND

	worker   *working
	hasDealt bool
	running  map[string]bool // by stream
	together sync.WaitGroup
}

// jobFrame is the form of a job with an id, a number, a stream and its tries.
const jobFrame = "%%13\r\n+event_id\r\n+%[1]s\r\n+partition_key\r\n+%[1]s\r\n+transaction_id\r\n+%[1]s\r\n" +
	"+partition_id\r\n:0\r\n+partition_sequence\r\n:%[2]d\r\n+stream_version\r\n:%[2]d\r\n+receipt\r\n+%[2]d\r\n" +
	"+timestamp\r\n:1000\r\n+stream_id\r\n+%[3]c\r\n+event_name\r\n+N\r\n+metadata\r\n+\r\n+payload\r\n+\r\n" +
	"+tries\r\n:%[4]d\r\n"

// read deals all events in its first reply. It stops the worker once that has nothing left to do.
func (n *playedNode) read(ctx context.Context, cmd *command) (Value, error) {
	if !bytes.Contains(cmd.appendTo(nil), []byte("EGREAD")) {
		return n.ask(ctx, cmd)
	}
	request, _, _ := resp3.Parse(cmd.appendTo(nil))
	if count, _ := strconv.Atoi(request.Elems[4].Text()); n.GroupTries == 1 && count > max(n.Concurrency, 1) {
		return Value{}, fmt.Errorf("the worker asks for %d jobs", count)
	}
	var events []string
	if n.hasDealt {
		<-time.After(time.Minute) // in virtual time
		n.worker.end()
	} else {
		for i, stream := range n.Streams {
			events = append(events, fmt.Sprintf(jobFrame, uuid.Nil, i, stream, cmp.Or(n.Tries, 1)))
		}
	}
	n.hasDealt = true
	v, _, err := resp3.Parse(fmt.Appendf(nil, "%%1\r\n+events\r\n*%d\r\n%s", len(events), strings.Join(events, "")))
	return v, err
}

// begin notes that the handler of a job has begun, and panics if it must not.
func (n *playedNode) begin(j Job, isSlow bool) (end func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := int(j.Version)
	isLater := func(other int) bool { return other > i && n.Streams[other] == n.Streams[i] }
	if n.running[j.Stream] || len(n.running) == max(n.Concurrency, 1) || slices.ContainsFunc(n.got.Handled, isLater) {
		panic("the job must not begin")
	}
	earlier := strings.LastIndex(n.Streams[:i], j.Stream)
	if n.GroupTries == 1 && earlier >= 0 && !slices.Contains(n.got.Acked, earlier) {
		panic("the earlier job is not acknowledged")
	}
	n.running[j.Stream] = true
	n.got.Handled, n.isSlow = append(n.got.Handled, i), n.isSlow || isSlow
	if n.Concurrency > 1 {
		slices.Sort(n.got.Handled)
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.running, j.Stream)
	}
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
	case name == "EGROUP":
		n.got.Paused = numbers[2]
		if n.PauseFails {
			return Value{}, &Error{Code: "UNAVAILABLE", Text: "a pause needs format 8: send ECLUSTER UPGRADE"}
		}
	case name == "EGRELEASE" && n.Pauses && n.got.Paused == 0:
		return Value{}, errors.New("a job is released before the pause")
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
	case name == "EGFAIL" && request.Elems[3].Text() == "PARK":
		n.got.Parked = append(n.got.Parked, numbers[0])
		return Value{}, n.fail(numbers[0], request.Elems[4:])
	case name == "EGFAIL":
		n.got.Delayed = numbers[2]
		return Value{}, n.fail(numbers[0], request.Elems[5:])
	case name == "EGRELEASE" && request.Elems[2].Text() == "DELAY":
		n.got.Postponed = append(n.got.Postponed, numbers[2])
		n.got.Delayed = numbers[1]
		return Value{}, nil
	case name == "EGRELEASE" && n.ReleaseFails:
		n.ReleaseFails = false
		return Value{}, &Error{Code: "ERR", Text: "try again"}
	case name == "EGRELEASE":
		n.got.Released = slices.Compact(slices.Sorted(slices.Values(append(n.got.Released, numbers...))))
	}
	if n.isSlow && len(n.heard) == 0 && (name == "EGEXTEND" && n.Released == nil || name == "EGRELEASE") {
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
	const reply = "%%3\r\n+timeout_ms\r\n:%d\r\n+tries\r\n:%d\r\n+receipts\r\n*%d\r\n%s"
	v, _, err := resp3.Parse(fmt.Appendf(nil, reply, timeout, cmp.Or(n.GroupTries, 1000), len(numbers), held))
	return v, err
}

// fail takes the words of an EGFAIL that follow its delay or PARK.
func (n *playedNode) fail(i int, more []Value) error {
	reason := more[1].Text()
	isRight := regexp.MustCompile(`^\S+ at \S+$`).MatchString(reason)
	if n.Parks {
		isRight = strings.HasSuffix(reason, n.Error)
	}
	if len(reason) > 1024 || !utf8.ValidString(reason) || !isRight || strings.Contains(reason, "secret") {
		return fmt.Errorf("the reason is %q", reason)
	}
	n.reasons = append(n.reasons, reason)
	n.got.Reasons = append(n.got.Reasons, i)
	return nil
}

func (n *playedNode) handle(ctx context.Context, j Job) error {
	i := int(j.Version)
	slow := n.Slow != nil && *n.Slow == i
	defer n.begin(j, slow)()
	if slices.Contains(n.Together, i) {
		n.together.Done()
		n.together.Wait()
	}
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
	text := strings.Repeat(n.Error, max(n.Times, 1))
	switch {
	case !slices.Contains(n.Fails, i):
		return nil
	case n.Pauses:
		return LaterForGroup(time.Now().Add(time.Duration(*n.Later) * time.Millisecond))
	case n.Later != nil:
		return Later(time.Now().Add(time.Duration(*n.Later) * time.Millisecond))
	case n.Parks:
		return fmt.Errorf("%w: %s", ErrPark, text)
	case n.Panics:
		panic(text)
	}
	return errors.New(text)
}

// readCases decodes a file of clients/cases.
func readCases[T any](t *testing.T, name string) (cases []T) {
	text, err := os.ReadFile("../clients/cases/" + name)
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := errors.Join(err, dec.Decode(&cases)); err != nil || len(cases) < 10 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	return cases
}

func TestWorkerCases(t *testing.T) {
	for _, c := range readCases[workerCase](t, "workers.json") {
		if !c.ReturnsEvents { // the type of a handler rules that out
			t.Run(c.Name, func(t *testing.T) { synctest.Test(t, c.run) })
		}
	}
}

func (c workerCase) run(t *testing.T) {
	c.Error = cmp.Or(c.Error, "secret")
	n := &playedNode{workerCase: c, heard: make(chan struct{}, 1), running: make(map[string]bool)}
	n.together.Add(len(c.Together))
	w := Worker{
		Group: "g", Handle: n.handle, Concurrency: c.Concurrency, Delay: time.Duration(c.Delay) * time.Millisecond,
		MaxLease: time.Duration(c.MaxLease) * time.Millisecond,
	}
	var log strings.Builder
	db := &Client{shared: &shared{givenLog: slog.New(slog.NewTextHandler(&log, nil))}}
	db.o.LogErrorTexts = c.LogErrorTexts
	n.worker = newWorking(db, w, new(slot), n.read, n.ask)
	err := n.worker.run(t.Context())
	if warnings := strings.Count(log.String(), " reason="); warnings > 1 || (warnings == 1) != c.PauseFails {
		t.Errorf("the worker has logged %d warnings: %s", warnings, &log)
	}
	isMissing := func(reason string) bool { return !strings.Contains(log.String(), reason) }
	if slices.ContainsFunc(n.reasons, isMissing) || strings.Contains(log.String(), "secret") != c.LogErrorTexts {
		t.Errorf("the reasons are %q, and the log is %s", n.reasons, &log)
	}
	if err != nil || !reflect.DeepEqual(n.got, c.workerOutcome) {
		t.Errorf("%+v, %v", n.got, err)
	}
}
