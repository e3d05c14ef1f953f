package client_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

func newOf[T any](data T) client.NewEvent { return client.EventType[T]{Name: "N"}.New("{s}a", data) }

func TestEventType_NewRefusesDataThatWouldChange(t *testing.T) {
	type lowerCase struct{ cents int }
	type embedsTime struct {
		time.Time
		Cents int
	}
	type first struct{ ID int }
	type second struct{ ID int }
	type ambiguous struct {
		first
		second
	}
	f := func(e client.NewEvent, text string) {
		t.Helper()
		wantError(t, e.Err(), client.ErrInvalidArg, text)
		if strings.Contains(fmt.Sprint(e.Err()), "secret") {
			t.Errorf("the error quotes the data: %v", e.Err())
		}
	}
	f(newOf([]lowerCase{{cents: 1}}), "the field cents")
	f(newOf(map[string]any{"n": 1<<62 + 1}), "json.RawMessage")
	f(newOf(embedsTime{Cents: 1}), "only the embedded field Time")
	f(newOf(ambiguous{first{1}, second{2}}), "data.first.ID does not come back")
	f(client.EventType[payment]{Name: "N", Skippable: []string{"*"}}.New("s", payment{}), "name each field")
	f(client.EventType[[]payment]{Name: "N", Skippable: []string{"Cents"}}.New("s", nil), `Cents as "cents"`)
	f(newOf(math.NaN()), "NaN")
	f(newOf[*payment](nil), "look for nil")
	f(newOf(json.RawMessage("null")), "look for nil")
	noError(t, newOf[[]int](nil).Err())
	f(newOf("secret\xff"), "UTF-8")
	f(newOf(price{"secret"}), "would not come back")
	f(client.EventType[int]{}.New("s", 1), "no Name")
	f(client.EventType[payment]{Name: "N", Upcasters: paid.Upcasters}.New("s", payment{}), "raise Schema")
	noError(t, newOf("\ufffd and \\ufffd").Err())
}

func TestEventType_EachAppendReturnsTheErrorOfNew(t *testing.T) {
	db, ctx := clienttest.New(t), within(t)
	events := []client.NewEvent{newOf(1.0), newOf(math.Inf(1))}
	decide := func([]client.Event) ([]client.NewEvent, error) { return events, nil }
	f := func(err error) {
		t.Helper()
		wantError(t, err, client.ErrInvalidArg, "would not come back")
		if _, hasCause := errors.AsType[*json.UnsupportedValueError](err); !hasCause {
			t.Errorf("%v lacks its cause", err)
		}
	}
	_, err := db.Append(ctx, events[1])
	f(err)
	_, err = db.AppendAll(ctx, events...)
	f(err)
	f(db.PipelineAppends(ctx, events)[0].Err)
	_, _, err = db.Decide(ctx, "{s}", client.Query{Prefixes: []string{"{s}"}}, decide)
	f(err)
	_, err = db.OnceForRequest(uuid.New()).DecideStream(ctx, client.StreamID{ID: "{s}a"}, decide)
	f(err)
	if _, found, err := db.StreamVersion(ctx, "{s}a"); found || err != nil {
		t.Errorf("the stream has an event: %t, %v", found, err)
	}
}

func TestEventType_RequiredFields(t *testing.T) {
	type base struct{ Kind string }
	type Extra struct{ Color string }
	type node struct {
		base
		*Extra
		Name     string          `json:"name"`
		Size     int             `json:"size,omitempty"`
		Count    int64           `json:"count,string"`
		Parent   uuid.NullUUID   `json:"parent"`
		Raw      json.RawMessage `json:"raw"`
		Point    *[2]int         `json:"point"`
		Children map[string]node `json:"children"`
		Cached   any             `json:"-"`
	}
	nodes := client.EventType[node]{Name: "N"}
	f := func(payload, missing string) {
		t.Helper()
		_, err := nodes.Read(client.Event{Name: "N", Payload: []byte(payload)})
		if missing == "" {
			noError(t, err)
		} else {
			wantError(t, err, client.ErrUnreadable, "its type: data"+missing+" ")
		}
	}
	const least = `"kind":"","name":"","count":"0","children":null`
	f(`{`+least+`}`, "")
	f(`{`+least+`,"size":null,"parent":null,"raw":{"a":[null]},"point":[1,2]}`, "")
	f(`{"name":"","count":"0","children":{}}`, ".Kind")
	f(`{"name":"a","count":"1","children":{},"color":"red"}`, ".Kind")
	f(`{"kind":"","name":"","count":"0"}`, ".children")
	f(`{`+least+`,"point":[1,2,3]}`, ".point")
	f(`{`+least+`,"point":[1,null]}`, ".point[]")
	f(`{`+least+`,"children":{"secret":{"kind":"","count":"0"}}}`, ".children[].name")
}

func TestEventType_FindsAMissingFieldAmongValuesThatAreNotZero(t *testing.T) {
	type pair struct{ A, B int }
	type order struct {
		ID       int
		Lines    []pair
		Pointer  *pair
		Optional pair `json:",omitzero"`
	}
	orders := client.EventType[order]{Name: "N"}
	for more, missing := range map[string]string{
		`"Lines":[{"A":1,"B":1},{"A":1}]`: "Lines[].B",
		`"Lines":[],"Pointer":{"A":1}`:    "Pointer.B",
		`"Lines":[],"Pointer":{}`:         "Pointer.A",
		`"Lines":[],"Optional":{}`:        "Optional.A",
		`"Pointer":null`:                  "Lines",
	} {
		payload := `{"ID":1,"Optional":{"A":1,"B":1},` + more + `}`
		if strings.Contains(more, "Optional") {
			payload = `{"ID":1,` + more + `}`
		}
		_, err := orders.Read(client.Event{Name: "N", Payload: []byte(payload)})
		wantError(t, err, client.ErrUnreadable, "data."+missing+" is missing")
	}
}

func TestEventType_NewWritesNoNullForAList(t *testing.T) {
	type lists struct {
		Bytes  []byte
		Text   string
		Lists  [][]int
		ByName map[string]int
		None   *int
	}
	got := newOf(lists{Text: `null"`, Lists: [][]int{nil, {1}}}).Payload
	if want := `{"Bytes":"","Text":"null\"","Lists":[[],[1]],"ByName":{},"None":null}`; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCases_PanicForAMistake(t *testing.T) {
	f := func(want string, declare func()) {
		t.Helper()
		defer func() {
			if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
				t.Errorf("got the panic %q, want %q", got, want)
			}
		}()
		declare()
	}
	type old struct{ euros int }
	f("two cases", func() { client.NewEvolver(client.Evolve(paid, plusCents), client.Ignore[int](paid)) })
	f("selects all events", func() { client.NewHandler(client.Ignore[client.Job](paid)) })
	f("only for NewProjection", func() { client.NewEvolver(client.IgnoreOthers[int]()) })
	f("no Name", func() { client.Evolve(client.EventType[payment]{}, plusCents) })
	f("the field euros", func() { client.Upcast(func(o old) int { return o.euros }) })
}

func plusCents(sum int, e client.Typed[payment]) int { return sum + e.Data.Cents }

func plusOne(count int, _ client.Typed[payment]) int { return count + 1 }

func TestEventType_SchemaJoinsTheLineage(t *testing.T) {
	db, ctx := clienttest.New(t), within(t)
	wallet := client.Aggregate[int]{Evolve: client.NewEvolver(client.Evolve(paid, plusCents)).Evolve}
	e := paid.New("s", payment{5})
	e.Metadata = []byte(`{"by":"desk"}`)
	_, err := db.OnceForRequest(uuid.New()).WithContent([]byte("a")).Commit(ctx, e)
	noError(t, err)
	loaded, err := client.Load(ctx, db, client.StreamID{ID: "s"}, wallet)
	if err != nil || loaded.State != 5 {
		t.Errorf("Load() = %+v, %v; want 5 cents", loaded, err)
	}
}

// Each release must read the events of the other one rightly, or refuse them.
func TestEventType_TwoReleasesSideBySide(t *testing.T) {
	type withNote struct {
		Cents int    `json:"cents"`
		Note  string `json:"note,omitempty"`
	}
	type renamed struct {
		Amount int `json:"amount"`
	}
	first := client.EventType[payment]{Name: "Paid"}
	adding := client.EventType[withNote]{Name: "Paid", Skippable: []string{"note"}}
	careless := client.EventType[renamed]{Name: "Paid"}
	renaming := client.EventType[renamed]{Name: "Paid", Schema: 2, Upcasters: map[int]client.Upcaster[renamed]{
		1: client.Upcast(func(old payment) renamed { return renamed{old.Cents} }),
	}}
	stored := clienttest.Given(t, first.New("s", payment{5}), adding.New("s", withNote{5, "tea"}),
		careless.New("s", renamed{5}), renaming.New("s", renamed{5}))
	f := func(read func(client.Event) (string, error), want ...string) {
		t.Helper()
		for i, e := range stored {
			if got := resultOf(read(e)); got != want[i] {
				t.Errorf("event %d is read as %q, want %q", i, got, want[i])
			}
		}
	}
	const refused = "unreadable"
	f(asText(first, nil, func(p payment) any { return p }).read, "{5}", "{5}", refused, refused)
	f(asText(adding, nil, func(p withNote) any { return p }).read, "{5 }", "{5 tea}", refused, refused)
	f(asText(careless, nil, func(p renamed) any { return p }).read, refused, refused, "{5}", refused)
	f(asText(renaming, nil, func(p renamed) any { return p }).read, "{5}", "{5}", refused, "{5}")
}

func TestHandler_ParksAnUnreadableEventWithoutItsData(t *testing.T) {
	var log strings.Builder
	db, ctx := open(t, serve(t).addr, loggingTo(&log)), within(t)
	handler := client.NewHandler(client.On(client.EventType[timing]{Name: "Timed"},
		func(context.Context, client.Job, client.Typed[timing]) error { return nil }))
	noError(t, db.CreateGroup(ctx, client.Group{Name: "g", From: client.Beginning, Events: handler.Names(), Tries: 1}))
	_, err := db.Append(ctx, client.NewEvent{Stream: "s", Name: "Timed", Payload: []byte(`{"at":"secret"}`)})
	noError(t, err)
	noError(t, db.Work(ctx, client.Worker{Group: "g", Handle: handler.Handle, UntilEnd: true}))
	var reasons string
	for job, err := range db.Parked(ctx, "g") {
		noError(t, err)
		reasons += job.Reason
		if cause := errors.Unwrap(handler.Handle(ctx, job)); !strings.Contains(fmt.Sprint(cause), "secret") {
			t.Errorf("the cause lacks the details: %v", cause)
		}
	}
	if !strings.Contains(reasons, "does not fit its type") || strings.Contains(reasons+log.String(), "secret") {
		t.Errorf("the group has the reason %q, and the log is %q", reasons, &log)
	}
}

func TestHandler_WarnsOfACaseThatItsGroupDoesNotSelect(t *testing.T) {
	var log strings.Builder
	db, ctx := open(t, serve(t).addr, loggingTo(&log)), within(t)
	handle := func(context.Context, client.Job, client.Typed[payment]) error { return nil }
	handler := client.NewHandler(client.On(paid, handle), client.On(client.EventType[payment]{Name: "Fee"}, handle))
	for name, events := range map[string][]string{"all": nil, "both": handler.Names(), "old": {paid.Name}} {
		noError(t, db.CreateGroup(ctx, client.Group{Name: name, From: client.Beginning, Events: events}))
		noError(t, db.Work(ctx, client.Worker{Group: name, Handle: handler.Handle, UntilEnd: true}))
	}
	wantLog(t, &log, "add Fee to its filter")
	wantLog(t, &log, "don't come again")
	if n := strings.Count(log.String(), "has a case"); n != 1 {
		t.Errorf("the log has %d warnings, want 1:\n%s", n, &log)
	}
}

func TestEvolver_ASnapshotHidesNoTypeThatItsWriterHasIgnored(t *testing.T) {
	var log strings.Builder
	db, ctx := open(t, serve(t).addr, loggingTo(&log)), within(t)
	db = db.WithStrict(false) // it stands for the clients of two releases
	fee, stream, calls := client.EventType[payment]{Name: "Fee"}, client.StreamID{ID: "s"}, 0
	counting := client.Evolve(paid, func(sum int, e client.Typed[payment]) int {
		calls++
		return plusCents(sum, e)
	})
	with := func(c client.Case[int]) client.Aggregate[int] {
		snapshots := client.Snapshots{Revision: "sum-1", Every: 1}
		return client.Aggregate[int]{Evolve: client.NewEvolver(counting, c).Evolve, Snapshots: snapshots}
	}
	older, newer := with(client.Ignore[int](fee)), with(client.Evolve(fee, plusCents))
	_, err := db.Append(ctx, paid.New("s", payment{Cents: 5}))
	noError(t, err)
	_, err = db.Append(ctx, fee.New("s", payment{Cents: 1}))
	noError(t, err)
	f := func(a client.Aggregate[int], want, wantCalls int) {
		t.Helper()
		_, err := client.DecideAggregate(ctx, db, stream, a, func(sum int) ([]client.NewEvent, error) {
			if sum != want || calls != wantCalls {
				t.Errorf("the state is %d after %d calls, want %d after %d", sum, calls, want, wantCalls)
			}
			return nil, nil
		})
		noError(t, err)
	}
	f(older, 5, 1)
	f(older, 5, 1)
	f(newer, 6, 2)
	wantLog(t, &log, "has ignored Fee")
}

func addTyped[T any](ctx context.Context, tx *sql.Tx, e client.Typed[T]) error {
	return addRow(ctx, tx, e.Event)
}

func TestNewProjection_NamesTheTypeThatChangesItsFilter(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.db = t.db.WithStrict(false) // it stands for the clients of several releases
		catchUp := func(more ...client.Case[*sql.Tx]) error {
			cases := append(more, client.On(paid, addTyped), client.Ignore[*sql.Tx](client.Forgotten))
			cases = append(cases, client.IgnoreOthers[*sql.Tx]())
			return t.define(client.NewProjection([]string{"s"}, cases...)).CatchUp(t.Context())
		}
		_, err := t.db.AppendAll(t.Context(), paid.New("s", payment{1}), noted.New("s", note{}))
		t.ok(err)
		untyped := client.Query{Prefixes: []string{"s"}, Items: []client.QueryItem{{Names: []string{"Paid"}}}}
		t.ok(t.define(sqlProjection{Query: untyped}).CatchUp(t.Context()))
		t.ok(catchUp())
		t.ok(catchUp(client.Ignore[*sql.Tx](noted)))
		t.wantRows(1)

		withNotes := client.On(noted, addTyped)
		billed := client.EventType[bill]{Name: "Billed"}
		withBills := client.On(billed, addTyped)
		t.wantError(catchUp(withNotes), client.ErrInvalidArg, "gained Noted, and its checkpoint has passed the event")
		t.wantError(catchUp(withNotes, withBills), client.ErrInvalidArg, "gained Billed, Noted, and its checkpoint has")

		_, err = t.db.Append(t.Context(), billed.New("s", bill{}))
		t.ok(err)
		err = catchUp(withBills)
		t.wantError(err, client.ErrInvalidArg, "gained Billed, and its checkpoint has passed no such event")
		_, statement, _ := strings.Cut(err.Error(), "run: ")
		t.exec(statement)
		t.ok(catchUp(withBills))
		t.wantRows(2)
	})
}

func TestNewProjection_IsStuckAtATypeWithoutACase(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.db = t.db.WithStrict(false) // it stands for the clients of several releases
		catchUp := func(more ...client.Case[*sql.Tx]) error {
			cases := append(more, client.On(paid, addTyped), client.Ignore[*sql.Tx](client.Forgotten))
			return t.define(client.NewProjection([]string{"s"}, cases...)).CatchUp(t.Context())
		}
		_, err := t.db.AppendAll(t.Context(), paid.New("s", payment{1}), noted.New("s", note{}))
		t.ok(err)
		t.wantError(catchUp(), client.ErrStuck, "has no case")
		t.ok(catchUp(client.IgnoreOthers[*sql.Tx]()))
		_, err = t.db.Append(t.Context(), paid.New("s", payment{1}))
		t.ok(err)
		t.ok(catchUp(client.Ignore[*sql.Tx](noted))) // from the checkpoint of a model that has selected by name
		t.wantRows(2)
	})
}

func TestEventType_NewEventsAreEqualAndShareNoMemory(t *testing.T) {
	type labeled struct{ Labels []string }
	kind := client.EventType[labeled]{Name: "N", Tags: func(l labeled) []string { return l.Labels }}
	labels := []string{"a"}
	e := kind.New("s", labeled{labels})
	labels[0] = "b"
	if want := kind.New("s", labeled{[]string{"a"}}); !reflect.DeepEqual(e, want) {
		t.Errorf("got %+v, want %+v", e, want)
	}
}

func TestNewProjection_TellsHandlersApart(t *testing.T) {
	testModel(t, func(t *modelTest) {
		f := func(handle func(context.Context, *sql.Tx, client.Typed[struct{}]) error) error {
			return t.define(client.NewProjection(nil, client.On(client.Forgotten, handle))).CatchUp(t.Context())
		}
		t.ok(f(addTyped))
		t.ok(f(addTyped))
		other := func(context.Context, *sql.Tx, client.Typed[struct{}]) error { return nil }
		t.wantError(f(other), client.ErrInvalidArg, "two handlers")
	})
}

func TestNewProjection_IsStuckAtAnUnreadableEvent(t *testing.T) {
	testModel(t, func(t *modelTest) {
		model := t.define(client.NewProjection(nil, client.On(paid, addTyped), client.On(client.Forgotten, addTyped)))
		_, err := t.db.Append(t.Context(), paid.New("s", payment{1}))
		t.ok(err)
		_, err = t.db.Forget(t.Context(), client.StreamID{ID: "s"})
		t.ok(err)
		t.ok(model.CatchUp(t.Context()))
		t.wantRows(1) // of the notice

		t.append("s", "Paid", 1)
		err = model.CatchUp(t.Context())
		t.wantError(err, client.ErrStuck, "does not fit its type")
		t.wantError(err, client.ErrUnreadable, "Correct this reader and deploy it. Only as a last resort")
	})
}

func BenchmarkEvolve(b *testing.B) {
	type order struct {
		Currency string `json:"currency"`
	}
	e := client.Event{Name: "Ordered", Payload: []byte(`{"id":"0123456789abcdef0123456789abcdef",` +
		`"customer":{"id":123456,"country":"DE"},"items":[{"sku":"SKU-123456","quantity":3,"price":12.30}],` +
		`"currency":"EUR","channel":"web","note":"leave at the front desk"}`)}
	untyped := func(count int, e client.Event) (int, error) { return count + 1, json.Unmarshal(e.Payload, new(order)) }
	typed := client.NewEvolver(client.Evolve(client.EventType[order]{Name: "Ordered", Unread: []string{"*"}},
		func(count int, _ client.Typed[order]) int { return count + 1 }))
	for name, evolve := range map[string]func(int, client.Event) (int, error){"untyped": untyped, "typed": typed.Evolve} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := evolve(0, e); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
