package sim

import (
	"fmt"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/mutants"
	"sierradb/sim/plan"
)

// Scenes about the leader of bucket 1 in a cluster of three: a silent one is replaced soon, and a live one is kept.

// failoverMax is how long the clients of other nodes wait for a leader that hangs: the timeout, the tick that notices
// it, and an election and an append with the slowest disks and links of a healthy cluster.
const failoverMax = replica.DefaultLeaderTimeout + world.ReplicaTick + 400*ms

// Stray copies of its heartbeats would make a leader seem alive for seconds.
var failoverSetting = setting{nodes: 3, noCopies: true}

var failoverScenes = []struct {
	name  string
	finds string // a planted bug
	play  func(s *stage)
}{
	{"the leader hangs", "silence-ignored", func(s *stage) {
		s.beginFailover(0)
		old, began := s.LeaderOf(1), s.Sched.Now()
		old.Pause(began + 3*actor.Second)
		req := s.append(s.NextMember(old, 1), 1)
		s.expect(s.answer(req) == "", "%s is answered %s", req, req.Reply)
		s.expect(req.ReturnAt-began <= failoverMax, "the failover takes %s", model.Seconds(req.ReturnAt-began))
	}},
	{"the leader hangs, and its successor is far away", "", func(s *stage) {
		before := s.beginFailover(replica.RoundTripMax)
		s.LeaderOf(1).Pause(s.Sched.Now() + 20*actor.Second)
		s.Pass(20 * actor.Second)
		s.expectElections(before, 1, 1)
	}},
	{"distant followers lose packets by turns", "suspicion-deposes", func(s *stage) {
		const roundTrip = 150 * ms
		before, leader := s.beginFailover(roundTrip), s.LeaderOf(1)
		for i := range 12 { // TCP holds everything back until it has sent the packet again, which may be lost as well
			stall := (200*ms + roundTrip) * actor.Instant(1+i%3)
			s.Net.Clog(leader.Index, s.NextMember(leader, 1+i%2).Index, s.Sched.Now()+stall)
			s.Pass(2 * actor.Second)
		}
		s.expectElections(before, 0, 0)
	}},
	{"one link stalls twice", "two-stalls-depose", func(s *stage) {
		before, leader := s.beginFailover(0), s.LeaderOf(1)
		for follower := 1; follower <= 2; follower++ { // the one whose link is good may be the first to take over, or not
			link := s.NextMember(leader, follower).Index
			s.Net.Clog(leader.Index, link, s.Sched.Now()+650*ms)
			s.Pass(2950 * ms)
			s.Net.Clog(leader.Index, link, s.Sched.Now()+1100*ms)
			s.Pass(8 * actor.Second)
		}
		s.expectElections(before, 0, 0)
	}},
	{"the leader stalls again and again", "timeout-never-doubles", func(s *stage) {
		before := s.beginFailover(0)
		for range 6 {
			s.LeaderOf(1).Pause(s.Sched.Now() + 650*ms)
			s.Pass(8 * actor.Second) // the preferred leader needs that long to take over again
		}
		s.expectElections(before, 0, 2) // it loses the leadership once, and gets it back
	}},
}

// beginFailover waits for the preferred leaders, and then gives all links a round trip. It returns how many leaders
// bucket 1 has had.
func (s *stage) beginFailover(roundTrip actor.Instant) (leaders int) {
	s.Pass(7 * actor.Second)
	s.SettledAt = 0
	for _, m := range s.Machines {
		m.EachLink(func(from, to int) { s.Net.Slow(from, to, s.Sched.Now()+world.ForGood, roundTrip/2) })
	}
	leaders = len(s.Model.Buckets[1].Leaders)
	s.Pass(2 * roundTrip)
	return leaders
}

func (s *stage) expectElections(before, least, most int) {
	n := len(s.Model.Buckets[1].Leaders) - before
	s.expect(least <= n && n <= most, "bucket 1 has elected %d leaders, expected %d to %d", n, least, most)
}

func TestCluster_Failover(t *testing.T) {
	slowtest.Skip(t)
	for _, scene := range failoverScenes {
		t.Run(scene.name, func(t *testing.T) {
			for seed := range uint64(2) {
				if v := playScene(t, seed, failoverSetting, scene.play); v != nil {
					t.Errorf("seed %d: %v", seed, v)
				}
			}
		})
	}
}

func TestCluster_FailoverFindsBugs(t *testing.T) {
	for _, scene := range failoverScenes {
		if scene.finds == "" {
			continue
		}
		t.Run(scene.finds, func(t *testing.T) {
			mutants.Plant(t, scene.finds)
			v := playScene(t, 0, failoverSetting, scene.play)
			if v == nil {
				t.Fatalf("the scene %q does not find it", scene.name)
			}
			t.Log(world.Shorten(fmt.Sprint(v)))
		})
	}
}

// The checks of messages, leaders and logs would each end the run before a client could notice.
func TestTermWonTwice_ReachesClients(t *testing.T) {
	mutants.Plant(t, "term-not-awaited")
	o := options(t)
	o.Off = []string{"S6 durable before sent", "one leader", "D1 leaders", "D3 same everywhere", "D16 divergence"}
	for seed := uint64(1); seed <= 100; seed++ {
		p := DrawPlan(seed, plan.Choice{Nodes: 3, Journal: true, Profile: "slow-disks"})
		if v := Run(p, o).Violation; v != nil && v.Property == "D1 reads" {
			return
		}
	}
	t.Error("no client misses an acknowledged event")
}
