package sim

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/damage"
	"sierradb/sim/plan"
)

// What the scenes of cluster_scenes_test.go are played with.

// setting is the cluster with which a scene begins.
type setting struct {
	nodes, founders, copies int
	timeout                 actor.Instant // of appends; 0: 10 s
}

// stage is a world in which only the scene acts.
type stage struct {
	*World
	c     *Client
	ended bool // the cluster can't go on, and the scene has checked all that it should do then
}

func newStage(t *testing.T, seed uint64, s setting) *stage {
	p := NewSpreadPlan(seed, s.nodes, s.copies)
	p.Mode, p.Faults, p.Script = "swarm", nil, []plan.Request{}
	k := &p.Knobs
	k.Buckets, k.Partitions, k.SegmentSize, k.AppendTimeout = 3, 3, 16<<10, cmp.Or(s.timeout, 10*actor.Second)
	k.Requests, k.Retries, k.NeverReads, k.LinkDropOneIn, k.LinkLateOneIn, k.LinkInOrder = 0, 0, false, 0, 0, true
	k.QueueBytes, k.Inflight, k.InflightBytes, k.OutputMax, k.MemoryBudget = 64<<20, 1024, 8<<20, 1<<20, 0
	if k.Depth = 16; s.copies > 0 {
		k.Founders, k.RepairAfter = s.founders, 6*actor.Second
	}
	o := options(t)
	if testing.Verbose() {
		o.Text, o.Level = func(line string) { t.Log(line) }, TraceWorld
	}
	w := newRunner(p, o)
	if w.isSpread() {
		w.found()
	} else {
		for _, m := range w.machines {
			m.boot()
		}
		w.awaitLeaders()
	}
	w.begun = true
	for _, m := range w.machines {
		m.neglected = true
	}
	return &stage{World: w, c: w.addClient(0)}
}

// expect ends the scene unless something is so.
func (s *stage) expect(is bool, format string, args ...any) {
	if !is {
		s.violate(violated("scene", format, args...))
	}
}

// start sends a request to a node, over a connection of its own.
func (s *stage) start(m *machine, req *Request) *Request { return s.send(s.addClient(m.index), req) }

func (s *stage) send(c *Client, req *Request) *Request {
	c.queue = append(c.queue, req)
	c.wake(0)
	return req
}

// answer waits for the answer to a request, and returns its code.
func (s *stage) answer(req *Request) string {
	s.runUntil(s.sched.Now()+changeMax+serveMax, func() bool { return req.Outcome != Pending })
	s.expect(req.Outcome != Pending, "%s is not answered", req)
	return req.code()
}

func (s *stage) command(m *machine, verb string, n int) *Request {
	return s.start(m, &Request{Workload: changeWork, Args: argv("ECLUSTER", verb, strconv.Itoa(n))})
}

func (s *stage) append(m *machine, bucket int) *Request {
	return s.appendOver(s.addClient(m.index), bucket)
}

func (s *stage) appendOver(c *Client, bucket int) *Request {
	return s.send(c, s.c.gen.appendTo(s.c.gen.sharedStream(bucket).ID, event.Expected{}))
}

// until waits until something is so.
func (s *stage) until(what string, is func() bool) {
	s.runUntil(s.sched.Now()+movesMax, is)
	s.expect(is(), "it does not happen that %s", what)
}

// stranger returns a member that has no copy of a bucket.
func (s *stage) stranger(bucket int) *machine {
	return s.members[slices.IndexFunc(s.members, func(m *machine) bool { return !m.holds(bucket) })]
}

// newHome waits until a member that is none of before has begun a copy of a bucket.
func (s *stage) newHome(bucket int, before []*machine) *machine {
	i := -1
	s.until("a copy is begun", func() bool {
		i = slices.IndexFunc(s.members, func(m *machine) bool {
			return m.served(bucket) != nil && !slices.Contains(before, m)
		})
		return i >= 0
	})
	return s.members[max(i, 0)]
}

// follower returns a member that has a copy of a bucket, and leads neither that nor bucket 0.
func (s *stage) follower(bucket int) *machine {
	holders := s.holders(bucket)
	i := slices.IndexFunc(holders, func(m *machine) bool { return m != s.leaderOf(bucket) && m != s.leaderOf(0) })
	return holders[i]
}

// cut breaks the link between two nodes until the network heals.
func (s *stage) cut(a, b *machine) {
	s.settledAt = 0
	s.net.Cut(a.index, b.index, s.sched.Now()+forGood)
	s.net.Cut(b.index, a.index, s.sched.Now()+forGood)
}

func (s *stage) mend() {
	s.net.Heal()
}

// starve keeps all entries from the nodes that have no copy of a bucket, so that a move of it can't end.
func (s *stage) starve(bucket int) {
	s.settledAt = 0
	for _, from := range s.holders(bucket) {
		for _, to := range s.members {
			if !to.holds(bucket) {
				s.net.CutBulk(from.index, to.index, s.sched.Now()+forGood)
			}
		}
	}
}

// loseDirectory deletes a copy of a node that is down.
func (s *stage) loseDirectory(m *machine, bucket int) {
	for _, name := range slices.Backward(m.disk.Names()) {
		if damage.BucketOf(name) == bucket && strings.HasPrefix(name, "buckets/") && !strings.HasSuffix(name, "/") {
			s.expect(m.disk.Remove(name) == nil && m.disk.SyncDir(path.Dir(name)) == nil, "%s can't be removed", name)
		}
	}
}

// loseAndDamage loses the leader of bucket 1 for good, and damages one of its other copies. Nothing that was
// acknowledged is lost, but without an operator nobody can know that.
func (s *stage) loseAndDamage(damage func(m *machine, last uint64)) {
	s.expect(s.answer(s.append(s.leaderOf(1), 1)) == "", "an append fails")
	s.pass(2 * actor.Second)
	lost, hurt := s.leaderOf(1), s.follower(1)
	last := hurt.served(1).LastIndex()
	hurt.kill("to be damaged")
	lost.switchOff()
	damage(hurt, last)
	hurt.boot()
	s.pass(plan.LongAbsence)
	s.abandon(s.c, []*machine{lost})
	s.expect(s.counters["entries given up"] == 0, "entries are lost")
}
