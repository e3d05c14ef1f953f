package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/internal/heavy"
	"sierradb/sim/damage"
	"sierradb/sim/mutants"
	"sierradb/sim/plan"
)

// Schedules that break simpler designs of a cluster whose buckets move. Each begins with a cluster that is well. All
// checkers of a run watch it, and in the end everything is read back.

var (
	fiveByThree  = setting{nodes: 5, founders: 3, copies: 3}
	fourByThree  = setting{nodes: 4, founders: 3, copies: 3}
	fourByOne    = setting{nodes: 4, founders: 1, copies: 1}
	threeByThree = setting{nodes: 3, founders: 1, copies: 3}
	impatient    = setting{nodes: 3, timeout: 400 * actor.Millisecond} // appends end before a leader is missed
)

var scenes = []struct {
	name    string
	setting setting
	finds   string // a planted bug
	play    func(s *stage)
}{
	{"two of five restart with three copies in their settings", setting{nodes: 5}, "", func(s *stage) {
		few, many := s.machines[:2], s.machines[2:]
		for _, m := range few {
			m.factor = 3
			m.restart()
			for _, o := range many {
				s.cut(m, o)
			}
		}
		s.pass(stableMax)
		for b := range s.knobs.Buckets {
			s.expect(s.answer(s.append(few[0], b)) != "", "two of five nodes take an append to bucket %d", b)
			s.expect(s.answer(s.append(many[0], b)) == "", "three of five nodes take no append to bucket %d", b)
		}
		s.expect(s.placed == nil, "the cluster has a map, and nobody has wished for one")
	}},
	{"the founder loses the end of its log when its bucket has moved", fourByOne, "", func(s *stage) {
		founder := s.machines[0]
		bucket := slices.IndexFunc(s.placed.Buckets, func(b placement.Bucket) bool { return b.Homes[0] == 0 })
		s.expect(s.answer(s.append(founder, bucket)) == "", "the founder takes no append")
		known := founder.served(bucket).LastIndex()
		s.operator.leaves[0] = true
		s.until("another node leads", func() bool { return s.leaderOf(bucket) != founder })
		s.operator.leaves[0] = false
		s.until("it has the only vote", func() bool { return len(s.groups[bucket].last.Voters) == 1 })
		founder.kill("to lose all that came after it was alone")
		founder.damageEnd(bucket, known+1, true)
		s.cutOff(founder)
		founder.boot()
		s.pass(plan.LongAbsence)
		s.expect(s.leaderOf(bucket) != founder, "the founder leads again, by itself")
		s.expect(s.answer(s.append(s.leaderOf(bucket), bucket)) == "", "the new home takes no append")
	}},
	{"the syncs of a follower hang", fiveByThree, "", func(s *stage) {
		m := s.follower(1)
		m.syncsHang, m.stalledUntil = true, s.sched.Now()+forGood
		s.expect(s.answer(s.append(s.leaderOf(1), 1)) == "", "two of three copies take no append")
		s.pass(4 * actor.Second)
		s.expect(s.answer(s.start(m, s.c.gen.esver(s.c.gen.sharedStream(1), false))) == "", "it serves no read")
		s.expect(s.answer(s.append(m, 1)) == "", "it takes no append")
		m.syncsHang, m.stalledUntil = false, s.sched.Now()
		m.restart()
	}},
	{"a leader that was cut off has the longest log", fiveByThree, "longest-is-best", func(s *stage) {
		old := s.leaderOf(0)
		s.cutOff(old)
		for range 12 {
			s.append(old, 0)
		}
		s.until("another node leads", func() bool { return s.leaderOf(0) != old })
		s.expect(s.answer(s.append(s.leaderOf(0), 0)) == "", "four of five nodes take no append")
		s.pass(actor.Second)
		for _, second := range s.members {
			lost := slices.DeleteFunc(slices.Clone(s.members), func(m *machine) bool { return m == old || m == second })
			if second != old && second != s.leaderOf(0) &&
				(old.holds(1) || second.holds(1)) && (old.holds(2) || second.holds(2)) {
				s.abandon(s.c, lost)
				return
			}
		}
		s.expect(false, "no two nodes have all buckets")
	}},
	{"two disks die that have a bucket in common", fiveByThree, "", func(s *stage) {
		s.expect(len(s.holders(0)) == 5, "bucket 0 has %d copies", len(s.holders(0)))
		holders := s.holders(1)
		s.cutOff(holders[0])
		s.pass(4 * actor.Second)
		s.expect(s.answer(s.append(holders[1], 1)) == "", "two of three copies take no append")
		s.pass(2 * actor.Second)
		s.c.at = holders[0].index // it has heard less of the lost nodes than the others
		s.abandon(s.c, holders[1:])
		s.expect(slices.ContainsFunc(s.history, func(r *Request) bool {
			return strings.Contains(r.Reply.String(), "the loss is at least 1")
		}), "the loss is not named")
	}},
	{"the only node that is left has heard no other since its start", threeByThree, "", func(s *stage) {
		last := s.machines[0]
		s.cutOff(last)
		last.restart()
		s.pass(plan.LongAbsence)
		s.abandon(s.c, s.machines[1:3])
		s.expect(s.answer(s.append(last, 1)) == "", "it takes no append")
	}},
	{"a node comes back when all its groups have other members", fiveByThree, "", func(s *stage) {
		old, others := s.follower(1), s.holders(1)
		old.kill("for long")
		s.until("its copy is made anew", func() bool { return !old.holds(1) && s.misplaced(1) != "" })
		s.until("the log does without it", func() bool { return slices.Contains(s.groups[1].left, old.log(1).id) })
		s.operator.nodes += 2
		for _, m := range others {
			s.operator.leaves[m.index] = m != old
		}
		s.until("the others are removed", func() bool { return s.placed.Count(placement.Removed) == 2 })
		before := old.log(1).id
		old.boot()
		s.until("it deletes its copy", func() bool { return old.log(1).id != before })
	}},
	{"reads come to a new home that is still empty", fiveByThree, "empty-copy-answers", func(s *stage) {
		s.expect(s.answer(s.append(s.leaderOf(1), 1)) == "", "an append fails")
		before := s.holders(1)
		s.operator.leaves[s.follower(1).index] = true
		fresh := s.newHome(1, before)
		reader := s.members[slices.IndexFunc(s.members, func(m *machine) bool {
			return m != fresh && !slices.Contains(before, m)
		})]
		s.settledAt = 0
		for _, m := range before { // the reader hears who leads, and gets events from the new home alone
			s.net.CutBulk(m.index, fresh.index, s.sched.Now()+forGood)
			s.net.CutBulk(m.index, reader.index, s.sched.Now()+forGood)
		}
		for range 3 {
			read := s.start(reader, s.c.gen.epseq(1, "1"))
			s.expect(s.answer(read) != "", "%s is answered %s, and no node that it reaches can know", read, read.Reply)
		}
	}},
	{"a drain and a join are proposed together", fiveByThree, "granted-when-proposed", func(s *stage) {
		leader := s.leaderOf(0)
		a, b := s.nextMember(leader, 1), s.nextMember(leader, 2)
		s.operator.nodes++
		s.knock(s.nextToJoin())
		first, second := s.command(leader, "DRAIN", a.index), s.command(leader, "DRAIN", b.index)
		s.expect(s.answer(first) == "" && s.answer(second) == "", "a drain is refused: %s, %s", first.Reply, second.Reply)
		s.until("the machine joins", func() bool { return s.nextToJoin() == nil })
	}},
	{"the only voter leaves", fourByOne, "", func(s *stage) {
		old := s.leaderOf(1)
		s.operator.leaves[old.index] = true
		for range 40 {
			req := s.append(s.nextMember(s.members[0], 1+max(0, slices.Index(s.members, old))), 1)
			s.expect(s.answer(req) == "", "%s is answered %s", req, req.Reply)
			s.pass(100 * actor.Millisecond)
		}
		s.until("it is removed", func() bool { return s.placed.State(old.index) == placement.Removed })
	}},
	{"five copies become three", setting{nodes: 5, founders: 5, copies: 3}, "", func(s *stage) {
		s.expect(len(s.groups[1].members()) == 3, "bucket 1 has the members %v", s.groups[1].members())
	}},
	{"a node is to be removed while its last vote has not moved", fourByThree, "drained-by-the-map", func(s *stage) {
		m := s.follower(1)
		s.starve(1)
		s.operator.leaves[m.index] = true
		s.until("the map has no copy for it", func() bool { return s.placed.Loads()[m.index] == 0 })
		s.pass(3 * actor.Second)
		s.expect(s.answer(s.command(s.leaderOf(0), "REMOVE", m.index)) != "", "it is removed")
	}},
	{"a removed node is asked how it is before it stops", fourByThree, "", func(s *stage) {
		m := s.follower(0)
		s.cutOff(m) // so that it keeps its copies
		m.lingers, s.operator.leaves[m.index] = true, true
		s.until("it is removed", func() bool { return s.placed.State(m.index) == placement.Removed })
		s.mend()
		s.pass(3 * actor.Second)
		info := s.start(m, &Request{Workload: s.workloadOf("INFO"), Args: argv("INFO")})
		s.expect(s.answer(info) == "" && info.Conn.machine == m, "it does not answer")
		m.switchOff()
	}},
	{"one link is broken for long", fourByThree, "link-is-loss", func(s *stage) {
		before := s.placed
		s.cut(s.leaderOf(0), s.stranger(0))
		s.pass(5 * s.knobs.RepairAfter)
		s.expect(s.placed == before, "copies move: %v", s.placed.Buckets)
	}},
	{"a lost node comes back before its copy is made anew", fourByThree, "", func(s *stage) {
		m := s.follower(1)
		id := m.log(1).id
		s.starve(1)
		m.kill("for long")
		s.until("its copy is given away", func() bool { return !m.holds(1) })
		m.boot()
		s.until("the move is taken back", func() bool { return m.holds(1) })
		s.expect(m.log(1).id == id, "it has lost its copy")
	}},
	{"the node for a further copy is cut off", fiveByThree, "stuck-copy-stays", func(s *stage) {
		s.operator.factor, s.operator.single = 1, true
		s.until("bucket 1 has one copy", func() bool { return len(s.holders(1)) == 1 && s.unsettled() == "" })
		before := s.holders(1)
		s.starve(1)
		s.operator.factor = 3
		fresh := s.newHome(1, before)
		fresh.kill("for long")
		s.until("it is no home any more", func() bool { return !fresh.holds(1) })
		s.expect(s.placed.Buckets[1].Move.Why != placement.Loss, "its copy is replaced like one that had caught up")
		fresh.boot()
	}},
	{"all homes lose the directory of a bucket", fiveByThree, "", func(s *stage) {
		s.expect(s.answer(s.append(s.leaderOf(1), 1)) == "", "an append fails")
		holders := s.holders(1)
		for _, m := range holders {
			m.kill("to lose a directory")
			s.loseDirectory(m, 1)
			m.boot()
		}
		s.pass(plan.LongAbsence)
		s.settledAt = 0 // any error is right
		for _, m := range []*machine{holders[0], s.stranger(1)} {
			s.expect(s.answer(s.append(m, 1)) == "UNAVAILABLE", "node %d takes the bucket for a new one", m.index)
			s.expect(s.answer(s.start(m, s.c.gen.epseq(1, "1"))) == "UNAVAILABLE", "node %d takes it for empty", m.index)
		}
		s.ended = true // only a backup would help
	}},
	{"one home loses the directory of a bucket", fiveByThree, "", func(s *stage) {
		m := s.follower(1)
		id := m.log(1).id
		m.kill("to lose a directory")
		s.loseDirectory(m, 1)
		m.boot()
		s.until("a new copy has its vote", func() bool { return slices.Contains(s.groups[1].left, id) })
	}},
	{"the only copy loses its Raft id", fourByOne, "", func(s *stage) {
		m := s.leaderOf(1)
		s.expect(s.answer(s.append(m, 1)) == "", "an append fails")
		m.kill("to lose a file")
		s.expect(m.disk.Remove("buckets/00001/member") == nil && m.disk.SyncDir("buckets/00001") == nil, "it stays")
		m.boot()
		s.abandon(s.c, nil)
		s.expect(s.counters["entries given up"] == 0, "entries are lost")
	}},
	{"the only copy loses raft.state", fourByOne, "", func(s *stage) {
		m := s.leaderOf(1)
		s.expect(s.answer(s.append(m, 1)) == "", "an append fails")
		m.kill("to be damaged")
		m.damageState(1)
		m.boot()
		s.pass(stableMax)
		s.expect(s.answer(s.append(m, 1)) == "", "the bucket takes no appends")
	}},
	{"the best copy has damage that nobody has found", setting{nodes: 5, founders: 3, copies: 5}, "", func(s *stage) {
		s.expect(s.answer(s.append(s.leaderOf(1), 1)) == "", "an append fails")
		s.pass(2 * actor.Second)
		best := s.machines[0]
		log := best.disk.Log(1)
		f := log[slices.IndexFunc(log, func(f damage.Frame) bool { return f.Entry.Kind == segment.Transaction })]
		best.spoil(f.File, f.Offset+segment.FrameHead, 1, false, "an event is damaged")
		s.abandon(s.c, slices.Clone(s.members[2:]))
		s.answer(s.start(best, s.c.gen.epscan(1, "1", upwards(0, event.NoVersion), 1, argv("COUNT", "1"))))
		s.until("it is mended from the other copy", func() bool { return best.disk.IsRestored(1) })
	}},
	{"a node is lost, and another has lost the end of its log", fiveByThree, "", func(s *stage) {
		s.loseAndDamage(func(m *machine, last uint64) { m.damageEnd(1, last, true) })
	}},
	{"a node is lost, and another has lost how it voted", fiveByThree, "", func(s *stage) {
		s.loseAndDamage(func(m *machine, _ uint64) { m.damageState(1) })
	}},
	{"one of five is down, and another starts with a copy that it can't mend", setting{nodes: 5}, "", func(s *stage) {
		s.expect(s.answer(s.append(s.leaderOf(1), 1)) == "", "an append fails")
		down, hurt := s.machines[3], s.machines[4]
		down.kill("for long")
		hurt.kill("to be damaged")
		hurt.damageState(1)
		hurt.boot()
		s.pass(stableMax)
		s.settledAt = 0 // with old releases, an error is right
		code := s.answer(s.append(hurt, 1))
		s.expect(hurt.isMending(1) && (code == "" || s.hasOldVersions()), "its clients get %s", code)
		down.boot()
	}},
	{"a node asks for an index that was long expected", fiveByThree, "", func(s *stage) {
		for _, index := range []int{6, 5} {
			s.leaderOf(0).takeKnock(&placement.Change{Kind: placement.Join, ID: uuid.UUID{byte(index)}, Nodes: []int{index}})
			s.until("it has its index", func() bool { return s.placed.State(index) == placement.Joining })
			s.pass(s.knobs.RepairAfter - actor.Second)
			s.expect(s.placed.State(index) == placement.Joining, "the index %d is given up too soon", index)
			s.until("it is given up", func() bool { return s.placed.State(index) == placement.Removed })
			s.pass(actor.Second) // a knock that crosses this change is refused, and a real node knocks again
		}
	}},
	{"a new node knocks at two, and one of them passes it on late", fiveByThree, "joined-twice", func(s *stage) {
		late := s.follower(0)
		s.settledAt = 0
		s.net.Isolate(late.index, s.sched.Now()+6*actor.Second)
		s.operator.joining = uuid.UUID{1}
		late.takeKnock(&placement.Change{Kind: placement.Join, ID: s.operator.joining})
		s.operator.nodes++
		m := s.nextToJoin()
		s.until("it takes part", func() bool { return s.placed.State(m.index) == placement.Active })
		s.cutOff(m)
		s.pass(s.knobs.LinkDelayMax)
		for _, o := range s.members { // they forget that they have heard it
			if o != late {
				o.restart()
			}
		}
		s.pass(plan.LongAbsence)
		s.expect(len(s.placed.Nodes) == m.index+1, "it has two indexes: %v", s.placed.Nodes)
	}},
	{"the disk of a new node is nearly full", fiveByThree, "moved-to-full-disk", func(s *stage) {
		s.operator.nodes++
		m := s.nextToJoin()
		s.until("it joins", func() bool { return !m.isSpare })
		m.disk.SetCapacity(m.disk.Used())
		m.spaceShort = true
		s.pass(20 * actor.Second)
		s.expect(!slices.ContainsFunc(s.maps, func(p *placement.Map) bool {
			return len(p.Nodes) > m.index && p.Loads()[m.index] > 0
		}), "it is given copies")
	}},
	{"a new leader is asked before it has applied its term", fiveByThree, "asked-too-early", func(s *stage) {
		old, relay := s.leaderOf(1), s.stranger(1)
		s.expect(s.answer(s.append(relay, 1)) == "", "an append fails")
		s.settledAt = 0
		followers := slices.DeleteFunc(s.holders(1), func(m *machine) bool { return m == old })
		for _, m := range followers { // they store the append, and don't hear that it is committed
			s.net.Cut(m.index, old.index, s.sched.Now()+forGood)
		}
		last := followers[0].served(1).LastIndex()
		req := s.append(relay, 1)
		s.until("both have it", func() bool {
			return followers[0].served(1).LastIndex() > last && followers[1].served(1).LastIndex() > last
		})
		s.pass(50 * actor.Millisecond)
		until := s.sched.Now() + 3*actor.Second // they elect, and commit nothing
		s.net.CutBulk(followers[0].index, followers[1].index, until)
		s.net.CutBulk(followers[1].index, followers[0].index, until)
		old.kill("with an append under way")
		s.expect(s.answer(req) == "", "%s is answered %s", req, req.Reply)
		old.boot()
	}},
	{"a node gets its vote while its relay has an append", fiveByThree, "sides-overtake", func(s *stage) {
		before := s.holders(1)
		s.operator.leaves[s.follower(1).index] = true
		fresh := s.newHome(1, before)
		s.settledAt = 0
		for _, m := range before {
			s.net.CutBulk(fresh.index, m.index, s.sched.Now()+forGood)
		}
		c := s.addClient(fresh.index)
		c.queueOnly = false // so that it sends before the first answer
		first := s.appendOver(c, 1)
		s.until("it has changed sides", func() bool { return fresh.log(1).wasAway && !fresh.log(1).away })
		s.expect(first.Outcome == Pending, "%s is answered too early", first)
		second := s.appendOver(c, 1)
		s.until("the second append is sent", func() bool { return second.CallAt > 0 })
		s.mend()
		s.expect(s.answer(second) == "" && s.answer(first) == "", "an append fails")
	}},
	{"a leader stops in order", setting{nodes: 3}, "stop-keeps-lead", func(s *stage) {
		s.pass(stableMax)
		old := s.leaderOf(1)
		old.stop()
		s.pass(500 * actor.Millisecond)
		s.expect(s.leaderOf(1) != old, "it leads while its sessions end")
		s.expect(s.answer(s.append(s.leaderOf(1), 1)) == "", "its successor takes no append")
	}},
	{"a follower gives up an append that its leader never got", impatient, "oldest-ignored", func(s *stage) {
		follower := s.machines[(s.leaderOf(1).index+1)%3]
		s.expect(s.answer(s.append(follower, 1)) == "", "an append fails")
		s.cutOff(follower)
		s.expect(s.answer(s.append(follower, 1)) != "", "an append gets through")
		s.mend()
		s.expect(s.answer(s.append(follower, 1)) == "", "the next append fails, too")
	}},
}

// playScene returns what a scene has broken.
func playScene(t *testing.T, seed uint64, setting setting, play func(*stage)) *Violation {
	s := newStage(t, seed, setting)
	if !s.over() {
		play(s)
	}
	if s.heal(nil); !s.over() && !s.ended && s.healAll() && s.demandService(s.members) {
		s.readEverything(s.addClient(s.anyMachine().index))
	}
	return s.violation
}

func TestCluster_Scenes(t *testing.T) {
	heavy.Skip(t)
	for _, scene := range scenes {
		t.Run(scene.name, func(t *testing.T) {
			for seed := range uint64(2) {
				if v := playScene(t, seed, scene.setting, scene.play); v != nil {
					t.Errorf("seed %d: %v", seed, v)
				}
			}
		})
	}
}

func TestCluster_ScenesFindBugs(t *testing.T) {
	for _, scene := range scenes {
		if scene.finds == "" {
			continue
		}
		t.Run(scene.finds, func(t *testing.T) {
			mutants.Plant(t, scene.finds)
			v := playScene(t, 0, scene.setting, scene.play)
			if v == nil {
				t.Fatalf("the scene %q does not find it", scene.name)
			}
			t.Log(shorten(fmt.Sprint(v)))
		})
	}
}

func TestAwaitWell_GivesUp(t *testing.T) {
	for slowUntil, want := range map[actor.Instant]string{0: "20.000000s after", forGood: "30.000000s after"} {
		s := newStage(t, 1, setting{nodes: 3})
		s.slowUntil, s.healed = slowUntil, false
		s.machines[2].loseDisk()
		s.pass(heardWithin)
		if s.awaitWell(s.c) || !strings.Contains(fmt.Sprint(s.violation), want) {
			t.Errorf("a node never joins, and the violation is %v, want one %s", s.violation, want)
		}
	}
}
