package world

import (
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// Upgrader is the operator of a store that begins in the old format. At the time of the plan, it sends ECLUSTER UPGRADE
// until that succeeds. It checks that no node gets the newest format before, and that all nodes get it afterwards
// ("upgrade"). It adds FORCE only when an error advises that, and checks that no snapshot begins to expire without it.
//
// Some mistakes are refused only in the newest format. [Upgrader.MayRefuse] and [Upgrader.MustRefuse] tell a workload
// what to expect of them.
type Upgrader struct {
	*checker.Run
	w    *World
	rand *actor.Rand

	line           *Line // on which the command waits for its reply
	isSent         bool
	sentAt         uint64 // the step in which it was first sent
	isForced       bool
	isAcknowledged bool
	isOver         bool // the operator tries no more

	runsOld  []bool // by machine: its node runs, and has the old format
	oldUntil uint64 // the last step in which a node ceased to do so
}

// upgradeEvery is how often the operator tries.
const upgradeEvery = 300 * actor.Millisecond

func newUpgrader(w *World) Upgrader {
	return Upgrader{
		Run: w.Run, w: w, rand: actor.NewRand(actor.Mix(w.Plan.Seed) + 0xf09), runsOld: make([]bool, w.Knobs.NodeCount()),
	}
}

// MayRefuse says whether some node may have the newest format by now. If not, no refusal of that format may occur.
func (u *Upgrader) MayRefuse() bool { return !u.Knobs.OldFormat || u.isSent }

// MustRefuse says whether only nodes of the newest format have run since a step, such as the Call of a request. If so,
// a mistake in that request must be refused. Otherwise it may be accepted.
func (u *Upgrader) MustRefuse(since uint64) bool {
	return !u.Knobs.OldFormat || u.isSent && since > u.oldUntil && !slices.Contains(u.runsOld, true)
}

// newFounding returns the founding of so many nodes, in the format in which the run begins.
func (u *Upgrader) newFounding(r *actor.Rand, nodes int) *core.Founding {
	founding := core.NewFounding(r, nodes)
	if u.Knobs.OldFormat {
		founding.Format = segment.FormatMin
	}
	return founding
}

// singleFounding returns the founding with which a single server makes a store of the old format, or nil.
func (u *Upgrader) singleFounding(m *Machine) *core.Founding {
	if !u.Knobs.OldFormat {
		return nil
	}
	if exists, _ := core.Exists(m.Disk); exists {
		return nil
	}
	founding := u.newFounding(u.rand, 1)
	founding.Members[0].ID = 1 // as that of every node that was made alone
	return founding
}

// start starts the operator.
func (u *Upgrader) start() {
	if u.Knobs.OldFormat && u.Knobs.UpgradeAfter > 0 {
		u.Sched.After(u.Knobs.UpgradeAfter, u.try)
	}
}

func (u *Upgrader) try() {
	if u.isAcknowledged || u.isOver {
		return
	}
	u.Sched.After(upgradeEvery, u.try)
	if !u.line.Lost() && !u.line.Machine.Faulty {
		return
	}
	u.line.Close()
	line := u.w.Lines.Dial(u.rand)
	u.line = line
	if line != nil && !u.isSent {
		u.isSent, u.sentAt = true, u.Sched.Steps()
	}
	words := []string{"ECLUSTER", "UPGRADE"}
	if u.isForced {
		words = append(words, "FORCE")
	}
	line.Send(func(reply resp3.Value) {
		u.isAcknowledged = !reply.IsError()
		u.isForced = u.isForced || reply.IsError() && (strings.Contains(reply.Text(), "FORCE") ||
			strings.HasPrefix(reply.Text(), "READERR"))
		line.Close()
		if u.isAcknowledged && !u.isForced {
			u.checkKeepsSnapshots()
		}
	}, words...)
}

// explainsRefusal says whether a command is an upgrade that was refused in a store with a MAXAGE and with snapshots.
func (u *Upgrader) explainsRefusal(o *Order) bool {
	if !slices.Equal(o.Words, []string{"ECLUSTER", "UPGRADE"}) || o.Code() != "INVALIDARG" {
		return false
	}
	hasAge, hasSnapshots := false, false
	for _, b := range u.Model.Buckets {
		hasAge = hasAge || slices.ContainsFunc(b.Rules, func(rule model.Rule) bool { return rule.MaxAge > 0 })
		for r := range b.Events {
			hasSnapshots = hasSnapshots || strings.HasPrefix(r.Stream, "snapshot-")
		}
	}
	return hasAge && hasSnapshots
}

// checkKeepsSnapshots takes an upgrade that has succeeded without FORCE. Corruption may hide streams from a node.
func (u *Upgrader) checkKeepsSnapshots() {
	u.Checked("upgrade")
	r := u.Model.SnapshotUnderAge(u.sentAt)
	if r == nil || u.Model.SkipsAfterLoss() ||
		slices.ContainsFunc(u.w.Machines, (*Machine).wasCorrupt) && u.Excuse("events in a corrupt range") {
		return
	}
	u.w.Violate(model.Violated("upgrade", "ECLUSTER UPGRADE succeeds without FORCE, and will let %s expire", r))
}

// checkFormat takes the format of a node that has started, or has raised its store.
func (u *Upgrader) checkFormat(m *Machine, format segment.StoreFormat) *model.Violation {
	u.Checked("upgrade")
	switch isOld := format < segment.FormatNewest; {
	case isOld && !u.Knobs.OldFormat:
		return model.Violated("upgrade", "node %d has format %d in a new store", m.Index, format)
	case isOld:
		u.runsOld[m.Index] = true
	case !u.MayRefuse():
		return model.Violated("upgrade", "node %d has format %d, but nobody has sent ECLUSTER UPGRADE", m.Index, format)
	default:
		u.noteEndOfOld(m)
	}
	return nil
}

// noteEndOfOld notes that a node does not run in the old format from now on.
func (u *Upgrader) noteEndOfOld(m *Machine) {
	if u.runsOld[m.Index] {
		u.runsOld[m.Index], u.oldUntil = false, u.Sched.Steps()
	}
}

// DemandUpgrade demands that an upgrade which has begun succeeds, and reaches each node. The faults must be over. It
// returns false when the run is over.
func (u *Upgrader) DemandUpgrade() bool {
	w := u.w
	defer func() { u.isOver = true }()
	if !u.isSent || w.BeyondRepair || u.Model.SkipsAfterLoss() {
		return true
	}
	oldNode := func() int { return slices.IndexFunc(w.Members, func(m *Machine) bool { return u.runsOld[m.Index] }) }
	w.RunUntil(u.Sched.Now()+ServedWithin, func() bool { return u.isAcknowledged && oldNode() < 0 })
	switch old := oldNode(); {
	case !u.isAcknowledged:
		w.Violate(model.Violated("upgrade", "ECLUSTER UPGRADE does not succeed, though all faults are over"))
	case old >= 0:
		w.Violate(model.Violated("upgrade", "node %d keeps the old format after ECLUSTER UPGRADE", w.Members[old].Index))
	}
	u.Counters.Add("stores upgraded", 1)
	return !w.Over()
}
