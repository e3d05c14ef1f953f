package evaluation

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/replica/internal/timekeeping"
	"sierradb/vfs"
)

// model compares an evaluator on a real bucket with a list of the accepted appends.
type model struct {
	Replica
	e        *Evaluator
	log      *bucket.Bucket
	env      *actor.Env
	sent     []event.Transaction
	accepted []*event.Append // that of entry i+1
	proposed []segment.Entry // not applied yet
	noSpace  error
}

func (*model) AdmitOwnEvent(*actor.Env, *event.Transaction) error { return nil }
func (m *model) Pending(index uint64) *event.Append               { return m.accepted[index-1] }
func (m *model) Reserve(*actor.Env, int, int64, bool) error       { return m.noSpace }
func (*model) Time(*actor.Env) timekeeping.Time                   { return timekeeping.Time{} }
func (*model) NoteSet(actor.Instant, int64)                       {}

func TestEvaluate_Model(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log, err := bucket.Open(vfs.NewMem(vfs.MemOptions{}), "b",
			bucket.Options{Buckets: 1, Partitions: 1, SegmentSize: 1 << 16, Format: segment.FormatNewest})
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		m := &model{log: log, env: &actor.Env{Hooks: actor.NoHooks{}, Rand: actor.NewRand(1)}}
		m.e = New(log, m, m, Options{Partitions: 1})
		t.Repeat(map[string]func(*rapid.T){"batch": m.batch, "apply": m.apply})
	})
}

func one[T any](t *rapid.T, values ...T) T { return rapid.SampledFrom(values).Draw(t, "") }

func (m *model) batch(t *rapid.T) {
	behind := len(m.accepted)
	m.e.Begin(uint64(behind))
	defer m.e.Keep()
	for range one(t, 1, 2, 4) {
		m.noSpace = one(t, nil, nil, nil, event.ErrDiskFull)
		m.evaluate(t, &event.Append{Transaction: m.draw(t)})
	}
	switch one(t, "propose", "propose", "propose", "drop", "step down") {
	case "drop":
		m.e.Undo()
		m.accepted = m.accepted[:behind]
	case "step down":
		m.e.Reset()
		m.accepted, m.proposed = m.accepted[:m.log.Applied()], nil
	default:
		data, ends := m.e.Entries()
		start := 0
		for i, end := range ends {
			m.proposed = append(m.proposed, segment.Entry{
				Kind: segment.Transaction, Term: 1, Index: uint64(behind + i + 1), Data: slices.Clone(data[start:end]),
			})
			start = end
		}
	}
}

func (m *model) apply(t *rapid.T) {
	if len(m.proposed) == 0 {
		return
	}
	if err := errors.Join(m.log.Append(m.proposed[:1]), m.log.Apply(m.proposed[0])); err != nil {
		t.Fatal(err)
	}
	m.proposed = m.proposed[1:]
	m.e.DropApplied()
}

// draw returns a new transaction, or an earlier one with at most one change.
func (m *model) draw(t *rapid.T) event.Transaction {
	if len(m.sent) > 0 && one(t, false, true) {
		txn := one(t, m.sent...)
		txn.Events = slices.Clone(txn.Events)
		ev := &txn.Events[0]
		one(t, func() {}, func() { ev.Payload = []byte("x") }, func() { ev.Metadata = []byte("x") },
			func() { ev.Timestamp++ }, func() { ev.Tags, _ = event.NewTags("x") }, func() { txn.Events = txn.Events[:1] })()
		return txn
	}
	txn := event.Transaction{ID: uuid.UUID{1, byte(len(m.sent)), byte(len(m.sent) >> 8)}, Tick: 1}
	for i := range one[byte](t, 1, 2) {
		ev := event.NewEvent{ID: txn.ID, GivenID: true, GivenTime: true, Stream: one(t, "a", "b"), Name: one(t, "A", "B")}
		ev.ID[15] = i
		ev.Expected = one(t, event.Expected{}, event.Expected{}, event.Expected{Kind: event.Empty}, event.At(0), event.At(1))
		txn.Events = append(txn.Events, ev)
	}
	txn.Unless = one(t, nil, nil, &event.AppendCondition{Filter: event.Filter{Names: []string{"B"}}})
	m.sent = append(m.sent, txn)
	return txn
}

func (m *model) evaluate(t *rapid.T, a *event.Append) {
	want, like := m.expect(&a.Transaction)
	got := m.e.Evaluate(m.env, a)
	if got.Outcome != want.Outcome || got.Index != want.Index || !errors.Is(got.Err, want.Err) {
		t.Fatalf("%+v: got %v, want %v", a.Transaction, got, want)
	}
	if like != nil && (a.First != like.First || !slices.Equal(a.Assigned, like.Assigned)) {
		t.Fatalf("got %d %v, want %d %v", a.First, a.Assigned, like.First, like.Assigned)
	}
	if got.Outcome == Await && !a.Repeated {
		m.accepted = append(m.accepted, a)
	}
}

// expect states rule S13 and the contracts D4 and D14 for a list.
func (m *model) expect(txn *event.Transaction) (Verdict, *event.Append) {
	var result event.Append
	var matched []uint64
	next, changedAt := map[string]event.Version{}, map[string]uint64{}
	for i, a := range m.accepted {
		index, repeated := uint64(i+1), Await
		if index <= m.log.Applied() {
			index, repeated = 0, Answer
		}
		if reflect.DeepEqual(a.Transaction.Events, txn.Events) {
			return Verdict{Outcome: repeated, Index: index}, a
		} else if a.Transaction.ID == txn.ID {
			return refuse(event.ErrIDConflict, index), nil
		}
		for _, ev := range a.Transaction.Events {
			result.First++
			next[ev.Stream]++
			changedAt[ev.Stream] = index
			if txn.Unless != nil && ev.Name == "B" {
				matched = append(matched, index)
			}
		}
	}
	if matched != nil {
		return refuse(event.ErrMatched, matched[0]), nil
	}
	for _, ev := range txn.Events {
		if !ev.Expected.Holds(next[ev.Stream]) {
			return refuse(event.ErrWrongVersion, changedAt[ev.Stream]), nil
		}
		result.Assigned = append(result.Assigned,
			event.Assigned{ID: ev.ID, Version: next[ev.Stream], Timestamp: ev.Timestamp})
		next[ev.Stream]++
	}
	if m.noSpace != nil {
		return Verdict{Outcome: NoSpace, Err: m.noSpace}, nil
	}
	return Verdict{Outcome: Await, Index: uint64(len(m.accepted) + 1)}, &result
}
