package leadership

import (
	"math"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/node/internal/timing"
)

// replica gives a policy the facts that a test sets. It is member 1 of three, and member n is on node n-1.
type replica struct {
	*Policy
	ticks     int
	status    Status
	health    Health
	end       LogEnd
	savesVote bool
	preferred uint64
	demoted   []uint64
	followers []Follower
}

func (r *replica) Ticks() int                          { return r.ticks }
func (r *replica) Status() Status                      { return r.status }
func (r *replica) Health() Health                      { return r.health }
func (r *replica) LogEnd() LogEnd                      { return r.end }
func (r *replica) MayLead() bool                       { return true }
func (r *replica) SavesVote() bool                     { return r.savesVote }
func (r *replica) PreferredLeader() uint64             { return r.preferred }
func (r *replica) IsDemoted(member uint64) bool        { return slices.Contains(r.demoted, member) }
func (r *replica) IsMoving() bool                      { return false }
func (r *replica) Followers(dst []Follower) []Follower { return append(dst, r.followers...) }
func (r *replica) HasCaughtUp(member uint64) bool      { return member != 0 }
func (r *replica) IsHandingOver() bool                 { return false }

func (r *replica) TicksSinceStarved(uint64) int { return math.MaxInt }

func (r *replica) NodeOf(member uint64) (uint32, bool) {
	return uint32(max(member, 1) - 1), member != 0
}

const lastIndex = 1000

// ledBy returns a replica whose leader is the preferred one, and whose followers, if it leads, have all entries.
func ledBy(leader uint64) *replica {
	r := &replica{
		ticks: 1000, status: Status{Self: 1, LastIndex: lastIndex, Voters: []uint64{1, 2, 3}}, end: LogEnd{1, lastIndex},
		preferred: leader, followers: []Follower{{2, lastIndex}, {3, lastIndex}},
	}
	r.Policy = New(r, 0, true)
	r.elect(leader)
	r.hearAll()
	return r
}

func (r *replica) elect(leader uint64) {
	r.status.Term++
	r.NoteLeader(0, leader, leader == r.status.Self)
	r.status.Leader = leader
	r.status.IsLeader = leader == r.status.Self
}

func (r *replica) hearAll() {
	r.NoteAnswer(2)
	r.NoteAnswer(3)
}

func TestLookForSuccessor(t *testing.T) {
	f := func(situation string, want uint64, change func(*replica)) {
		t.Helper()
		r := ledBy(1)
		change(r)
		if d := r.LookForSuccessor(actor.NoHooks{}); d.Successor != want || (d.Action == HandOver) != (want != 0) {
			t.Errorf("%s: %+v, want the successor %d", situation, d, want)
		}
	}
	f("the preferred leader leads", 0, func(*replica) {})
	f("another one is preferred", 3, func(r *replica) { r.preferred = 3 })
	f("the preferred leader lags", 0, func(r *replica) {
		r.preferred = 3
		r.followers[1].Match -= MoveBehind + 1
	})
	f("the preferred leader has declined", 0, func(r *replica) {
		r.preferred = 3
		r.Decline(3, DeclinedTicks)
	})
	f("the leader is cut off", 0, func(r *replica) {
		r.preferred = 3
		r.ticks += HeardTicks
	})
	f("an unfit leader takes the longest log", 3, func(r *replica) {
		r.health.IsCorrupt = true
		r.preferred = 2
		r.followers = []Follower{{2, 1}, {3, 2}}
	})
	f("a slow leader passes over a slow follower", 3, func(r *replica) {
		r.NoteSlowSync()
		r.NoteSlowFollower(1)
	})
	f("a slow leader takes no demoted follower", 0, func(r *replica) {
		r.NoteSlowSync()
		r.demoted = []uint64{2, 3}
	})
	f("a leader that stops does", 2, func(r *replica) {
		r.NoteStopping()
		r.demoted = []uint64{2, 3}
	})
}

func TestLookForSuccessor_ReliefShortensRests(t *testing.T) {
	r := ledBy(1)
	r.Decline(2, RestTicks)
	r.Decline(3, RestTicks)
	r.health.SyncHangs = true
	if d := r.LookForSuccessor(actor.NoHooks{}); d.Action != AskForRelief || !slices.Equal(d.Nodes, []uint32{1, 2}) {
		t.Fatalf("the leader decides %+v", d)
	}
	r.ticks += DeclinedTicks
	r.hearAll()
	if d := r.LookForSuccessor(actor.NoHooks{}); d.Action != HandOver || IsOptional(r.Offer()) {
		t.Errorf("later it decides %+v, with the offer %v", d, r.Offer())
	}
}

func TestCampaign_WaitsForTheDiskAndEnds(t *testing.T) {
	r, random := ledBy(0), actor.NewRand(1)
	r.savesVote = true
	if d, goesOn := r.EndDelay(); d.Action != Wait || !goesOn {
		t.Errorf("while the vote is being saved: %+v, goes on: %t", d, goesOn)
	}
	r.savesVote = false
	for try := range campaignTries {
		delay, ok := r.ScheduleCampaign(random)
		if _, again := r.ScheduleCampaign(random); !ok || again || delay > 2*CampaignDelay<<try {
			t.Fatalf("try %d has a timer: %t, of %d ns, and a second one: %t", try, ok, delay, again)
		}
		if d, _ := r.EndDelay(); d.Action != Campaign {
			t.Fatalf("try %d: %+v", try, d)
		}
	}
	if d, goesOn := r.EndDelay(); d.Action != Wait || goesOn {
		t.Errorf("after the last try: %+v, goes on: %t", d, goesOn)
	}
}

func TestSilence_EarlySuspicionDoublesTheTimeout(t *testing.T) {
	r := ledBy(2)
	for _, want := range []int{5, 9} {
		silent := 1
		for ; r.TickSilence().Action != Suspect && silent < 100; silent++ {
			r.ticks++
		}
		if silent != want {
			t.Errorf("the leader is suspected in the silent tick %d, want %d", silent, want)
		}
		r.NoteMessage(actor.NoHooks{}, 2, true)
	}
}

// waitInVain lets an append wait until the follower complains or takes over. Some members answer its questions.
func (r *replica) waitInVain(ends map[uint64]LogEnd) (d Decision, ticks int) {
	for ; ticks < 2*againTicks && d.Action == Wait && !d.Complains; ticks++ {
		r.ticks++
		d = r.TickFollowing(Requests{Appends: Waiting{Oldest: 1}})
		for member := range uint64(5) {
			if end, answers := ends[member]; answers && d.AsksEnds {
				r.NoteEnd(member, end)
			}
		}
	}
	return d, ticks
}

func TestTakeover(t *testing.T) {
	same, longer := LogEnd{1, lastIndex}, LogEnd{1, lastIndex + 1}
	f := func(situation string, r *replica, ends map[uint64]LogEnd, takesOver bool, after int) {
		t.Helper()
		d, ticks := r.waitInVain(ends)
		if (d.Action == TakeOver) != takesOver || ticks < after || ticks > after+repeatTicks {
			t.Errorf("%s: %+v after %d ticks; want a takeover: %t, after %d ticks", situation, d, ticks, takesOver, after)
		}
	}
	f("large messages get lost", ledBy(2), map[uint64]LogEnd{2: same}, true, unansweredTicks)
	f("the leader does not hear", ledBy(2), map[uint64]LogEnd{3: same}, false, UnheardTicks)
	f("the follower lags", ledBy(2), map[uint64]LogEnd{2: longer, 3: longer}, false, RestingTicks)

	r := ledBy(2)
	r.NoteDeposed()
	f("the follower rests", r, map[uint64]LogEnd{2: same}, true, RestingTicks)

	// The leader may fail in the middle of a change of members, and then the earlier voters have a say, too.
	for earlier, takesOver := range map[LogEnd]bool{same: true, longer: false} {
		r = ledBy(2)
		r.status.Voters = []uint64{1, 2, 4}
		r.status.Outgoing = []uint64{1, 2, 3}
		if d, _ := r.waitInVain(map[uint64]LogEnd{2: longer, 3: earlier, 4: same}); (d.Action == TakeOver) != takesOver {
			t.Errorf("the log of an earlier voter ends at %v: %+v", earlier, d)
		}
	}
}

// The whole pause would be longer than the 30 seconds within which a healthy majority has to serve.
func TestTakeover_LostElectionIsRepeatedSooner(t *testing.T) {
	r := ledBy(2)
	r.takeOver(causeUnanswered, 0)
	if got := r.nextTakeover() - r.ticks; got != RestingTicks {
		t.Errorf("after a lost election the next try is %d ticks ahead, want %d", got, RestingTicks)
	}
	r.elect(1)
	if got := r.nextTakeover() - r.ticks; got != againTicks || r.Reason() != "node 1 answered no requests" {
		t.Errorf("after it has led because %q, the next try is %d ticks ahead, want %d", r.Reason(), got, againTicks)
	}
}

// Requests that time out one after the other must add up to the wait for a takeover, with the pauses between them.
func TestDelay_SurvivesTimeouts(t *testing.T) {
	f := func(givenUp bool, pause, want int) {
		t.Helper()
		var d delay
		got := 0
		for number := range uint64(6) {
			hasGivenUp := givenUp && number > 0
			for range pause {
				d.measure(Waiting{HasGivenUp: hasGivenUp})
			}
			for range 10 {
				got = d.measure(Waiting{Oldest: 1 + number, HasGivenUp: hasGivenUp})
			}
		}
		if got != want {
			t.Errorf("given up: %t, pauses of %d ticks: the delay is %d ticks, expected %d", givenUp, pause, got, want)
		}
	}
	f(true, 0, 59)
	f(true, 4, 79)
	f(true, timing.RoundTripTicks+1, 10) // the leader may have been well meanwhile
	f(false, 0, 9)                       // each request is answered
	f(false, 4, 9)
}
