package session

import (
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/flow"
)

// benchStore answers every append at once and remembers nothing.
type benchStore struct {
	sessiontest.Store
	answers []actor.Event
}

func (b *benchStore) AppendWith(_ *actor.Env, a *event.Append, note flow.Note) {
	b.OweCredits(a, note)
	a.Transaction.Partition = route.PartitionOf(a.Transaction.Key, 32)
	for range a.Transaction.Events {
		a.Assigned = append(a.Assigned, event.Assigned{ID: a.Transaction.Key, Version: 12345, Timestamp: 1760745600000})
	}
	b.answers = append(b.answers, actor.Event{Kind: event.AppendReply, Body: a})
}

func (b *benchStore) Deliver(_ *actor.Env, ev *actor.Event) (*event.Append, *event.Query) {
	return ev.Body.(*event.Append), nil
}

// benchAppend returns a function that runs one pipeline of EAPPENDs.
func benchAppend(tb testing.TB, depth int) (run func(), wire int) {
	store := &benchStore{Store: *sessiontest.NewStore()}
	s := New(commands.Builtin(), store, commands.Options{})
	env := &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
	s.Step(env, &actor.Event{Kind: actor.Start})
	var p []byte
	for range depth {
		p = append(p, sessiontest.OnWire("EAPPEND", "user-123", "UserRegistered", "EXPECTED_VERSION", "any", "TIMESTAMP",
			"1760745600000",
			"PAYLOAD", `{"email":"alice@example.com","name":"Alice"}`, "METADATA", `{"source":"api"}`)...)
	}
	// The runner's buffers are its own: only what the session does counts.
	input := actor.Event{Kind: actor.Input, Body: p}
	sent := actor.Event{Kind: actor.Sent}
	var credit actor.Event
	return func() {
		s.Step(env, &input)
		for _, tell := range store.TakeCredits() {
			credit = tell.Ev
			s.Step(env, &credit)
		}
		for i := range store.answers {
			s.Step(env, &store.answers[i])
		}
		store.answers = store.answers[:0]
		sent.Token = uint64(len(env.Out.Output))
		if sent.Token < uint64(depth)*200 {
			tb.Fatalf("%d bytes of replies to %d commands: %q", sent.Token, depth, env.Out.Output)
		}
		env.Out.Reset()
		s.Step(env, &sent)
		env.Out.Reset()
	}, len(p)
}

func BenchmarkEAppend(b *testing.B) {
	for _, depth := range []int{1, 16, 256} {
		b.Run("pipeline="+[]string{1: "1", 16: "16", 256: "256"}[depth], func(b *testing.B) {
			run, n := benchAppend(b, depth)
			run()
			b.SetBytes(int64(n))
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*depth), "ns/append")
		})
	}
}

func TestEAppend_NoAllocation(t *testing.T) {
	run, _ := benchAppend(t, 16)
	run()
	if got := testing.AllocsPerRun(100, run); got != 0 {
		t.Fatalf("a pipeline of 16 EAPPENDs allocates %.0f times, want 0", got)
	}
}
