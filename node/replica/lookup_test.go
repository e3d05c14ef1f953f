package replica

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica/internal/retention"
)

// TestLookup_LaterPieces: a scan asks the leader once. Whatever could see newer events has to ask again.
func TestLookup_LaterPieces(t *testing.T) {
	for _, next := range []struct {
		name   string
		kind   event.QueryKind
		to     uint64
		atOnce bool
	}{
		{"up to the end that it was told", event.ScanPartition, 2, true},
		{"beyond that end", event.ScanPartition, 3, false},
		{"the end itself", event.LastSequence, 0, false},
	} {
		t.Run(next.name, func(t *testing.T) {
			c := newTestCluster(t)
			c.elect(0)
			for c.steps = range 3 {
				c.append(0, "s", event.Expected{}, false)
			}
			c.settle(-1)
			l := &Lookup{Selection: event.Selection{Kind: event.ScanPartition, Partition: 1, To: math.MaxInt64, Limit: 1}}
			answeredAtOnce := func() bool {
				o := &operation{client: 1, lookup: l}
				c.ops = nil // an operation is known by its block, which is the same each time
				c.send(o)
				return o.done
			}
			if answeredAtOnce() {
				t.Fatal("the first piece is answered without the leader")
			}
			c.settle(-1)
			l.Kind, l.From, l.To = next.kind, 1, next.to
			if got := answeredAtOnce(); got != next.atOnce || l.Err != nil {
				t.Errorf("answered without the leader: %t, %v; want %t", got, l.Err, next.atOnce)
			}
		})
	}
}

// TestLookup_WaitedElsewhere: a lookup that comes from another side has only what is left of its time.
func TestLookup_WaitedElsewhere(t *testing.T) {
	c := newCluster(roomy, silent)
	r, env := c.nodes[1].replica, c.nodes[1].env
	fresh, old := new(Lookup), new(Lookup)
	r.Step(env, &actor.Event{From: asker, Kind: LookupRequest, Body: fresh})
	r.Step(env, &actor.Event{From: asker, Kind: LookupRequest, Token: uint64(r.o.Timeout - tickEvery), Body: old})
	env.Now += tickEvery
	r.Step(env, &actor.Event{Kind: actor.Tick, Token: tickToken})
	if fresh.Err != nil || !errors.Is(old.Err, event.ErrUnavailable) {
		t.Errorf("after a tick without a leader: the fresh one %v, the old one %v", fresh.Err, old.Err)
	}
}

// unsortedLog is a log with so many streams that their sort goes on.
type unsortedLog struct{ Log }

func (unsortedLog) SortStreams(int) bool { return false }

func TestLookup_ListingEndsWithItsReplica(t *testing.T) {
	n := newTestCluster(t).nodes[0]
	r, l := n.replica, &Lookup{Selection: event.Selection{Kind: event.ListStreams}}
	r.log = unsortedLog{r.log}
	r.serveBatch(n.env, []request{{from: asker, lookup: l}})
	r.Retire(n.env)
	if l.Err == nil {
		t.Error("the listing still waits for a replica that gets no further turn")
	}
}

func TestDryRunLookup_CarriesAnEarlyEnd(t *testing.T) {
	for _, isEarly := range []bool{false, true} {
		ask := DryRun{Prefix: "s-", Limit: 2}
		l := DryRunLookup(nil, ask)
		l.setExcess(Excess{Streams: make([]event.StreamEnd, 1), HasEndedEarly: isEarly}, nil)
		if l.dryRun() != ask || l.Excess().HasEndedEarly != isEarly {
			t.Errorf("%+v arrives as %+v, and its answer as %+v", ask, l.dryRun(), l.Excess())
		}
	}
}

// costlyLog has many streams, and the search for the first version of each takes a quarter of a turn's budget.
type costlyLog struct {
	*fakeLog
	all   []event.StreamEnd
	reads int
}

func (l *costlyLog) IndexReads() int { return l.reads }

func (l *costlyLog) Stored() int64 { return 1 }

func (l *costlyLog) FirstVersion(event.PartitionID, event.StreamKey, event.Version) (event.Version, error) {
	l.reads += TurnLookupReads / 4
	return 0, nil
}

func (l *costlyLog) Streams(_ []event.StreamEnd, _ string, after event.StreamKey, n int) ([]event.StreamEnd, error) {
	rest := slices.DeleteFunc(slices.Clone(l.all), func(s event.StreamEnd) bool { return s.Stream.ID <= after.ID })
	return rest[:min(n, len(rest))], nil
}

func newCostlyBench(t *testing.T) (*bench, *costlyLog) {
	b := newBench(t, 1<<20)
	b.r.o.Buckets = 1
	log := &costlyLog{fakeLog: b.log}
	for n := 1000; n < 1200; n++ {
		log.all = append(log.all, event.StreamEnd{Stream: event.StreamKey{ID: strconv.Itoa(n)}, Partition: 1})
	}
	b.r.log = log
	b.r.feed = feed.New(log, 0, b.r.noteCorruption)
	return b, log
}

func (l *costlyLog) subscription() *Lookup {
	want := &Lookup{Selection: event.Selection{Kind: event.Subscribe}}
	for i := range l.all {
		want.Sources = append(want.Sources, event.Source{Partition: 1, Stream: &l.all[i].Stream})
		want.Next = append(want.Next, event.Latest)
	}
	return want
}

func TestLookup_OfManyStreamsPausesAtTheBudget(t *testing.T) {
	b, log := newCostlyBench(t)
	answer := func(l *Lookup, readsMax int) *Lookup {
		t.Helper()
		ev := actor.Event{From: asker, Kind: LookupRequest, Body: l}
		for turns := 0; len(b.replies()) == 0; turns++ {
			before := log.reads
			b.turn(ev)
			if log.reads-before > readsMax || turns > len(log.all) {
				t.Fatalf("turn %d of a lookup of kind %d takes %d reads", turns, l.Kind, log.reads-before)
			}
			ev = actor.Event{Kind: resume}
			readsMax = 2 * TurnLookupReads
		}
		return l
	}
	for _, limit := range []int{0, 7, len(log.all), 1000} {
		l := answer(&Lookup{Selection: event.Selection{Kind: event.ListStreams, Limit: limit}}, 2*TurnLookupReads)
		if !slices.Equal(l.Streams, log.all[:min(limit, len(log.all))]) {
			t.Errorf("a listing of up to %d streams has %v", limit, l.Streams)
		}
	}
	const want = 4 * retention.ReadsMax / TurnLookupReads
	x := answer(DryRunLookup(nil, DryRun{Limit: 1000}), 2*TurnLookupReads).Excess()
	if !slices.Equal(x.Streams, log.all[:want]) || len(x.Losses) != want || !x.HasEndedEarly {
		t.Errorf("a dry run finds %+v, want %d streams", x, want)
	}
	l := answer(log.subscription(), (firstStepStreams+4)*TurnLookupReads/4)
	if l.Subscriber == nil || slices.Contains(l.Next, event.Latest) {
		t.Errorf("a subscription begins at %v, with the error %v", l.Next, l.Err)
	}
}

func TestLookup_PausedSubscriptionThatIsRefusedLeavesNoSubscriber(t *testing.T) {
	b, log := newCostlyBench(t)
	l := log.subscription()
	b.turn(actor.Event{From: asker, Kind: LookupRequest, Body: l})
	if !b.r.HasSubscriber(asker) || l.Subscriber != nil {
		t.Fatal("the subscription has not paused")
	}
	b.r.refusePostponed(&actor.Env{}, event.ErrUnavailable)
	if l.Err == nil || b.r.HasSubscriber(asker) {
		t.Errorf("the lookup has the error %v, and its subscriber is left: %t", l.Err, b.r.HasSubscriber(asker))
	}
}

func TestLookupProgress_ChoosesTheMoment(t *testing.T) {
	at := func(end deletion.Mark, tables ...*deletion.Table) deletion.Moment {
		return deletion.Moment{End: end, Deletions: deletion.NewSet(nil, tables...)}
	}
	now, open, merged, none := at(9), at(5), at(5, new(deletion.Table)), deletion.Moment{}
	f := func(what string, p lookupProgress, earlier deletion.Moment, want lookupProgress) {
		t.Helper()
		p.chooseMoment(now, earlier)
		if p != want {
			t.Errorf("%s: got %+v, want %+v", what, p, want)
		}
	}
	laterTrims := lookupProgress{moment: deletion.Moment{End: 5, Deletions: now.Deletions}}
	f("a first step", lookupProgress{moment: open}, none, lookupProgress{moment: now})
	f("a later step", lookupProgress{done: 3, moment: open}, none, lookupProgress{done: 3, moment: open})
	f("a step after a merge", lookupProgress{done: 3, moment: merged}, none, lookupProgress{moment: now})
	f("a later lookup", lookupProgress{}, open, lookupProgress{moment: open})
	f("a lookup after a merge", lookupProgress{}, merged, laterTrims)
	f("a lookup from another node", lookupProgress{}, deletion.Moment{End: 5}, laterTrims)
}
