package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

// The shared cases have what all clients do. These tests are about mistakes in Go.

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

func TestWork_ReportsMistakesOfHandlers(t *testing.T) {
	var log strings.Builder
	db, ctx := open(t, serve(t).addr, loggingTo(&log)), within(t)
	wantError(t, db.CreateGroup(ctx, client.Group{Name: "g", After: 600_000}), client.ErrInvalidArg, "Group.After")
	independent := client.Group{Name: "g", From: client.Beginning, Prefix: "a", Tries: 1, OnPark: client.Overtake}
	noError(t, db.CreateGroup(ctx, independent))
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
	wantError(t, err, client.ErrInvalidArg, "has begun after its handler")
	_, err = outlived.WithStrict(false).Commit(ctx, effect)
	noError(t, err)
	wantLog(t, &log, "a handler has panicked", "once_test.go")
	var reasons []string
	for job, err := range db.Parked(ctx, "g") {
		noError(t, err)
		reasons = append(reasons, job.Reason)
	}
	want := regexp.MustCompile(`^INVALIDARG STRICT: OnceForRequest has got the id of a job.*
panic\(string\) at once_test.go:\d+
INVALIDARG Later has got the time 1970-.*
\*client.LaterError at once_test.go:\d+
\*errors.errorString at once_test.go:\d+$`)
	if got := strings.Join(reasons, "\n"); !want.MatchString(got) {
		t.Errorf("the reasons of the parked events are %q", got)
	}
}

func TestOnce_ARequestIsARepeatIfItsStoredEventsReadAsTheSameData(t *testing.T) {
	type renamed struct {
		Amount int    `json:"amount"`
		Note   string `json:"note,omitempty"`
	}
	older := client.EventType[payment]{Name: "Paid"}
	newer := client.EventType[renamed]{Name: "Paid", Schema: 2, Upcasters: map[int]client.Upcaster[renamed]{
		1: client.Upcast(func(old payment) renamed { return renamed{Amount: old.Cents} }),
	}}
	db, ctx, request := clienttest.New(t), within(t), uuid.New()
	plain := client.NewEvent{Stream: "{s}b", Name: "Noted", Payload: []byte("a")}
	_, err := db.OnceForRequest(request).Commit(ctx, older.New("{s}a", payment{5}), plain)
	noError(t, err)
	same := newer.New("{s}a", renamed{Amount: 5})
	if outcome, err := db.OnceForRequest(request).Commit(ctx, same, plain); err != nil || !outcome.Repeated {
		t.Errorf("the repeat of a later release gets %+v, %v", outcome, err)
	}
	for _, other := range [][]client.NewEvent{
		{newer.New("{s}a", renamed{Amount: 6}), plain},
		{newer.New("{s}a", renamed{Amount: 5, Note: "tea"}), plain},
		{client.EventType[renamed]{Name: "Paid"}.New("{s}a", renamed{Amount: 5}), plain},
		{same, {Stream: "{s}b", Name: "Noted", Payload: []byte("b")}},
		{same},
		{same, plain, plain},
	} {
		_, err := db.OnceForRequest(request).Commit(ctx, other...)
		wantError(t, err, client.ErrIDConflict, "")
	}
}

// A mailbox equals itself in any case of letters.
type mailbox string

func (m mailbox) MarshalText() ([]byte, error) { return []byte(m), nil }
func (m mailbox) Equal(other mailbox) bool     { return strings.EqualFold(string(m), string(other)) }

// A flagSet writes its elements in the order of their addition, which it does not compare.
type flagSet struct{ added []string }

func (s flagSet) MarshalJSON() ([]byte, error)     { return json.Marshal(s.added) }
func (s *flagSet) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &s.added) }
func (s flagSet) Equal(other flagSet) bool {
	return slices.Equal(slices.Sorted(slices.Values(s.added)), slices.Sorted(slices.Values(other.added)))
}

func TestOnce_ARequestIsNoRepeatIfItsJSONDiffers(t *testing.T) {
	type mail struct {
		To    mailbox
		Body  json.RawMessage
		Flags flagSet
	}
	db, ctx, request := clienttest.New(t), within(t), uuid.New()
	send := func(to mailbox, body string, flags ...string) (client.Outcome, error) {
		e := client.EventType[mail]{Name: "Sent"}.New("s", mail{to, []byte(body), flagSet{flags}})
		return db.OnceForRequest(request).Commit(ctx, e)
	}
	_, err := send("Ann", `{"a":[1,2],"b":3}`, "x", "y")
	noError(t, err)
	if outcome, err := send("Ann", `{"b":3,"a":[1,2]}`, "y", "x"); err != nil || !outcome.Repeated {
		t.Errorf("the same data in another order gets %+v, %v", outcome, err)
	}
	for _, other := range [][2]string{
		{"ann", `{"a":[1,2],"b":3}`}, {"Ann", `{"a":[1,2],"b":4}`}, {"Ann", `{"a":[2,1],"b":3}`},
	} {
		_, err = send(mailbox(other[0]), other[1], "x", "y")
		wantError(t, err, client.ErrIDConflict, "")
	}
}

func TestGroupState_HasTheDueTimeAndFullBuckets(t *testing.T) {
	db := play(t, func(c *fakeConn) {
		c.next()
		c.write(fields("lag", 1, "lag_ms", 0, "pending", 0, "delayed", 0, "parked", 0, "missed", 0,
			"due_ms", 2, "full_buckets", 3))
		c.awaitClose()
	}).client()
	got, err := db.GroupState(within(t), "g")
	if err != nil || got != (client.GroupState{Lag: 1, Due: 2 * time.Millisecond, FullBuckets: 3}) {
		t.Errorf("got %+v, %v", got, err)
	}
}
