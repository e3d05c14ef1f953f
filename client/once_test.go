package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

// The shared cases have what all clients do. These tests are about mistakes in Go, and about older nodes.

func wantError(t *testing.T, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v with %q", err, kind, text)
	}
}

func wantLog(t *testing.T, log *strings.Builder, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(log.String(), text) {
			t.Errorf("the log lacks %q:\n%s", text, log)
		}
	}
}

func TestOnce_RefusesWhatIsNoCause(t *testing.T) {
	db, e := clienttest.New(t), client.NewEvent{Stream: "a", Name: "N"}
	_, err := db.OnceForRequest(uuid.Nil).Commit(within(t), e)
	wantError(t, err, client.ErrInvalidArg, "nil UUID")
	_, err = db.Once(client.Job{Event: client.Event{ID: uuid.New()}}).Commit(within(t), e)
	wantError(t, err, client.ErrInvalidArg, "a job that Work has passed")
}

func TestOnce_LeavesTheMemoryOfItsCaller(t *testing.T) {
	db := open(t, serve(t).addr, func(o *client.Options) { o.CorrelationTag = true })
	tags, metadata := []string{"a", "b"}, []byte(`{} and more`)
	events := []client.NewEvent{{Stream: "a", Name: "N", Tags: tags[:1], Metadata: metadata[:2]}}
	_, err := db.OnceForRequest(uuid.New()).Commit(within(t), events...)
	noError(t, err)
	if events[0].ID != uuid.Nil || tags[1] != "b" || string(metadata) != "{} and more" {
		t.Errorf("the caller now has %+v, %q and %q", events, tags, metadata)
	}
}

func TestOnce_FailedDeciderIsNoRepeat(t *testing.T) {
	once, stream := clienttest.New(t).OnceForRequest(uuid.New()), client.StreamID{ID: "a"}
	func() {
		defer func() { _ = recover() }()
		once.DecideStream(within(t), stream, func([]client.Event) ([]client.NewEvent, error) { panic("a bug") })
	}()
	_, err := once.Commit(within(t), client.NewEvent{Stream: "a", Name: "Rejected"})
	wantError(t, err, client.ErrInvalidArg, "is taken by an earlier call")
	ofAnotherAppend := &client.Error{Code: "IDCONFLICT", Text: "the id is taken; it differs in: content"}
	_, err = once.Step("b").DecideStream(within(t), stream, func([]client.Event) ([]client.NewEvent, error) {
		return nil, ofAnotherAppend
	})
	wantError(t, err, ofAnotherAppend, "")
}

func TestOnce_KeepsItsStepAfterAnUnknownOutcome(t *testing.T) {
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	once := play(t, func(c *fakeConn) {
		c.next()
		cancel()
		c.awaitClose()
	}).client().OnceForRequest(uuid.New())
	_, err := once.Commit(ctx, client.NewEvent{Stream: "a", Name: "Placed"})
	wantError(t, err, client.ErrUnknown, "")
	_, err = once.Commit(within(t), client.NewEvent{Stream: "a", Name: "Rejected"})
	wantError(t, err, client.ErrInvalidArg, "is taken by an earlier call")
}

// An older node names no difference, and searches all partitions for an id.
func TestOnce_OnAnOlderNode(t *testing.T) {
	const conflict = "-IDCONFLICT event id is taken by another event or another transaction\r\n"
	key, e := uuid.New(), client.NewEvent{Stream: "a", Name: "N"}
	once := play(t, func(c *fakeConn) {
		c.next()
		c.write(conflict)
		c.next()
		c.write("%2\r\n+has_more\r\n#f\r\n+events\r\n*0\r\n")
		c.next()
		c.write(conflict)
		c.want("EGET", "", "PARTITION_KEY", key.String())
		c.write("-SYNTAX unexpected \"PARTITION_KEY\"\r\n")
		c.want("EGET", "")
		c.write(eventFrame("a", key, 0, 0, 0, ""))
		c.awaitClose()
	}).client().OnceForRequest(uuid.New())
	_, err := once.Commit(within(t), e)
	wantError(t, err, client.ErrIDConflict, "")
	outcome, err := once.DecideStream(within(t), client.StreamID{ID: "a", PartitionKey: key},
		func([]client.Event) ([]client.NewEvent, error) { return []client.NewEvent{e}, nil })
	if err != nil || !outcome.Repeated {
		t.Errorf("got %+v and %v, want a repeat", outcome, err)
	}
}

func TestWork_ReportsMistakesOfHandlers(t *testing.T) {
	var log strings.Builder
	db, ctx := open(t, serve(t).addr, loggingTo(&log)), within(t)
	wantError(t, db.CreateGroup(ctx, client.Group{Name: "g", After: 600_000}), client.ErrInvalidArg, "Group.After")
	noError(t, db.CreateGroup(ctx, client.Group{Name: "g", Prefix: "a", Tries: 1}))
	effect := client.NewEvent{Stream: "b", Name: "Billed"}
	var outlived *client.Once
	handlers := []func(context.Context, client.Job) error{
		func(ctx context.Context, job client.Job) error {
			outlived = db.Once(job)
			_, err := db.OnceForRequest(job.ID).Commit(ctx, effect)
			return err
		},
		func(context.Context, client.Job) error { panic("a bug") },
		func(context.Context, client.Job) error { return client.Later(time.UnixMilli(1_800_000_000)) },
		func(context.Context, client.Job) error { return (*client.LaterError)(nil) },
		func(context.Context, client.Job) error {
			return errors.Join(errors.New(strings.Repeat("x", 40)), client.Later(time.Now()))
		},
	}
	for range handlers {
		_, err := db.Append(ctx, client.NewEvent{Stream: "a", Name: "Placed"})
		noError(t, err)
	}
	handle := func(ctx context.Context, job client.Job) error { return handlers[job.Version](ctx, job) }
	noError(t, db.Work(ctx, client.Worker{Group: "g", Handle: handle, UntilEnd: true}))
	_, err := outlived.Commit(ctx, effect)
	noError(t, err)
	wantLog(t, &log, "the id of a job", "has ended after its handler", "a handler has panicked", "once_test.go")
	var reasons []string
	for job, err := range db.Parked(ctx, "g") {
		noError(t, err)
		reasons = append(reasons, fmt.Sprintf("%.40s", job.Reason))
	}
	want := "panic: a bug; INVALIDARG Later has got the time 1970-0; <nil>; " + strings.Repeat("x", 40)
	if got := strings.Join(reasons, "; "); got != want {
		t.Errorf("the reasons of the parked events are %q", got)
	}
}

// Other commands wait for the node that is not upgraded yet.
func TestLater_DoesNotWaitForAnUpgrade(t *testing.T) {
	var log strings.Builder
	ctx, stop := context.WithCancel(within(t))
	defer stop()
	db := play(t, func(c *fakeConn) {
		c.next()
		job := strings.Replace(eventFrame("a", uuid.New(), 0, 0, 0, ""), "%11", "%13", 1)
		c.write("%1\r\n+events\r\n*1\r\n" + job + "+receipt\r\n+r\r\n+tries\r\n:1\r\n")
		c.want("EGEXTEND", "g", "r")
		c.write("%2\r\n+timeout_ms\r\n:3600000\r\n+receipts\r\n*1\r\n+r\r\n")
		c.want("EGRELEASE", "g", "DELAY", "100", "r")
		c.write("-UNAVAILABLE EGRELEASE with DELAY needs format 7, and node 2 has not said that it reads that\r\n")
		c.want("EGFAIL", "g", "r", "DELAY", "100", "REASON", "")
		c.write(":1\r\n")
		c.awaitClose()
	}).client(loggingTo(&log))
	err := db.Work(ctx, client.Worker{Group: "g", Handle: func(context.Context, client.Job) error {
		stop()
		return fmt.Errorf("the bank is busy: %w", client.Later(time.Now()))
	}})
	wantError(t, err, context.Canceled, "")
	wantLog(t, &log, "Later uses up a try")
}

func TestGroupState_HasTheDueTimeAndFullBuckets(t *testing.T) {
	db := play(t, func(c *fakeConn) {
		c.next()
		c.write(fields("lag", 1, "lag_ms", 0, "pending", 0, "delayed", 0, "parked", 0, "due_ms", 2, "full_buckets", 3))
		c.awaitClose()
	}).client()
	got, err := db.GroupState(within(t), "g")
	if err != nil || got != (client.GroupState{Lag: 1, Due: 2 * time.Millisecond, FullBuckets: 3}) {
		t.Errorf("got %+v, %v", got, err)
	}
}
