package client_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

var everyEvent = client.Snapshots{Revision: "test-1", Every: 1}

func unchanged[S any](state S, _ client.Event) (S, error) { return state, nil }

// loadWith returns the error of a load with an initial state.
func loadWith[S any](t *testing.T, db *client.Client, initial func() S, snapshots client.Snapshots) error {
	a := client.Aggregate[S]{Initial: initial, Evolve: unchanged[S], Snapshots: snapshots}
	_, err := client.Load(within(t), db, client.StreamID{ID: "a"}, a)
	return err
}

func TestLoad_RefusesAStateThatIsSharedOrCannotBeStored(t *testing.T) {
	type line struct{ cents int }
	type cart struct {
		Lines  map[string]line
		Opened time.Time
	}
	type tree struct {
		Planted  time.Time
		Children []tree
	}
	db, none := clienttest.New(t), client.Snapshots{}
	f := func(err error, text string) {
		t.Helper()
		wantError(t, err, client.ErrInvalidArg, text)
	}
	shared := cart{Lines: map[string]line{"tea": {cents: 1}}}
	f(loadWith(t, db, func() cart { return shared }, none), "share memory")
	f(loadWith(t, db, func() *cart { return &shared }, none), "share memory")
	f(loadWith(t, db, func() *cart { return new(shared) }, none), "share memory")
	f(loadWith[cart](t, db, nil, everyEvent), "the field Lines.cents")
	f(loadWith(t, db, func() any { return 1 }, everyEvent), "does not come back from JSON")
	f(loadWith[int](t, db, nil, client.Snapshots{Every: 100}), "needs a Revision")
	f(loadWith[int](t, db, nil, client.Snapshots{Revision: "test-1"}), "as Every")
	_, err := client.Load(within(t), db, client.StreamID{ID: "a"}, client.Aggregate[int]{})
	f(err, "no Evolve")

	noError(t, loadWith(t, db, func() *cart { return &cart{Lines: map[string]line{}, Opened: time.Now()} }, none))
	noError(t, loadWith(t, db, func() tree { return tree{Children: []tree{}} }, everyEvent))
}

func TestDecideAggregate_UsesNoSnapshotThatWouldChangeTheState(t *testing.T) {
	var log strings.Builder
	db, ctx, stream := open(t, serve(t).addr, loggingTo(&log)), within(t), client.StreamID{ID: "a"}
	_, err := db.Append(ctx, client.NewEvent{Stream: "a", Name: "N"})
	noError(t, err)

	type hidden struct {
		Count int `json:"-"`
	}
	hiding := client.Aggregate[hidden]{Snapshots: everyEvent}
	hiding.Evolve = func(s hidden, _ client.Event) (hidden, error) { return hidden{s.Count + 1}, nil }
	_, err = client.DecideAggregate(ctx, db, stream, hiding, func(hidden) ([]client.NewEvent, error) { return nil, nil })
	noError(t, err)
	if _, found, err := db.StreamVersion(ctx, "snapshot-{a}"); found || err != nil {
		t.Errorf("a snapshot without the count is written: %v", err)
	}

	byName := client.Aggregate[map[string]int]{Snapshots: everyEvent}
	byName.Evolve = func(map[string]int, client.Event) (map[string]int, error) { return map[string]int{"N": 1}, nil }
	db = db.WithStrict(false) // a client refuses a second aggregate with one revision
	_, err = client.DecideAggregate(ctx, db, stream, byName, func(state map[string]int) ([]client.NewEvent, error) {
		clear(state) // the snapshot is already written
		return nil, nil
	})
	noError(t, err)
	loaded, err := client.Load(ctx, db, stream, hiding)
	if err != nil || loaded.State.Count != 1 || loaded.Expected() != client.Exactly(0) {
		t.Errorf("after a snapshot of another type, the load gives %+v, %v", loaded, err)
	}
	wantLog(t, &log, "does not come back from JSON", "does not fit the type of the state")
}

func TestLoad_ReturnsTheErrorOfEvolve(t *testing.T) {
	db, unknown := clienttest.New(t), errors.New("unknown event")
	_, err := db.Append(within(t), client.NewEvent{Stream: "a", Name: "N"})
	noError(t, err)
	a := client.Aggregate[int]{Evolve: func(int, client.Event) (int, error) { return 1, unknown }}
	_, err = client.Load(within(t), db, client.StreamID{ID: "a"}, a)
	wantError(t, err, unknown, "")
}

// isSnapshotted reports whether a decision stores a state, which is also the initial one.
func isSnapshotted[S any](t *testing.T, db *client.Client, state func() S) bool {
	t.Helper()
	ctx, stream := within(t), client.StreamID{ID: uuid.NewString()}
	_, err := db.Append(ctx, client.NewEvent{Stream: stream.ID, Name: "N"})
	noError(t, err)
	a := client.Aggregate[S]{Initial: state, Evolve: unchanged[S], Snapshots: everyEvent}
	_, err = client.DecideAggregate(ctx, db, stream, a, func(S) ([]client.NewEvent, error) { return nil, nil })
	noError(t, err)
	_, found, err := db.StreamVersion(ctx, "snapshot-{"+stream.ID+"}")
	noError(t, err)
	return found
}

// A ring points to itself, also after decoding.
type ring struct{ next *ring }

func (*ring) MarshalJSON() ([]byte, error) { return []byte("{}"), nil }

func (r *ring) UnmarshalJSON([]byte) error {
	r.next = r
	return nil
}

func TestDecideAggregate_SnapshotSplitsNoObject(t *testing.T) {
	type state struct {
		Open       *int
		All, Some  []int
		Pointers   map[string]*int
		Anything   []any
		Ring       *ring
		WithNoSize []*struct{}
	}
	var log strings.Builder
	db := open(t, serve(t).addr, loggingTo(&log))
	f := func(want bool, change func(*state)) {
		t.Helper()
		got := isSnapshotted(t, db, func() state {
			s := state{Open: new(1), All: []int{1, 2, 3}}
			change(&s)
			return s
		})
		if got != want {
			t.Errorf("a snapshot is written: %t, expected %t", got, want)
		}
	}
	f(false, func(s *state) { s.Pointers = map[string]*int{"a": s.Open} })
	f(false, func(s *state) { s.Open = &s.All[2] })
	f(false, func(s *state) { s.Some = s.All[1:] })
	f(false, func(s *state) { s.Anything = slices.Repeat([]any{map[string]any{}}, 2) })
	wantLog(t, &log, "holds one object twice")

	f(true, func(s *state) { s.Pointers = map[string]*int{"a": new(1), "b": nil, "c": nil} })
	f(true, func(s *state) { s.All, s.Some = s.All[:1:1], s.All[1:] })
	f(true, func(s *state) { s.All, s.Some = []int{}, []int{} })
	f(true, func(s *state) { s.WithNoSize = []*struct{}{{}, {}} })
	f(true, func(s *state) {
		s.Ring = new(ring)
		s.Ring.next = s.Ring
	})
}

func TestLoad_RefusesTwoAggregatesWithOneRevision(t *testing.T) {
	addr := serve(t).addr
	f := func(want int, evolves ...func(int, client.Event) (int, error)) {
		t.Helper()
		db, refusals := open(t, addr), 0
		defer db.Close()
		for _, evolve := range slices.Repeat(evolves, 2) {
			a := client.Aggregate[int]{Evolve: evolve, Snapshots: everyEvent}
			if _, err := client.Load(within(t), db, client.StreamID{ID: "a"}, a); err != nil {
				wantError(t, err, client.ErrInvalidArg, "the same revision")
				refusals++
			}
		}
		if refusals != want {
			t.Errorf("got %d refusals, want %d", refusals, want)
		}
	}
	counting := func() func(int, client.Event) (int, error) {
		return func(count int, _ client.Event) (int, error) { return count + 1, nil }
	}
	typed := func(evolve func(int, client.Typed[payment]) int) func(int, client.Event) (int, error) {
		return client.NewEvolver(client.Evolve(paid, evolve)).Evolve
	}
	f(2, unchanged[int], counting())
	f(2, typed(plusCents), typed(plusOne))
	f(0, counting(), counting())
	f(0, typed(plusCents), client.NewEvolver(client.Evolve(paid, plusCents)).Evolve)
}

func TestLoad_AtAVersionReadsNoLaterPage(t *testing.T) {
	testModel(t, func(t *modelTest) {
		for range 3 {
			t.append("a", "N", 1000)
		}
		counter := client.Aggregate[int]{Evolve: func(n int, _ client.Event) (int, error) { return n + 1, nil }}
		loaded, err := client.Load(t.Context(), t.db, client.StreamID{ID: "a"}, counter.At(9))
		if reads := t.sent.count("EREAD"); err != nil || loaded.State != 10 || reads != 1 {
			t.Errorf("Load() = %+v, %v after %d reads", loaded, err, reads)
		}
		_, err = client.Load(t.Context(), t.db, client.StreamID{ID: "a"}, counter.At(math.MaxUint64))
		t.wantError(err, client.ErrNotFound, "has no version")
	})
}

func TestDecideAggregate_RecognizesARepeatBeforeAnUnreadableEvent(t *testing.T) {
	db, ctx := clienttest.New(t), within(t)
	wallet := client.Aggregate[int]{Evolve: client.NewEvolver(client.Evolve(paid, plusCents)).Evolve}
	pay := func(int) ([]client.NewEvent, error) { return []client.NewEvent{paid.New("a", payment{})}, nil }
	decide := func(request uuid.UUID) (client.Outcome, error) {
		return client.DecideAggregate(ctx, db.OnceForRequest(request), client.StreamID{ID: "a"}, wallet, pay)
	}
	request := uuid.New()
	_, err := decide(request)
	noError(t, err)
	_, err = db.Append(ctx, client.NewEvent{Stream: "a", Name: "Frozen"})
	noError(t, err)
	if outcome, err := decide(request); err != nil || !outcome.Repeated {
		t.Errorf("the repeat got %+v, %v", outcome, err)
	}
	_, err = decide(uuid.New())
	wantError(t, err, client.ErrUnreadable, "has no case")
}

func TestEraseSnapshots_OfAStreamThatCanHaveNone(t *testing.T) {
	db, ctx := clienttest.New(t), within(t)
	stream := client.StreamID{ID: strings.Repeat("a", 255)}
	_, err := db.Append(ctx, client.NewEvent{Stream: stream.ID, Name: "N"})
	noError(t, err)
	_, err = db.TrimBefore(ctx, stream, 1)
	noError(t, err)
	if got, err := db.EraseSnapshots(ctx, stream); err != nil || got.FirstVersion != 0 || got.Position == "" {
		t.Errorf("EraseSnapshots() = %+v, %v", got, err)
	}
}

func TestLoad_UsesNoSnapshotThatLacksAField(t *testing.T) {
	type before struct{ Last struct{ Name string } }
	type after struct {
		Last struct {
			Name  string
			Count int
		}
	}
	var log strings.Builder
	db, ctx, stream := open(t, serve(t).addr, loggingTo(&log)), within(t), client.StreamID{ID: "s"}
	_, err := db.AppendAll(ctx, client.NewEvent{Stream: "s", Name: "A"}, client.NewEvent{Stream: "s", Name: "B"})
	noError(t, err)
	snapshots := client.Snapshots{Revision: "last-1", Every: 1}
	older := client.Aggregate[before]{Snapshots: snapshots, Evolve: func(s before, e client.Event) (before, error) {
		s.Last.Name = e.Name
		return s, nil
	}}
	newer := client.Aggregate[after]{Snapshots: snapshots, Evolve: func(s after, e client.Event) (after, error) {
		s.Last.Name = e.Name
		s.Last.Count++
		return s, nil
	}}
	_, err = client.DecideAggregate(ctx, db, stream, older, func(before) ([]client.NewEvent, error) { return nil, nil })
	noError(t, err)
	db = db.WithStrict(false) // it stands for the client of another release
	if got, err := client.Load(ctx, db, stream, newer); err != nil || got.State.Last.Count != 2 {
		t.Errorf("Load() = %+v, %v, want the count 2", got, err)
	}
	wantLog(t, &log, "a snapshot lacks a field")
	_, err = db.TrimBefore(ctx, stream, 1)
	noError(t, err)
	_, err = client.Load(ctx, db, stream, newer)
	wantError(t, err, client.ErrIncompleteHistory, "give it TrustSnapshots")
	newer.TrustSnapshots = true
	if got, err := client.Load(ctx, db, stream, newer); err != nil || got.State.Last.Name != "B" {
		t.Errorf("Load() = %+v, %v, want the state of the snapshot", got, err)
	}
}

func TestLoad_PassesOverASnapshotThatItCannotReadWhole(t *testing.T) {
	var log strings.Builder
	db := open(t, serve(t).addr, loggingTo(&log))
	for i, c := range []struct {
		payload string
		want    int
	}{
		{`{"Quantity":70,"Currency":"EUR"}`, 70},
		{`{"Quantity":70,"Currency":"EUR","Reserved":3}`, 1},
		{`{"Quantity":12.5e-9,"Currency":"EUR"}`, 1},
	} {
		revision := fmt.Sprint("line-", i)
		got, err := client.Load(within(t), db, appendSnapshot(t, db, revision, c.payload), client.Aggregate[orderLine]{
			Initial:   func() orderLine { return orderLine{1, "EUR"} },
			Evolve:    unchanged[orderLine],
			Snapshots: client.Snapshots{Revision: revision, Every: 1}, TrustSnapshots: true,
		})
		if err != nil || got.State.Quantity != c.want || strings.Contains(log.String(), "12.5") {
			t.Errorf("%s gives %+v, %v, and logs %s", c.payload, got, err, &log)
		}
	}
}

// appendSnapshot stores the snapshot that another language has made after the one event of a stream, and has marked.
func appendSnapshot(t *testing.T, db *client.Client, revision, payload string) client.StreamID {
	t.Helper()
	e := client.NewEvent{Stream: uuid.NewString(), Name: "Added", ID: uuid.New()}
	_, err := db.Append(t.Context(), e)
	noError(t, err)
	const about = `{"stream":%q,"revision":%q,"version":0,"id":"%s","inexact":"state.Count"}`
	_, err = db.Append(t.Context(), client.NewEvent{
		Stream: "snapshot-{" + e.Stream + "}", Name: "Snapshot", Payload: []byte(payload),
		Metadata: fmt.Appendf(nil, about, e.Stream, revision, e.ID),
	})
	noError(t, err)
	return client.StreamID{ID: e.Stream}
}

func TestLoad_EachAggregateWarnsOfAnInexactSnapshotUnlessItTrustsIt(t *testing.T) {
	type tally struct{ Count int }
	var log strings.Builder
	db := open(t, serve(t).addr, loggingTo(&log))
	f := func(revision, payload string, trusts bool, want int, warning string) {
		t.Helper()
		log.Reset()
		got, err := client.Load(within(t), db, appendSnapshot(t, db, revision, payload), client.Aggregate[tally]{
			Evolve:    func(s tally, _ client.Event) (tally, error) { return tally{s.Count + 1}, nil },
			Snapshots: client.Snapshots{Revision: revision, Every: 1}, TrustSnapshots: trusts,
		})
		if err != nil || got.State.Count != want || strings.Contains(log.String(), revision) != (warning != "") {
			t.Errorf("%s gives %+v, %v, and logs %q", revision, got, err, &log)
		}
		wantLog(t, &log, warning)
	}
	for _, name := range []string{"cart", "stock"} {
		f(name+"-1", `{"Count":70}`, false, 1, "correct state.Count in that program")
		f(name+"-2", `{"Count":70}`, true, 70, "")
		f(name+"-3", `{}`, true, 1, "lacks a field")
		f(name+"-4", `{"Sum":70}`, true, 1, "does not fit")
	}
}
