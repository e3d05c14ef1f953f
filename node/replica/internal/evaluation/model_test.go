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
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/node/replica/internal/timekeeping"
	"sierradb/vfs"
)

// own is the own partition of the model's bucket, whose clients have partition 0.
const own = 1

// model compares an evaluator on a real bucket with a list of the accepted appends.
type model struct {
	Replica
	e        *Evaluator
	log      *bucket.Bucket
	env      *actor.Env
	sent     []event.Transaction
	accepted []entry         // entry i+1 of the log
	proposed []segment.Entry // not applied yet
	noSpace  error
	time     timekeeping.Time

	inherited int  // entries of earlier leaders
	isStalled bool // an append has been told to wait for a record
}

type entry struct {
	*event.Append
	record deletion.Record // without a kind for the append of a client
	stored int64           // its commit time
}

func (*model) OwnEventProposed(*actor.Env)                  {}
func (*model) IsOnlyVoter() bool                            { return false }
func (m *model) Pending(index uint64) *event.Append         { return m.accepted[index-1].Append }
func (m *model) Reserve(*actor.Env, int, int64, bool) error { return m.noSpace }
func (m *model) Time(*actor.Env) timekeeping.Time           { return m.time }
func (*model) NoteSet(actor.Instant, int64)                 {}

func TestEvaluate_Model(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log, err := bucket.Open(vfs.NewMem(vfs.MemOptions{}), "b",
			bucket.Options{Buckets: 1, Partitions: 1, SegmentSize: 1 << 16, Format: one(t, segment.Format7, segment.Format8)})
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		m := &model{log: log, env: &actor.Env{Hooks: actor.NoHooks{}, Rand: actor.NewRand(1)}}
		m.e = New(log, m, m, Options{Partitions: 1})
		t.Repeat(map[string]func(*rapid.T){"batch": m.batch, "apply": m.apply, "apply all": m.applyAll})
	})
}

func one[T any](t *rapid.T, values ...T) T { return rapid.SampledFrom(values).Draw(t, "") }

func (m *model) batch(t *rapid.T) {
	behind := len(m.accepted)
	m.e.Begin(uint64(behind))
	defer m.e.End(one[int64](t, 0, 1<<20))
	now := today + one[int64](t, 0, 1, 10)*int64(behind) // clocks also go back
	doubt := one(t, status.ClockTrusted, status.ClockTrusted, status.ClocksDisagree)
	m.time = timekeeping.Time{Earliest: now, Latest: now + 5, Doubt: doubt}
	for range one(t, 1, 2, 4) {
		m.noSpace = one(t, nil, nil, nil, event.ErrDiskFull)
		m.evaluate(t, m.drawEntry(t))
	}
	switch one(t, "propose", "propose", "propose", "drop", "step down") {
	case "drop":
		m.e.Undo()
		m.accepted = m.accepted[:behind]
	case "step down":
		m.e.Reset()
		m.accepted, m.proposed = m.accepted[:m.log.Applied()], nil
		m.inherited = len(m.accepted)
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

func (m *model) applyAll(t *rapid.T) {
	for len(m.proposed) > 0 {
		m.apply(t)
	}
}

func (m *model) apply(t *rapid.T) {
	if len(m.proposed) == 0 {
		return
	}
	if err := errors.Join(m.log.Append(m.proposed[:1]), m.log.Apply(m.proposed[0])); err != nil {
		t.Fatal(err)
	}
	if got, want := m.log.Stored(), m.accepted[m.log.Applied()-1].stored; got != want {
		t.Fatalf("entry %d has the commit time %d, want %d", m.log.Applied(), got, want)
	}
	m.proposed = m.proposed[1:]
	m.e.DropApplied()
}

// drawEntry returns the append of a client, the erasure of an applied event, or a record that ends a hold.
func (m *model) drawEntry(t *rapid.T) entry {
	record := deletion.Record{Kind: one(t, "", "", "", "", deletion.Erase, deletion.Erase, deletion.Clock)}
	events := m.log.NextSequence(0)
	if record.Kind == "" || events == 0 {
		return entry{Append: &event.Append{Transaction: m.draw(t)}}
	}
	record.Event.Sequence = event.Sequence(rapid.IntRange(0, int(events)-1).Draw(t, "erased"))
	return entry{Append: m.e.RecordAppend(m.env, &record), record: record}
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
	next := m.nextVersions()
	for i := range one[byte](t, 1, 2, 2, 5) {
		ev := event.NewEvent{ID: txn.ID, GivenID: true, GivenTime: true, Stream: one(t, "a", "b"), Name: one(t, "A", "B")}
		ev.ID[15] = one(t, 10+i, 10+i, 10+i, 9-i, 10) // ascending, descending or the same
		ev.Expected = one(t, event.Expected{}, event.Expected{}, event.At(max(1, next[ev.Stream])-1),
			one(t, event.Expected{}, event.Expected{Kind: event.Empty}, event.At(0), event.At(1)))
		next[ev.Stream]++
		txn.Events = append(txn.Events, ev)
	}
	if name := one(t, "", "", "", "B", "B", event.ErasedName); name != "" {
		txn.Unless = &event.AppendCondition{Filter: event.Filter{Names: []string{name}}}
	}
	if !hasIDTwice(&txn) {
		m.sent = append(m.sent, txn)
	}
	return txn
}

func (m *model) nextVersions() map[string]event.Version {
	next := map[string]event.Version{}
	for _, a := range m.accepted {
		for _, ev := range a.Transaction.Events {
			next[ev.Stream]++
		}
	}
	return next
}

func hasIDTwice(txn *event.Transaction) bool {
	ids := map[uuid.UUID]bool{}
	for _, ev := range txn.Events {
		ids[ev.ID] = true
	}
	return len(ids) < len(txn.Events)
}

func (m *model) evaluate(t *rapid.T, a entry) {
	got := m.e.Evaluate(m.env, a.Append)
	want, like := m.expect(a)
	if got.Outcome != want.Outcome || got.Index != want.Index || got.Hold != want.Hold || !errors.Is(got.Err, want.Err) {
		t.Fatalf("%+v: got %+v, want %+v", a.Transaction, got, want)
	}
	if like != nil && (a.First != like.First || !slices.Equal(a.Assigned, like.Assigned)) {
		t.Fatalf("got %d %v, want %d %v", a.First, a.Assigned, like.First, like.Assigned)
	}
}

// expect returns the verdict on an append and its result, and adds what is accepted to the list.
func (m *model) expect(a entry) (Verdict, *event.Append) {
	m.isStalled = m.isStalled && m.isDeleting()
	if m.isStalled {
		return Verdict{Outcome: Stall}, nil
	}
	if hasIDTwice(&a.Transaction) {
		return answer(event.ErrInvalid), nil
	}
	if v, first := m.expectRetry(&a.Transaction); v.Outcome != Undecided {
		return v, first
	}
	if a.record.Kind == deletion.Clock && m.time.Doubt != status.ClockTrusted {
		return answer(event.ErrUnavailable), nil
	}
	if v := m.expectCondition(a.Transaction.Unless); v.Outcome != Undecided {
		return v, nil
	}
	var hold Verdict
	if m.needsHold(a) {
		record := deletion.Record{Kind: deletion.Hold}
		hold, _ = m.expectVersions(entry{Append: &event.Append{Transaction: record.Transaction(own)}, record: record})
		if hold.Outcome != Await {
			return hold, nil
		}
	}
	v, result := m.expectVersions(a)
	v.Hold = hold.Index
	return v, result
}

// expectRetry states rule S13. An erased event has no content that could differ.
func (m *model) expectRetry(txn *event.Transaction) (Verdict, *event.Append) {
	i := slices.IndexFunc(m.accepted, func(a entry) bool { return a.Transaction.ID == txn.ID })
	if i < 0 {
		return Verdict{}, nil
	}
	first := m.accepted[i].Append
	isSame := len(txn.Events) == len(first.Transaction.Events) &&
		(m.isErased(first.First) || reflect.DeepEqual(first.Transaction.Events, txn.Events))
	switch index := m.unapplied(i); {
	case !isSame:
		return refuse(event.ErrIDConflict, index), nil
	case index > 0:
		return Verdict{Outcome: Await, Index: index}, first
	}
	result := &event.Append{First: first.First, Assigned: slices.Clone(first.Assigned)}
	if m.isErased(first.First) {
		result.Assigned[0].Timestamp = 0
	}
	return answer(nil), result
}

// expectCondition states contract D14. A condition waits for a record that could change its verdict.
func (m *model) expectCondition(c *event.AppendCondition) (v Verdict) {
	if c == nil {
		return v
	}
	for i, a := range slices.Backward(m.accepted) {
		for j, ev := range a.Transaction.Events {
			if !isRecord(a) && m.isErased(a.First+event.Sequence(j)) {
				ev.Name = event.ErasedName
			}
			if ev.Name == c.Filter.Names[0] {
				v = refuse(event.ErrMatched, m.unapplied(i))
			}
		}
	}
	m.isStalled = m.isDeleting() && (v.Outcome == Refuse || c.Filter.Names[0] == event.ErasedName)
	if m.isStalled {
		return Verdict{Outcome: Stall}
	}
	return v
}

// needsHold states rule S29: a leader in doubt gives commit times only behind a hold record of its own.
func (m *model) needsHold(a entry) bool {
	isHolding := false
	for _, earlier := range m.accepted[m.inherited:] {
		isHolding = earlier.record.Kind == deletion.Hold || isHolding && earlier.record.Kind != deletion.Clock
	}
	return m.time.Doubt != status.ClockTrusted && m.getsCommitTime(a) && !isHolding
}

// expectVersions states contract D4: a refusal names the entry that it depends on.
func (m *model) expectVersions(a entry) (Verdict, *event.Append) {
	var result event.Append
	next, changedAt := map[string]event.Version{}, map[string]uint64{}
	for i, earlier := range m.accepted {
		a.stored = earlier.stored
		if isRecord(earlier) != isRecord(a) {
			continue
		}
		for _, ev := range earlier.Transaction.Events {
			result.First++
			next[ev.Stream]++
			changedAt[ev.Stream] = m.unapplied(i)
		}
	}
	for _, ev := range a.Transaction.Events {
		if !ev.Expected.Holds(next[ev.Stream]) {
			return refuse(event.ErrWrongVersion, changedAt[ev.Stream]), nil
		}
		result.Assigned = append(result.Assigned,
			event.Assigned{ID: ev.ID, Version: next[ev.Stream], Timestamp: ev.Timestamp})
		next[ev.Stream]++
	}
	switch {
	case m.noSpace != nil:
		return Verdict{Outcome: NoSpace, Err: m.noSpace}, nil
	case !m.getsCommitTime(a):
	case m.time.Doubt == status.ClockTrusted:
		a.stored = max(a.stored, m.time.Latest)
	default:
		a.stored = max(a.stored, m.time.Earliest)
	}
	if isRecord(a) {
		result.Assigned[0].Timestamp = a.stored
	}
	m.accepted = append(m.accepted, a)
	return Verdict{Outcome: Await, Index: uint64(len(m.accepted))}, &result
}

func isRecord(a entry) bool { return a.record.Kind != "" }

func (m *model) getsCommitTime(a entry) bool {
	return m.log.Format() >= segment.Format8 || isRecord(a) || slices.ContainsFunc(m.accepted, isRecord)
}

func (m *model) isDeleting() bool { return slices.ContainsFunc(m.accepted[m.log.Applied():], isRecord) }

func (m *model) isErased(sequence event.Sequence) bool {
	return slices.ContainsFunc(m.accepted[:m.log.Applied()], func(a entry) bool {
		return a.record.Kind == deletion.Erase && a.record.Event.Sequence == sequence
	})
}

// unapplied returns the index of accepted[i], or 0 if that entry is applied.
func (m *model) unapplied(i int) uint64 {
	if uint64(i) < m.log.Applied() {
		return 0
	}
	return uint64(i + 1)
}
