package retention

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/node/replica/internal/timekeeping"
)

// roundHooks collect the reports of rounds.
type roundHooks struct {
	actor.NoHooks
	rounds []fact.RuleApplied
}

func (h *roundHooks) Observe(observed any) {
	if round, ok := observed.(*fact.RuleApplied); ok {
		h.rounds = append(h.rounds, *round)
	}
}

// bucket is the log, the time and the replica of an enforcer. Its streams have three events each, unless it has trimmed
// them.
type bucket struct {
	Log
	Replica
	rule    event.Rule
	streams []event.StreamEnd
	firsts  map[event.StreamKey]event.Version
	record  *deletion.Record // that has no answer yet

	reads, readsEach int // so far, and for each stream
}

func newBucket(streams int) *bucket {
	b := &bucket{rule: event.Rule{Prefix: "s-", MaxLength: 1}, firsts: make(map[event.StreamKey]event.Version)}
	for i := range streams {
		b.streams = append(b.streams, event.StreamEnd{Stream: event.StreamKey{ID: fmt.Sprintf("s-%04d", i)}, Last: 2})
	}
	return b
}

func (b *bucket) IsWhole() bool                             { return true }
func (b *bucket) IndexReads() int                           { return b.reads }
func (b *bucket) SortStreams(int) bool                      { return true }
func (b *bucket) Applied() uint64                           { return 1 }
func (b *bucket) End() event.Place                          { return event.Place{} }
func (b *bucket) Stored() int64                             { return 1 }
func (b *bucket) Format() segment.StoreFormat               { return segment.Format7 }
func (b *bucket) DataMax() int                              { return 1 << 20 }
func (b *bucket) Rules() []event.Rule                       { return []event.Rule{b.rule} }
func (b *bucket) EndOfRound(at deletion.Mark) deletion.Mark { return at }
func (b *bucket) NeedsSeal(int64, int64) bool               { return false }
func (b *bucket) Time(*actor.Env) timekeeping.Time          { return timekeeping.Time{} }
func (b *bucket) HasAgeRule() bool                          { return false }
func (b *bucket) MayHaveRecords() bool                      { return b.Stored() > 0 }
func (b *bucket) MayEvaluate() bool                         { return true }
func (b *bucket) IsOnlyVoter() bool                         { return false }
func (b *bucket) LastCommitTime() int64                     { return 1 }

func (b *bucket) Streams(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int,
) ([]event.StreamEnd, error) {
	b.reads += 4 * b.readsEach
	for _, s := range b.streams {
		if strings.HasPrefix(s.Stream.ID, prefix) && s.Stream.ID > after.ID && len(dst) < limit {
			dst = append(dst, s)
		}
	}
	return dst, nil
}

func (b *bucket) AllStreams(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, _ uint64,
) ([]event.StreamEnd, error) {
	return b.Streams(dst, prefix, after, limit)
}

func (b *bucket) FirstVersion(_ event.PartitionID, key event.StreamKey, next event.Version) (event.Version, error) {
	b.reads += b.readsEach
	return min(b.firsts[key], next), nil
}

func (b *bucket) AppendRecord(_ *actor.Env, record *deletion.Record) *event.Append {
	b.record = record
	return new(event.Append)
}

// run lets an enforcer tick for three seconds, and answers each of its records with failure.
func (b *bucket) run(env *actor.Env, e *Enforcer, failure error) {
	for range 30 {
		env.Now += 100 * actor.Millisecond
		e.Tick(env, 1, true)
		if b.record == nil {
			continue
		}
		if failure == nil {
			for _, f := range b.record.Firsts {
				b.firsts[f.Stream] = f.Version
			}
		}
		b.record = nil
		e.sent.Err = failure
		e.TakeAnswer(env, e.sent)
	}
}

func TestEnforce_ReportsEachRoundOnce(t *testing.T) {
	b, hooks := newBucket(3*trimmedMax), new(roundHooks) // the streams need several records
	e, env := NewEnforcer(b, b, b, Options{Partitions: 4, Every: actor.Second}), &actor.Env{Hooks: hooks}
	b.run(env, e, event.ErrBusy)
	b.run(env, e, nil)
	b.streams[7].Last++
	b.run(env, e, nil)
	want := []fact.RuleApplied{
		{Rule: b.rule, Streams: 3 * trimmedMax, Events: 6 * trimmedMax}, {Rule: b.rule, Streams: 1, Events: 1},
	}
	if !slices.Equal(hooks.rounds, want) {
		t.Errorf("the rounds are %+v, want %+v", hooks.rounds, want)
	}
}

func TestEnforce_ReportsARoundWhoseRuleIsRemoved(t *testing.T) {
	rule, hooks := event.Rule{Prefix: "s-", MaxLength: 1}, new(roundHooks)
	k := Enforcer{trimmed: []fact.RuleApplied{{Rule: rule, Streams: 1, Events: 9}}}
	k.follow([]event.Rule{rule})
	k.tasks[1].after.ID = "s-7"
	k.reportRounds(&actor.Env{Hooks: hooks}, true)
	if len(hooks.rounds) > 0 {
		t.Fatalf("a round that goes on is reported: %+v", hooks.rounds)
	}
	k.follow(nil)
	k.reportRounds(&actor.Env{Hooks: hooks}, true)
	if len(hooks.rounds) != 1 || hooks.rounds[0].Events != 9 {
		t.Errorf("the rounds are %+v", hooks.rounds)
	}
}

// idleBucket is a bucket that gets no events, and lists its streams only for a round that asks for old events, too.
type idleBucket struct{ *bucket }

func (idleBucket) Deletions() *deletion.Current { return new(deletion.Current) }

func (b idleBucket) AllStreams(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, since uint64,
) ([]event.StreamEnd, error) {
	if since >= b.Applied() {
		return dst, nil
	}
	return b.Streams(dst, prefix, after, limit)
}

func TestEnforce_ReturnsToStreamsThatLackedMemory(t *testing.T) {
	b, memory := newBucket(3), new(deletion.Memory)
	memory.SetLimit(1000)
	memory.Add(1000)
	e := NewEnforcer(idleBucket{b}, b, b, Options{Partitions: 4, Every: actor.Second, Memory: memory})
	env := &actor.Env{Hooks: actor.NoHooks{}}
	b.run(env, e, nil)
	if len(b.firsts) > 0 {
		t.Fatalf("%d streams are trimmed without memory", len(b.firsts))
	}
	memory.Add(-1000)
	b.run(env, e, nil)
	if len(b.firsts) != 3 {
		t.Errorf("%d of 3 streams are trimmed once there is memory", len(b.firsts))
	}
}

// agingBucket is a bucket with a time. It notes the highest time before which an enforcer has looked for old events.
type agingBucket struct {
	*bucket
	now    timekeeping.Time
	before int64
}

func (b *agingBucket) Time(*actor.Env) timekeeping.Time { return b.now }

func (b *agingBucket) StoredBefore(millis int64) (event.Place, error) {
	b.before = max(b.before, millis)
	return event.Place{}, nil
}

func (b *agingBucket) Expiry(_ string, millis int64) (deletion.Expiry, bool, error) {
	b.before = max(b.before, millis)
	return deletion.Expiry{}, false, nil
}

// A leader whose own clock is ahead must not let events expire early.
func TestEnforce_AgeGoesByTheTimeOfTheVoters(t *testing.T) {
	for _, rule := range []event.Rule{{Prefix: "s-", MaxAge: 1000}, {Prefix: "s-0000", Exact: true, MaxAge: 1000}} {
		for doubt, want := range map[status.ClockDoubt]int64{status.ClockTrusted: 4000, status.ClocksDisagree: 0} {
			b := &agingBucket{bucket: newBucket(1), now: timekeeping.Time{Earliest: 5000, Latest: 6000, Doubt: doubt}}
			b.rule = rule
			e := NewEnforcer(b, b, b, Options{Partitions: 4, Every: actor.Second})
			b.run(&actor.Env{Hooks: actor.NoHooks{}, Wall: 90000}, e, nil)
			if b.before != want {
				t.Errorf("%+v with the doubt %q deletes events from before %d, want %d", rule, doubt, b.before, want)
			}
		}
	}
}

func TestDryRun_LeavesOutWhatIsDeleted(t *testing.T) {
	b := newBucket(5)
	b.firsts[b.streams[2].Stream] = 1
	b.firsts[b.streams[3].Stream] = 3
	x, err := DryRun{Prefix: "s-", After: b.streams[0].Stream, Limit: 3, MaxLength: 1}.Count(b, ReadsMax)
	if err != nil || !slices.Equal(x.Losses, []uint64{2, 1, 0}) || x.Streams[2].Last != event.NoVersion {
		t.Errorf("the dry run finds %+v, %v", x, err)
	}
}

func TestDryRun_EndsAfterManyReads(t *testing.T) {
	b := newBucket(10)
	b.readsEach = ReadsMax / 4
	x, err := DryRun{Prefix: "s-", Limit: 20, MaxLength: 1}.Count(b, ReadsMax)
	if err != nil || len(x.Streams) != 4 || len(x.Losses) != 4 || !x.HasEndedEarly {
		t.Errorf("the dry run finds %+v, %v, want 4 streams", x, err)
	}
}

func TestEnforce_StepEndsAfterManyReads(t *testing.T) {
	b := newBucket(10)
	b.readsEach = ReadsMax / 4
	e := &Enforcer{log: b, o: Options{Partitions: 1}}
	task := &task{Rule: b.rule}
	for _, want := range []int{4, 4, 2} {
		if firsts, more := e.tooLong(new(actor.Env), task); len(firsts) != want || more != (want == 4) {
			t.Fatalf("a step trims %d streams, want %d; more follow: %t", len(firsts), want, more)
		}
	}
}
