package replica

import (
	"iter"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/node/internal/idle"
	"sierradb/node/internal/upkeep"
	"sierradb/node/replica/internal/divergence"
	"sierradb/node/replica/internal/leadership"
	"sierradb/node/replica/internal/logrepair"
	"sierradb/node/replica/internal/retention"
	"sierradb/node/replica/internal/timekeeping"
)

// A part of the replica that has a package of its own declares, as an interface, what it needs of the replica. A small
// type for each part implements that interface, so that those methods do not become a part of Replica's own.
//
// The packages let the compiler keep other code from writing a part's state. Parts get no messages of their own,
// because they read the log, and must see it in one consistent state. Changes of members, writes to the disk, amnesia
// and forwarding stay in Replica: each of them changes Raft's state or the lists of appends in many places, so an
// interface for them would have to expose the whole replica. Lookups of events stay, too, because a package would only
// put the same code behind one more interface. [Log] is large because it is the union of what all parts need.

// makeParts is a step of New.
func (r *Replica) makeParts() {
	h, o := host{r}, &r.o
	r.leadership = leadership.New(leadershipFacts{h}, o.LeaderTimeout, r.lastIndex == 0 && r.term == 0)
	r.sleeper = idle.NewSleeper(o.Table, o.Bucket, sleepHost{h})
	r.upkeep = upkeep.NewPlanner(r.log, upkeepHost{h}, upkeep.Options{
		Bucket: o.Bucket, Patience: o.patience(), ScrubEvery: o.ScrubEvery, Activity: o.Activity,
	})
	r.repairer = logrepair.New(r.log, repairHost{h}, o.Bucket, o.Node)
	r.divergence = divergence.NewDetector(r.log, divergenceHost{h}, o.Bucket, event.Member{ID: r.group.self, Node: o.Node})
	r.time = timekeeping.NewKeeper(r.log, timeHost{h}, timekeeping.Options{
		Bucket: o.Bucket, Jump: o.clockJump(), Clocks: o.Clocks,
	})
	r.evaluator = newEvaluator(r)
	r.retention = retention.NewEnforcer(r.log, r.time, retentionHost{h}, retention.Options{
		Bucket: o.Bucket, Partitions: o.Partitions, Every: o.KeepEvery, IsPaused: o.KeepPaused, Patience: o.patience(),
		ClockJump: o.clockJump(), Memory: o.DeletionMemory,
	})
}

// host has the methods that several parts need.
type host struct{ r *Replica }

func (h host) Ticks() int { return h.r.ticks }

func (h host) NodeOf(member uint64) (uint32, bool) { return h.r.group.nodeOf(member) }

func (h host) IsHalted() bool { return h.r.halted != "" }

func (h host) IsSingle() bool { return h.r.group.single() }

func (h host) Unreadable(env *actor.Env, err error) { h.r.unreadable(env, err) }

func (h host) LastCommitTime() int64 { return h.r.evaluator.LastCommitTime() }

// timeHost implements [timekeeping.Replica].
type timeHost struct{ host }

func (h timeHost) Group() timekeeping.Group {
	g := &h.r.group
	return timekeeping.Group{
		Self: g.self, Voters: g.conf.Voters, Outgoing: g.conf.VotersOutgoing, IsOnlyVoter: g.onlyVoter(),
	}
}

// retentionHost implements [retention.Replica].
type retentionHost struct{ host }

func (h retentionHost) MayHaveRecords() bool { return h.r.mayHaveRecords() }

func (h retentionHost) MayEvaluate() bool { return h.r.mayEvaluate() }

func (h retentionHost) IsOnlyVoter() bool { return h.r.group.onlyVoter() }

func (h retentionHost) AppendRecord(env *actor.Env, record *deletion.Record) *event.Append {
	a := h.r.evaluator.RecordAppend(env, record)
	h.r.enqueue(env, request{from: env.Self, append: a, deadline: env.Now + h.r.o.Timeout})
	return a
}

// upkeepHost implements [upkeep.Replica].
type upkeepHost struct{ host }

func (h upkeepHost) IsRepairing() bool { return h.r.repairer.IsBusy() }

func (h upkeepHost) Unshipped() uint64 { return h.r.unshipped() }

// SaveApplied must not save Raft's commit index, whose entry may still wait to replace another one on the disk.
func (h upkeepHost) SaveApplied(env *actor.Env) { h.r.wantCommit(env, h.r.log.Applied()) }

func (h upkeepHost) UnpackingEnded(env *actor.Env, err error) { h.r.repairer.UnpackingEnded(env, err) }

// repairHost implements [logrepair.Replica].
type repairHost struct{ host }

func (h repairHost) Halt(env *actor.Env, why error) { h.r.halt(env, why) }

func (h repairHost) OtherNodes() iter.Seq[uint32] { return h.r.o.Others() }

func (h repairHost) HasVoteOn(node uint32) bool { return h.r.group.hasVoteOn(node) }

func (h repairHost) QueueSearch(env *actor.Env, run func(*actor.Env)) {
	h.r.addChore(env, findingCorruption, run)
}

func (h repairHost) QueueWrite(env *actor.Env, run func(*actor.Env)) {
	h.r.addChore(env, writingRepair, run)
}

func (h repairHost) Awaits(env *actor.Env, err error, then func(*actor.Env, error)) bool {
	return h.r.awaits(env, err, then)
}

func (h repairHost) StartUnpacking(env *actor.Env) { h.r.upkeep.StartUnpacking(env) }

func (h repairHost) EntriesRepaired() { h.r.storage.unreadable = 0 }

func (h repairHost) PlaceRepaired() { h.r.upkeep.ResumeMerges() }

// divergenceHost implements [divergence.Replica].
type divergenceHost struct{ host }

func (h divergenceHost) Nonce() uint64 { return h.r.readNonce }

func (h divergenceHost) IsUnconfirmed() bool { return h.r.o.Confirm != nil }

func (h divergenceHost) KnowsLeader() bool { return h.r.KnowsLeader() }

func (h divergenceHost) Voters() []uint64 { return h.r.group.conf.Voters }

func (h divergenceHost) MayHaveOthers() bool { return h.r.group.mayHaveOthers() }

func (h divergenceHost) IsMember(id uint64) bool { return h.r.group.names(id) }

func (h divergenceHost) QueueSaving(env *actor.Env, save func() error, then func(*actor.Env, error)) {
	h.r.addSaving(env, savingDivergence, save, then)
}

func (h divergenceHost) EndSubscriptions(env *actor.Env, why error) { h.r.feed.End(env, why) }
