package netsim

import (
	"slices"
	"testing"

	"sierradb/core/actor"
)

const ms = actor.Millisecond

func network(o Options) *Net { return New(actor.NewRand(7), 3, o) }

// arrivals sends messages from node 0 to node 1, one each millisecond from start on.
func arrivals(n *Net, start actor.Instant, count int) (at []actor.Instant) {
	for i := range count {
		at = append(at, n.Deliveries(0, 1, 100, start+actor.Instant(i)*ms)...)
	}
	return at
}

func TestNet_HealthyLinks(t *testing.T) {
	f := func(what string, o Options, least, most int, inOrder bool) {
		t.Helper()
		at := arrivals(network(o), 0, 1000)
		if len(at) < least || len(at) > most {
			t.Errorf("%s: %d copies of 1000 messages arrive, expected %d to %d", what, len(at), least, most)
		}
		if slices.IsSorted(at) != inOrder {
			t.Errorf("%s: messages arrive in order: %v", what, !inOrder)
		}
		if again := arrivals(network(o), 0, 1000); !slices.Equal(at, again) {
			t.Errorf("%s: the same seed gives other times", what)
		}
	}
	f("no delay", Options{}, 1000, 1000, true)
	f("long delays", Options{DelayMax: 10 * ms}, 1000, 1000, false)
	f("long delays in order", Options{DelayMax: 10 * ms, InOrder: true}, 1000, 1000, true)
	f("some are late", Options{LateOneIn: 10, DelayMax: ms}, 1000, 1000, false)
	f("losses", Options{DropOneIn: 10}, 850, 950, true)
	f("repeats", Options{CopyOneIn: 10}, 1050, 1150, false)
}

func TestNet_Bandwidth(t *testing.T) {
	at := arrivals(network(Options{BytesMilli: 10}), 0, 10) // 10 ms for each message
	for i, got := range at {
		if want := actor.Instant(i+1) * 10 * ms; got != want {
			t.Errorf("message %d arrives at %d, expected %d", i, got, want)
		}
	}
	n := network(Options{BytesMilli: 10, InOrder: true})
	if at := arrivals(n, 0, 1000); len(at) != 130 { // 100 in the time, and 30 that wait
		t.Errorf("%d of 1000 messages arrive, expected 130", len(at))
	}
	if at := n.Deliveries(0, 1, 0, 0); len(at) != 1 || at[0] != 1 {
		t.Errorf("a small message arrives at %v, expected 1: bulk does not hold it up", at)
	}
}

// TestNet_Faults: a fault of the link from 0 to 1 strikes from 0 to 50 ms.
func TestNet_Faults(t *testing.T) {
	f := func(what string, strike func(n *Net), want, back int) {
		t.Helper()
		n := network(Options{})
		strike(n)
		at := arrivals(n, 0, 100)
		if len(at) != want {
			t.Errorf("%s: %d of 100 messages arrive, expected %d", what, len(at), want)
		}
		for _, arrival := range at {
			if arrival < 50*ms && (what == "clog" || what == "slow") {
				t.Errorf("%s: a message arrives at %d", what, arrival)
			}
		}
		got := 0
		for i := range 100 {
			got += len(n.Deliveries(1, 0, 100, actor.Instant(i)*ms))
		}
		if got != back {
			t.Errorf("%s: %d of 100 messages arrive in the other direction, expected %d", what, got, back)
		}
	}
	f("cut", func(n *Net) { n.Cut(0, 1, 50*ms) }, 50, 100)
	f("no bulk", func(n *Net) { n.CutBulk(0, 1, 50*ms) }, 50, 100)
	f("clog", func(n *Net) { n.Clog(0, 1, 50*ms) }, 100, 100)
	f("slow", func(n *Net) { n.Slow(0, 1, 50*ms, 50*ms) }, 100, 100)
	f("thin", func(n *Net) { n.Thin(0, 1, 50*ms, 1) }, 54, 100) // four fit into the queue
	f("isolated receiver", func(n *Net) { n.Isolate(1, 50*ms) }, 50, 50)
	f("isolated bystander", func(n *Net) { n.Isolate(2, 50*ms) }, 100, 100)
	f("flapping", func(n *Net) { n.Flap(0, 1, 0, 50*ms, 10*ms) }, 70, 70)
	f("stuttering", func(n *Net) { n.Stutter(0, 1, 0, 50*ms, 10*ms) }, 100, 100)
	f("echo", func(n *Net) { n.Echo(0, 50*ms, 7*ms) }, 150, 150)
	f("healed", func(n *Net) { n.Isolate(0, 50*ms); n.Flap(0, 1, 0, 50*ms, ms); n.Clog(0, 1, 50*ms); n.Heal() }, 100, 100)
}

// TestNet_FaultsChangeNothingElse: another link answers the same, whatever a fault does to the
// first one.
func TestNet_FaultsChangeNothingElse(t *testing.T) {
	o := Options{DelayMax: 5 * ms, DropOneIn: 5, CopyOneIn: 5, LateOneIn: 5}
	whole, cut := network(o), network(o)
	cut.Cut(0, 1, 50*ms)
	for i := range 100 {
		now := actor.Instant(i) * ms
		whole.Deliveries(0, 1, 10, now)
		cut.Deliveries(0, 1, 10, now)
		if a, b := whole.Deliveries(1, 2, 10, now), cut.Deliveries(1, 2, 10, now); !slices.Equal(a, b) {
			t.Fatalf("message %d arrives at %v, and with a cut elsewhere at %v", i, a, b)
		}
	}
}

func TestNet_Connected(t *testing.T) {
	n := network(Options{})
	n.Cut(0, 1, 10*ms)
	n.Clog(1, 2, 10*ms)
	for _, c := range []struct {
		from, to int
		now      actor.Instant
		want     bool
	}{{0, 1, 0, false}, {1, 0, 0, true}, {1, 2, 9 * ms, false}, {0, 1, 10 * ms, true},
		{1, 2, 10 * ms, true}, {2, 2, 0, true}} {
		if got := n.Connected(c.from, c.to, c.now); got != c.want {
			t.Errorf("from %d to %d at %d: connected %v", c.from, c.to, c.now, got)
		}
	}
}
