package client_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/internal/testkit/proxytest"
	"sierradb/node"
)

// A packingProxy counts packed appends, and the questions whether the node takes them.
type packingProxy struct {
	addr              string
	packed, questions atomic.Int64
	isPlain           atomic.Bool // the node seems to have modules of its own, which take no packed appends
	dropsReply        atomic.Bool // the next one, with its connection
}

func newPackingProxy(t *testing.T, server string) *packingProxy {
	p := new(packingProxy)
	p.addr = proxytest.Start(t, server, func(c *proxytest.Conn, data []byte, isRequest bool) []byte {
		switch {
		case isRequest:
			p.packed.Add(int64(bytes.Count(data, []byte("\r\nPACKED\r\n"))))
			p.questions.Add(int64(bytes.Count(data, []byte("\r\nDOCS\r\n"))))
		case p.dropsReply.Swap(false):
			c.Close()
			return nil
		case p.isPlain.Load():
			return bytes.ReplaceAll(data, []byte("PACKED"), []byte("OTHERS"))
		}
		return data
	})
	return p
}

func fourEvents(stream string) []client.NewEvent {
	return slices.Repeat([]client.NewEvent{{Stream: stream, Name: "N"}}, 4)
}

// learnForm returns when the only connection of a client knows whether its node takes packed appends.
func learnForm(t *testing.T, db *client.Client) {
	t.Helper()
	_, err := db.AppendAll(within(t), fourEvents("first")...)
	noError(t, err)
	noError(t, db.Ping(within(t)))
}

func TestPackedAppends_GiveTheResultsOfPlainOnes(t *testing.T) {
	type seat struct{ Row int }
	sold := client.EventType[seat]{Name: "Sold", Schema: 2, Tags: func(seat) []string { return []string{"seat", "seat"} }}
	transaction := func(n byte, change func(last *client.NewEvent)) []client.NewEvent {
		events := []client.NewEvent{
			{Stream: fmt.Sprint("{s}", n), Name: "Größe", Expected: client.Empty, Payload: bytes.Repeat([]byte{n}, 200)},
			{Stream: fmt.Sprint("{s}", n), Name: "N", Expected: client.Exactly(0), Metadata: []byte{0}},
			sold.New("{s}seats", seat{7}),
			{Stream: "{s}seats", Name: "N", Expected: client.Exists},
		}
		for i := range events {
			events[i].ID, events[i].Time = uuid.UUID{n, byte(i)}, time.UnixMilli(1e12+int64(i))
		}
		if change != nil {
			change(&events[3])
		}
		return events
	}
	run := func(isPlain, usesTicks bool) (results []string, p *packingProxy) {
		p, ctx := newPackingProxy(t, serve(t).addr), within(t)
		p.isPlain.Store(isPlain)
		db := open(t, p.addr, func(o *client.Options) { o.AppendToLeaders = usesTicks })
		defer db.Close()
		learnForm(t, db)
		note := func(placed []client.Appended, position string, err error) {
			results = append(results, fmt.Sprintf("%+v %t %T %v", placed, position != "", err, err))
		}
		events := transaction(1, nil)
		note(db.Commit(ctx, events...))
		note(db.Commit(ctx, events...))
		if !reflect.DeepEqual(events, transaction(1, nil)) {
			t.Errorf("the caller's events are now %+v", events)
		}
		query := client.Query{Prefixes: []string{"{s}"}, Items: []client.QueryItem{{Tags: []string{"seat"}}}}
		note(db.AppendUnless(ctx, "{s}", query, 0, transaction(2, nil)...))
		note(db.AppendUnless(ctx, "{s}", query, 4, transaction(2, nil)...))
		placed, err := db.AppendTransaction(ctx, uuid.UUID{9}, transaction(3, nil)...)
		note(placed, "", err)
		for _, r := range db.PipelineAppends(ctx, transaction(4, nil), transaction(4, nil)[:1], transaction(5, nil)) {
			note(r.Events, "", r.Err)
		}
		for _, change := range []func(e *client.NewEvent){
			func(e *client.NewEvent) { e.Expected = client.Exactly(99) },
			func(e *client.NewEvent) { e.Expected = client.Exactly(1 << 63) },
			func(e *client.NewEvent) { e.Time = time.UnixMilli(-5) },
			func(e *client.NewEvent) { e.ID = uuid.UUID{1} },
			func(e *client.NewEvent) { e.ID = uuid.UUID{6} },
			func(e *client.NewEvent) { e.Name = "" },
			func(e *client.NewEvent) { e.Stream = "elsewhere" },
			func(e *client.NewEvent) { e.Tags = []string{strings.Repeat("x", 256)} },
			func(e *client.NewEvent) { e.Stream = "payload" },                          // the client refuses it
			func(e *client.NewEvent) { e.Tags = slices.Repeat([]string{"many"}, 256) }, // it stays plain
		} {
			note(db.Commit(ctx, transaction(6, change)...))
		}
		for e, err := range db.ScanStream(ctx, "{s}seats", client.ScanOptions{Backwards: true}) {
			noError(t, err)
			results = append(results, fmt.Sprint(e.ID, e.Name, e.Version, e.Time, e.Tags, e.Payload, string(e.Metadata)))
		}
		return results, p
	}
	plain, p := run(true, false)
	if p.packed.Load() != 0 || p.questions.Load() != 1 {
		t.Errorf("a node without packed appends got %d packed appends and %d questions", p.packed.Load(), p.questions.Load())
	}
	if stored := strings.Count(strings.Join(plain, "\n"), "<nil> <nil>"); stored != 7 {
		t.Errorf("%d appends have succeeded, want 7: %q", stored, plain)
	}
	for _, usesTicks := range []bool{false, true} {
		packed, p := run(false, usesTicks)
		if p.packed.Load() != 16 || p.questions.Load() != 1 {
			t.Errorf("a node got %d packed appends and %d questions", p.packed.Load(), p.questions.Load())
		}
		if !slices.Equal(packed, plain) {
			t.Errorf("packed:\n%s\nplain:\n%s", strings.Join(packed, "\n"), strings.Join(plain, "\n"))
		}
	}
}

// Behind one address, the next connection may lead to a node with other modules.
func TestPackedAppends_AreRetriedInTheFormOfTheNextNode(t *testing.T) {
	p, ctx := newPackingProxy(t, serve(t).addr), within(t)
	db := open(t, p.addr)
	learnForm(t, db)
	p.isPlain.Store(true)
	p.dropsReply.Store(true)
	placed, err := db.AppendAll(ctx, fourEvents("s")...)
	if err != nil || placed[3].Version != 3 || p.packed.Load() != 1 {
		t.Errorf("got %+v, %v after %d packed attempts", placed, err, p.packed.Load())
	}
}

// A server may have a module of its own in place of one of the two commands.
func TestPackedAppends_NeedBothCommands(t *testing.T) {
	p := newPackingProxy(t, proxytest.Start(t, serve(t).addr, func(_ *proxytest.Conn, data []byte, _ bool) []byte {
		return bytes.Replace(data, []byte("Added PACKED."), []byte("Added OTHERS."), 1)
	}))
	db := open(t, p.addr)
	learnForm(t, db)
	_, err := db.AppendAll(within(t), fourEvents("s")...)
	if err != nil || p.packed.Load() != 0 {
		t.Errorf("got %v after %d packed attempts", err, p.packed.Load())
	}
}

func TestPackedAppends_ReturnTheIDsThatTheClientHasMade(t *testing.T) {
	db, ctx := clienttest.New(t), within(t)
	learnForm(t, db)
	events := fourEvents("s")
	placed, err := db.AppendAll(ctx, events...)
	noError(t, err)
	placed = append(placed, db.PipelineAppends(ctx, events)[0].Events...)
	for e, err := range db.ScanStream(ctx, "s", client.ScanOptions{}) {
		noError(t, err)
		if a := placed[e.Version]; a.ID != e.ID || !a.Time.Equal(e.Time) || a.Sequence != e.Sequence {
			t.Errorf("%+v was appended as %+v", e, a)
		}
	}
	if len(placed) != 8 || events[0].ID != uuid.Nil {
		t.Errorf("%+v were appended as %+v", events, placed)
	}
}

func TestPackedAppends_HaveTheLimitsOfPlainOnes(t *testing.T) {
	f := func(limits resp3.Limits, count, payload int, want string) {
		t.Helper()
		db := clienttest.NewWith(t, node.Options{Session: commands.Options{Limits: limits}})
		learnForm(t, db)
		events := slices.Repeat([]client.NewEvent{{Stream: "s", Name: "N", Payload: make([]byte, payload)}}, count)
		if _, err := db.AppendAll(within(t), events...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%d events of %d bytes within %+v: got %v, want %q", count, payload, limits, err, want)
		}
	}
	f(resp3.Limits{Bulk: 1000}, 4, 1000, "<nil>")
	f(resp3.Limits{Bulk: 1000}, 4, 1001, "limits.bulk_bytes")
	f(resp3.Limits{Command: 4000}, 100, 1, "limits.command_bytes")
	f(resp3.Limits{Args: 100}, 100, 1, "limits.arguments")
}
