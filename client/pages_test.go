package client_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/core/access"
	"sierradb/node"
	"sierradb/node/tcp"
)

// appendVaried appends 2,500 events to the streams s-0 to s-4, in transactions of one and of four.
func appendVaried(t *testing.T, db *client.Client) {
	t.Helper()
	var commands [][]any
	for i := range 500 {
		s := fmt.Sprint("s-", i%5)
		commands = append(commands, []any{"EAPPEND", s, "Alone", "PAYLOAD", "\x00\xff\r\n"}, []any{
			"ETAPPEND", "{" + s + "}", s, "Geändert", "METADATA", i, "TAG", "a", "TAG", i, s, "Bare",
			s, "Both", "METADATA", "m", "PAYLOAD", i, s, "Tagged", "TAG", "ü",
		})
	}
	for _, r := range db.Pipeline(within(t), commands...) {
		noError(t, r.Err)
	}
}

// allPages reads pages up to the end, and returns their events and the last position.
func allPages(t *testing.T, db *client.Client, what client.Selection, at string) (events []client.Event, _ string) {
	t.Helper()
	more := false
	for p, err := range db.Pages(within(t), what.UntilEnd(), at) {
		noError(t, err)
		if len(p.Events) > 1000 {
			t.Errorf("a page has %d events", len(p.Events))
		}
		events, at, more = append(events, p.Events...), p.Position, p.More
	}
	if more {
		t.Error("the last page says that there are more")
	}
	return events, at
}

// A subscription sends maps, so it shows what the packed pages have to contain.
func TestPages_SameEventsAsASubscription(t *testing.T) {
	db := clienttest.New(t)
	appendVaried(t, db)
	for _, c := range []struct {
		what client.Selection
		n    int
	}{
		{client.All(), 2500}, {client.Streams("s-1"), 500}, {client.Streams("s-1", "s-2"), 1000},
		{client.All().Events("Alone", "Both", "Tagged"), 1500},
	} {
		var want, followed []client.Event
		for e, err := range db.Follow(within(t), c.what, client.Start) {
			noError(t, err)
			e.More, e.Position = false, ""
			want = append(want, e)
			if len(want) == c.n {
				break
			}
		}
		for e, err := range db.Follow(within(t), c.what.UntilEnd(), client.Start) {
			noError(t, err)
			e.More, e.Position = false, ""
			followed = append(followed, e)
		}
		paged, end := allPages(t, db.WithStrict(false), c.what, client.Start) // its events have no positions
		if !reflect.DeepEqual(paged, want) || !reflect.DeepEqual(followed, want) {
			t.Errorf("%+v: the %d events of pages or the %d of UntilEnd differ from the %d of a subscription",
				c.what, len(paged), len(followed), len(want))
		}
		if rest, _ := allPages(t, db, c.what, end); len(rest) > 0 {
			t.Errorf("%+v: %d events behind the last page", c.what, len(rest))
		}
	}
}

func TestPages_StrictClientGetsPositions(t *testing.T) {
	db := clienttest.New(t)
	e := client.NewEvent{Stream: "a", Name: "N"}
	_, err := db.AppendAll(within(t), e, e)
	noError(t, err)
	events, _ := allPages(t, db, client.All(), client.Start)
	rest, _ := allPages(t, db.WithStrict(false), client.All(), events[0].Position)
	if len(rest) != 1 || rest[0].Position != "" {
		t.Errorf("after the first event, a lenient client gets %+v", rest)
	}
	for p, err := range db.Pages(within(t), client.Streams("a", "b"), client.Start) { // these come from a subscription
		if err != nil || len(p.Events) == 0 || p.Events[0].Position == "" {
			t.Errorf("got %+v, %v", p, err)
		}
		break
	}
	if err := firstError(db.Pages(within(t), client.Streams("a").UntilEnd(), "1")); !errors.Is(err, client.ErrReply) {
		t.Errorf("a page without a position gives %v", err)
	}
}

// The loop ends after each page, as if the program was killed, while events are appended.
func TestPages_ResumesAndFollows(t *testing.T) {
	for _, what := range []client.Selection{client.All(), client.Streams("s-1"), client.Streams("s-1", "s-2")} {
		db := clienttest.New(t)
		appendVaried(t, db)
		next, at := make(map[string]uint64), client.Start
		take := func(p client.Page, err error) {
			t.Helper()
			noError(t, err)
			for _, e := range p.Events {
				next[e.Stream]++
				if e.Version+1 != next[e.Stream] || e.Position == "" {
					t.Fatalf("got %+v, want version %d and a position", e, next[e.Stream]-1)
				}
			}
			at = p.Position
		}
		for next["s-1"] < 500 {
			for p, err := range db.Pages(within(t), what, at) {
				take(p, err)
				break
			}
		}
		appendOne := func() {
			_, err := db.Append(within(t), client.NewEvent{Stream: "s-1", Name: "New"})
			noError(t, err)
		}
		appendOne()
		for p, err := range db.Pages(within(t), what, at) {
			before := next["s-1"]
			take(p, err)
			if next["s-1"] > before {
				appendOne()
				if next["s-1"] == 503 {
					break
				}
			}
		}
		if rest, _ := allPages(t, db, what, at); len(rest) != 1 || rest[0].Version != 503 {
			t.Errorf("%+v: behind the position of a new page come %+v, want version 503", what, rest)
		}
	}
}

func TestPages_EmptyPageMovesThePosition(t *testing.T) {
	db, what := clienttest.New(t), client.All().Events("Wanted")
	var last string
	for p, err := range db.Pages(within(t), what, client.Start) {
		noError(t, err)
		if len(p.Events) > 0 || p.More {
			t.Fatalf("got %+v, want an empty last page", p)
		}
		if last != "" {
			reached, err := client.Reached(p.Position, last)
			noError(t, err)
			if reached {
				break
			}
			continue
		}
		_, last, err = db.Commit(within(t), client.NewEvent{Stream: "a", Name: "Other"})
		noError(t, err)
	}
}

func TestPages_UserWhoMayReadOnlyTheStreams(t *testing.T) {
	users, err := access.Parse("app " + access.HashOf("secret").String() + " read=s-1,s-2 write=*\n")
	noError(t, err)
	store, err := node.OpenMemory(node.Options{SegmentSize: 1 << 20, Users: users})
	noError(t, err)
	ln := tcp.NewLocal()
	server := tcp.Serve(store, ln, tcp.Options{})
	db, err := client.New(client.Options{Addr: "local:0", Dial: ln.Dial, User: "app", Password: "secret"})
	noError(t, err)
	defer func() { noError(t, errors.Join(db.Close(), server.Shutdown(context.Background()), store.Close())) }()
	appendVaried(t, db)
	events, end := allPages(t, db, client.Streams("s-1", "s-2"), client.Start)
	if rest, _ := allPages(t, db, client.Streams("s-1", "s-2"), end); len(events) != 1000 || len(rest) > 0 {
		t.Errorf("%d events, and %d behind the last page; want 1000 and none", len(events), len(rest))
	}
}

// The page that was read ahead does not hide the end of the context or of the client.
func TestPages_EndsWithAnError(t *testing.T) {
	db := clienttest.New(t)
	appendVaried(t, db)
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	f := func(ctx context.Context, end func(), want error) {
		t.Helper()
		var errs []error
		for _, err := range db.Pages(ctx, client.All(), client.Start) {
			errs = append(errs, err)
			end()
		}
		if len(errs) != 2 || errs[0] != nil || !errors.Is(errs[1], want) {
			t.Errorf("the pages have the errors %v, want none and %v", errs, want)
		}
	}
	f(ctx, cancel, context.Canceled)
	f(within(t), func() { db.Close() }, client.ErrClosed)
}

// EPREAD returns all streams of a partition, so the client has to leave out the others.
func TestPages_StreamNamedTwice(t *testing.T) {
	db, what := clienttest.New(t), client.Streams("{a}1", "{a}1")
	_, err := db.AppendAll(within(t),
		client.NewEvent{Stream: "{a}1", Name: "E"}, client.NewEvent{Stream: "{a}2", Name: "E"})
	noError(t, err)
	events, _ := allPages(t, db, what, client.Start)
	for e, err := range db.Follow(within(t), what.UntilEnd(), client.Start) {
		noError(t, err)
		events = append(events, e)
	}
	var streams []string
	for _, e := range events {
		streams = append(streams, e.Stream)
	}
	if !slices.Equal(streams, []string{"{a}1", "{a}1"}) {
		t.Errorf("Pages and then Follow return events of %q, want one of {a}1 each", streams)
	}
}

// A node takes a number for a version, and then sends no positions.
func TestUntilEnd_FromAVersion(t *testing.T) {
	db := clienttest.New(t)
	appendVaried(t, db)
	what := client.Streams("s-1").UntilEnd().OnPassed(func(position string) error {
		return fmt.Errorf("OnPassed got %q", position)
	})
	for from, want := range map[string]int{"0": 500, "498": 2, "500": 0} {
		got := 0
		for _, err := range db.Follow(within(t), what, from) {
			noError(t, err)
			got++
		}
		if got != want {
			t.Errorf("%d events from version %s, want %d", got, from, want)
		}
	}
	// A program would store the missing position as Start.
	for p, err := range db.Pages(within(t), what, "498") {
		if !errors.Is(err, client.ErrReply) {
			t.Errorf("got a page at %q and the error %v, want ErrReply", p.Position, err)
		}
	}
}
