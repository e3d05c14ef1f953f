package sim

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// Some runs of spread clusters end with the loss of most replicas of a bucket. The others were perhaps cut off before,
// and lack what was acknowledged since. One command makes the cluster go on: with all that any of the others has, and
// it says how much that is.

// loseMajority does that. It returns false when the run is over.
func (w *runner) loseMajority(c *world.Client) bool {
	bucket := w.Rand.Intn(w.Knobs.Buckets)
	holders := w.Holders(bucket)
	for i := range holders {
		j := w.Rand.Intn(i + 1)
		holders[i], holders[j] = holders[j], holders[i]
	}
	lost, left := holders[:len(holders)/2+1], holders[len(holders)/2+1:]
	if !w.refuseRecovery(holders, lost) {
		return false
	}
	for b := range w.Knobs.Buckets {
		if !slices.ContainsFunc(w.Holders(b), func(m *world.Machine) bool { return !slices.Contains(lost, m) }) {
			return true // only a backup would help
		}
	}
	w.Counters.Add("clusters that lost a majority", 1)
	for _, m := range left {
		if w.Rand.Chance(2, 3) {
			w.Links.CutOff(m)
			w.AppendInVain(m, bucket)
			w.AppendInVain(lost[0], bucket)
		}
	}
	var readers []*readModel
	hasCorruptLog := func(m *world.Machine) bool { return m.AnyFile(m.Disk.LogIsCorrupt) }
	if !w.Model.SkipsAfterLoss() &&
		!(slices.ContainsFunc(w.Members, hasCorruptLog) && w.Excuse("positions beside corruption")) {
		readers = w.readAhead(lost[0], bucket)
	}
	if m := w.AnyMachine(); !slices.Contains(lost, m) && w.Rand.Chance(1, 2) { // while the command runs
		w.Sched.After(world.HeardWithin+w.Net.Longest()+actor.Instant(w.Rand.Intn(2000))*actor.Millisecond, func() {
			m.Restart()
		})
	}
	return w.abandon(c, lost) && w.AppendThrough(c, w.AnyMachine(), "recovered-") && w.resumeRecovered(readers) &&
		w.readEverything(c)
}

// refuseRecovery says that nodes are gone which are up, or leaves out one that is down, or names all that have a
// replica of a bucket. The command must be refused, and change nothing. Then all start again. It
// returns false when the run is over.
func (w *runner) refuseRecovery(holders, majority []*world.Machine) bool {
	down, named := []*world.Machine(nil), majority
	if w.Rand.Chance(1, 2) && len(holders) < len(w.Members) {
		down, named = holders, holders
	} else if w.Rand.Chance(1, 2) && len(majority) < len(w.Members) {
		down, named = majority, majority[1:]
	}
	up := slices.DeleteFunc(slices.Clone(w.Members), func(m *world.Machine) bool { return slices.Contains(down, m) })
	for _, m := range down {
		m.Kill("for a while")
	}
	if len(down) > 0 {
		w.Pass(3500 * actor.Millisecond) // they are missed, but may still be restarting
	}
	c, before := w.AddClient(world.Choose(w.Rand, up...).Index), w.Placed
	req := recoverRequest(named)
	c.Queue = []*world.Request{req}
	c.Wake(0)
	w.RunUntil(w.Sched.Now()+world.ChangeMax+world.ServeMax, c.Finished)
	w.Checked("S28 recovery")
	if req.Code() != "INVALIDARG" || w.Placed != before {
		w.Violate(model.Violated("S28 recovery", "%s is answered %s while %d nodes are down, and the map is %d; expected a "+
			"refusal, and map %d", req, &req.Reply, len(down), w.Placed.Number, before.Number))
	}
	for _, m := range down {
		m.Boot()
	}
	return !w.Over() && w.AwaitStart()
}

func recoverRequest(named []*world.Machine) *world.Request {
	words := []string{"ECLUSTER", "RECOVER"}
	for _, m := range named {
		words = append(words, strconv.Itoa(m.Index))
	}
	return &world.Request{Workload: world.ChangeWork, Args: world.Argv(words...)}
}

// abandon ends machines for good, says so until the cluster goes on, and waits until it has made new replicas.
func (w *runner) abandon(c *world.Client, lost []*world.Machine) bool {
	w.Recovered, w.Operator.Single = true, true
	for _, m := range lost {
		m.SwitchOff()
		m.Abandoned = true
	}
	w.Net.Heal()
	w.Pass(world.HeardWithin + w.Net.Longest())
	for try := range 5 {
		c.Disconnect()
		if try > 0 || w.Machines[c.At].Off {
			c.At = w.AnyMachine().Index
		}
		req := recoverRequest(lost)
		c.Queue = []*world.Request{req}
		c.Wake(0)
		w.RunUntil(w.Sched.Now()+world.ChangeMax+world.ServeMax, c.Finished)
		if w.Over() {
			return false
		}
		if req.Outcome == model.Done {
			w.Violate(w.checkLossNamed(req, try == 0))
			return w.Operator.AwaitSettled()
		}
		w.Logf("%s is answered %s", req, req.Reply)
		w.Pass(world.HeardWithin)
	}
	w.Violate(model.Violated("S28 recovery", "%s is refused again and again", recoverRequest(lost)))
	return false
}

// checkLossNamed checks that the answer names each bucket that went on from a replica, unless an earlier one may have.
func (w *runner) checkLossNamed(req *world.Request, first bool) *model.Violation {
	for b, g := range w.Checkers.Placement.Groups {
		if g.ForcedOn == nil || !first {
			continue
		}
		events := 0
		for _, p := range w.Model.Partitions {
			if p.Bucket == b {
				events += len(p.Records)
			}
		}
		if !hasLineWith(&req.Reply, b, g.ForcedOn.Index, events) {
			return model.Violated("S28 recovery", "%s is answered %s, expected a line for bucket %d, node %d and %d events",
				req, req.Reply, b, g.ForcedOn.Index, events)
		}
	}
	return nil
}

// hasLineWith says whether some line of a reply for people has these numbers one after the other, in whatever words.
func hasLineWith(reply *resp3.Value, numbers ...int) bool {
	var want []string
	for _, n := range numbers {
		want = append(want, strconv.Itoa(n))
	}
	return slices.ContainsFunc(reply.Elems, func(line resp3.Value) bool {
		got := strings.FieldsFunc(line.Text(), func(r rune) bool { return r < '0' || r > '9' })
		for ; len(got) >= len(want); got = got[1:] {
			if slices.Equal(got[:len(want)], want) {
				return true
			}
		}
		return false
	})
}

// A node that may have lost acknowledged events waits for the one that has them. If that never comes back, only
// ECLUSTER ACCEPT-LOSS ends the wait.

// acceptLoss loses the leader, which alone has the entries of a bucket behind known. The node that has lost them must
// say whom it waits for, and go on when it is told to. It returns false when the run is over.
func (w *runner) acceptLoss(m, leader *world.Machine, bucket int, known uint64) bool {
	logged := w.Counters["waits logged"]
	leader.LoseDisk()
	w.Net.Heal()
	w.RunUntil(w.Sched.Now()+world.ServeMax, func() bool {
		return w.Counters["waits logged"] > logged || w.LeaderOf(bucket) != leader
	})
	c := w.AddClient(m.Index)
	if w.LeaderOf(bucket) == leader { // else the corruption has hit nothing that counts
		if w.Counters["waits logged"] == logged {
			w.Violate(model.Violated("D8 waits", "bucket %d has no leader, and node %d logs no wait", bucket, m.Index))
		}
		status := &world.Request{Workload: world.ChangeWork, Args: world.Argv("ECLUSTER")}
		if !w.Insist(c, status) {
			return false
		}
		w.Checked("D8 waits")
		if !hasLineWith(&status.Reply, m.Index, leader.Index) {
			w.Violate(model.Violated("D8 waits", "%s is answered %s, expected that node %d waits for node %d", status,
				&status.Reply, m.Index, leader.Index))
			return false
		}
		w.Excuse("loss accepted")
		w.Recovered = true
		w.Model.LoseFrom(bucket, int(known))
		// The command fails unless a bucket waits.
		if !w.Insist(c, &world.Request{Workload: world.ChangeWork, Args: world.Argv("ECLUSTER", "ACCEPT-LOSS")}) {
			return false
		}
	}
	if !w.demandService(slices.DeleteFunc(w.Healthy(), func(o *world.Machine) bool { return o == leader })) {
		return false
	}
	leader.BeginAnew()
	return w.Operator.AwaitWell(c)
}
