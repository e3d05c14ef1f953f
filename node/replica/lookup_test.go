package replica

import (
	"errors"
	"math"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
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
		ask := DryRun{Prefix: "s-", Limit: 2, MayEndEarly: isEarly}
		l := DryRunLookup(nil, ask)
		l.setExcess(Excess{Streams: make([]event.StreamEnd, 1), HasEndedEarly: isEarly}, nil)
		if l.dryRun() != ask || l.Excess().HasEndedEarly != isEarly {
			t.Errorf("%+v arrives as %+v, and its answer as %+v", ask, l.dryRun(), l.Excess())
		}
	}
}
