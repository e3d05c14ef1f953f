package replica

import (
	"slices"
	"strings"
	"testing"

	"sierradb/sim/mutants"
)

// scenarios are short histories, each of which shows one planted bug of replication. A bug that only lets somebody wait
// has none: another replica leads soon, and that ends it. The simulator sees those.
var scenarios = []struct {
	bug, story, wrong string
	history           []step
}{
	{"follower-acks-early", "the follower that made the majority loses power, and leads", "fork",
		[]step{
			{elect, 0, 0, 0}, {appends, 0, 0, 0}, {deliver, 0, 1, 0}, {deliver, 1, 0, 0}, {synced, 0, 0, 0},
			{powerOff, 1, 0, 0}, {isolate, 0, 0, 0}, {elect, 1, 0, 0}, {appends, 1, 0, 0}, {settleAll, 0, 0, 0},
		}},
	{"waiter-outlives-leader", "an isolated leader takes an append, and another leader's entry gets its index", "node 1",
		[]step{{elect, 1, 0, 0}, {isolate, 1, 0, 0}, {elect, 0, 0, 0}, {appends, 1, 0, 0}}},
	{"leader-knows-best", "an isolated leader is asked for what the next one has acknowledged", "stale read",
		[]step{{elect, 2, 0, 0}, {appends, 0, 1, 0}, {isolate, 2, 0, 0}, {elect, 1, 0, 0}, {reads, 2, 1, 0}}},
	{"read-context-reused", "the answer to a read of an earlier life arrives", "stale read",
		[]step{
			{elect, 0, 0, 0}, {reads, 1, 0, 0}, {appends, 2, 0, 0}, {tick, 0, 0, 0}, {deliver, 1, 0, 0},
			{settle, 1, 0, 0}, {powerOff, 1, 0, 0}, {reads, 1, 0, 0},
		}},
	{"deposed-refuses", "a deposed leader hears late that an entry is stored, on which a refusal rests", "false refusal",
		[]step{
			{elect, 1, 0, 0}, {appends, 1, 0, 0}, {deliver, 1, 0, 0}, {synced, 0, 0, 0}, {isolate, 1, 0, 0},
			{elect, 0, 0, 0}, {appends, 0, 0, 0}, {settleAll, 0, 0, 0}, {appends, 1, 0, 8}, {deliver, 0, 1, 0},
		}},
	{"retry-proves-leadership", "a deposed leader refuses an append, and takes a retry of an earlier one that has landed",
		"false refusal",
		[]step{
			{elect, 0, 0, 0}, {settleAll, 0, 0, 0}, {appends, 0, 1, 0}, {deliver, 0, 1, 0}, {isolate, 0, 0, 0},
			{elect, 1, 0, 0}, {appends, 1, 0, 0}, {settleAll, 0, 0, 0}, {appends, 0, 2, 14}, {retry, 0, 0, 0},
		}},
	{"number-taken-twice", "the network repeats a forwarded append", "twice",
		[]step{{elect, 1, 0, 0}, {appends, 2, 1, 0}, {repeat, 2, 1, 0}}},
	{"forward-of-old-life", "an append of an earlier life arrives behind one of the present life", "twice",
		[]step{
			{elect, 0, 0, 0}, {appends, 1, 0, 0}, {repeat, 1, 0, 0}, {kill, 1, 0, 0}, {deliver, 0, 1, 0},
			{appends, 1, 0, 0}, {overtake, 1, 0, 1},
		}},
	{"resent-too-early", "a leader stores an append, loses power, and leads again", "twice",
		[]step{{elect, 0, 0, 0}, {appends, 1, 0, 1}, {overtake, 1, 0, 0}, {powerOff, 0, 2, 2}}},
	{"refused-sent-again", "of two appends the first is refused and the second done, then the leader changes", "order",
		[]step{{elect, 2, 0, 0}, {campaign, 0, 1, 5}, {powerOff, 1, 2, 12}, {appends, 2, 1, 12}, {appends, 2, 0, 6}}},
	{"amnesia-votes", "one of two that have an entry forgets it, and is asked for its vote by the third", "fork",
		[]step{
			{elect, 0, 0, 0}, {cutLink, 0, 2, 0}, {appends, 0, 0, 0}, {settleAll, 0, 0, 0}, {loseEnd, 1, 0, 0},
			{isolate, 0, 0, 0}, {elect, 2, 0, 0}, {appends, 2, 0, 0}, {settleAll, 0, 0, 0},
		}},
	{"amnesia-hears-one", "the same, and it asks the third first", "fork",
		[]step{
			{elect, 0, 0, 0}, {cutLink, 0, 2, 0}, {appends, 0, 0, 0}, {settleAll, 0, 0, 0}, {loseEnd, 1, 0, 0},
			{isolate, 0, 0, 0}, {tick, 1, 0, 0}, {settleAll, 0, 0, 0}, {tick, 1, 0, 0}, {settleAll, 0, 0, 0},
			{elect, 2, 0, 0}, {appends, 2, 0, 0}, {settleAll, 0, 0, 0},
		}},
	{"amnesia-unsaved", "the same, and it is killed before it knows", "fork",
		[]step{
			{elect, 0, 0, 0}, {cutLink, 0, 2, 0}, {appends, 0, 0, 0}, {settleAll, 0, 0, 0}, {loseEnd, 1, 0, 0},
			{kill, 1, 0, 0}, {isolate, 0, 0, 0}, {elect, 2, 0, 0}, {appends, 2, 0, 0}, {settleAll, 0, 0, 0},
		}},
	{"counted-on-what-is-lost", "the same, and it forgets the term too, so that only a heartbeat tells it", "fork",
		[]step{
			{elect, 1, 0, 0}, {elect, 0, 0, 0}, {cutLink, 0, 2, 0}, {appends, 0, 0, 0}, {settleAll, 0, 0, 0},
			{loseTerm, 1, 0, 0}, {settleAll, 0, 0, 0}, {tick, 0, 0, 0}, {settleAll, 0, 0, 0}, {isolate, 0, 0, 0},
			{elect, 2, 0, 0}, {appends, 2, 0, 0}, {settleAll, 0, 0, 0},
		}},
	{"refused-too-early", "a leader refuses an append whose forerunner is lost with it, and lands behind others then",
		"order",
		[]step{
			{elect, 0, 0, 0}, {settleAll, 0, 0, 0}, {appends, 0, 0, 1}, {dropAll, 0, 1, 0}, {dropAll, 0, 2, 0},
			{synced, 0, 0, 0}, {appends, 0, 0, 12}, {deliver, 0, 1, 0}, {deliver, 1, 0, 0}, {isolate, 0, 0, 0},
			{elect, 1, 0, 0}, {appends, 1, 0, 0}, {settleAll, 0, 0, 0},
		}},
	{"amnesia-times-out", "one of two that have an entry forgets it, and the third asks for its vote for a minute",
		"fork",
		slices.Concat([]step{
			{elect, 0, 0, 0}, {cutLink, 0, 2, 0}, {appends, 0, 0, 0}, {settleAll, 0, 0, 0}, {loseEnd, 1, 0, 0},
			{isolate, 0, 0, 0},
		},
			slices.Repeat([]step{{tick, 1, 0, 7}, {tick, 2, 0, 7}, {settleAll, 0, 0, 0}}, 75),
			[]step{{elect, 2, 0, 0}, {appends, 2, 0, 0}, {settleAll, 0, 0, 0}})},
}

func TestCluster_Scenarios(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.bug, func(t *testing.T) {
			if wrong := play(roomy, s.history, t.Logf); wrong != "" {
				t.Errorf("without the bug: %s", wrong)
			}
		})
	}
}

// TestCluster_ScenariosShowBugs plants the bug of each scenario.
func TestCluster_ScenariosShowBugs(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.bug, func(t *testing.T) {
			mutants.Plant(t, s.bug)
			if wrong := play(roomy, s.history, t.Logf); !strings.HasPrefix(wrong, s.wrong+":") {
				t.Errorf("%s: %q, want %q", s.story, wrong, s.wrong)
			}
		})
	}
}
