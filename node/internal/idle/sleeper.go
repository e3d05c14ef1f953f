package idle

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/timing"
)

// In plain Raft, each replica runs at each tick of its timer, and each leader exchanges heartbeats with each follower.
// With hundreds of idle buckets, saving only the heartbeats would not be enough, because merely running each replica at
// each tick costs too much. So the replicas of an idle bucket sleep, which means that they have no timer:
//
//   - In each tick, a node sends each other node one message, which lists its leaders that are settled and have had no
//     work for a second, with their terms and commit indexes.
//   - A settled follower falls asleep if that message has its leader with its own term and commit index. The follower's
//     node then lists the follower. The leader falls asleep when all of its followers are listed.
//   - A request wakes a replica, and so does any message other than a heartbeat or a comparison of logs. A read that
//     gets its read index from the nodes' tables wakes none. A replica also wakes if a partner is missing from the
//     messages for three ticks. A follower counts those ticks towards its timeout for the leader.
//
// These messages never reach Raft, advance no commit index and confirm no read, and no read relies on a leader lease.
// So a wrong message can only delay an election, or cause a needless one.
//
// A node must not keep listing a leader that hangs, or that leader would never be replaced. So in each tick it nudges
// one replica of each event loop. If a replica has not taken its messages within a tick, the node leaves it out and
// wakes all others, which then have to send their own heartbeats. The leaders on a loop that hangs can't do that, so
// their followers elect new ones.
//
// Sleep has these costs:
//
//   - If a replica or a loop hangs while its node runs, the failover takes up to 0.2 s longer than for a busy bucket.
//   - Periodic work may begin two seconds later, and a compaction that waits for its due time six seconds later.
//   - While a node is down, the buckets with a replica on it can't sleep. In a cluster, a bucket with only one replica
//     never sleeps.

// State says who sends the heartbeats of a replica.
type State uint8

// The states. A leader becomes idle, its followers fall asleep when they hear that, and then the leader does.
const (
	Awake  State = iota // Raft sends and answers heartbeats
	Idle                // a leader is also named in the messages of its node
	Asleep              // the replica is only named there, and has no timer
)

// quietTicks is how long a replica has had no work before it becomes idle.
const quietTicks = timing.RoundTripTicks

// wokenTicks is how long a replica stays awake after its node has woken it. Its partners wake when it is no longer
// named, and it learns that only after a round trip and their silentTicks. If it slept again by then, distant replicas
// would wake each other for ever.
const wokenTicks = timing.RoundTripTicks + silentTicks + 2

// Replica is what a [Sleeper] needs of its replica.
type Replica interface {
	// IsSettled says whether the replica is healthy, and has nothing to do before some time.
	IsSettled(until actor.Instant) bool
	// AreFollowersCurrent says whether all followers of this leader answer, and have its whole log.
	AreFollowersCurrent() bool
	// AddTicks counts the timer ticks that the replica has slept through.
	AddTicks(n int)
	// Work does the periodic work of a timer tick, without Raft's part.
	Work(env *actor.Env)
	// Resume sets the replica's timer again. Its partners were last heard so many ticks ago.
	Resume(env *actor.Env, silent int)
	// SendHeartbeats lets a leader send Raft's heartbeats now.
	SendHeartbeats()
}

// Sleeper is the part of a replica that writes its row, and that decides when it sleeps.
type Sleeper struct {
	table   *Table // nil: the replica has no row, and never sleeps
	bucket  event.BucketID
	replica Replica

	row      Row // as the table has it
	state    State
	quiet    int  // ticks since the replica has had work
	awakeFor int  // what is left of wokenTicks
	isInTurn bool // the table shows a turn that has not ended
	isTick   bool // this turn has a timer tick, or the replica has woken in it

	// These are ticks of the node's Heartbeats.
	heardAt   int64 // the last one in which the partners are known to have been heard
	countedTo int64 // the last one that the replica has counted while asleep
}

// NewSleeper returns the sleeper of a replica that has just started.
func NewSleeper(table *Table, bucket event.BucketID, replica Replica) *Sleeper {
	return &Sleeper{table: table, bucket: bucket, replica: replica}
}

// State returns the state of the replica.
func (s *Sleeper) State() State { return s.state }

// IsUndisturbed says whether the replica was asleep before this turn, and has taken no step in it.
func (s *Sleeper) IsUndisturbed() bool {
	return s.state == Asleep && s.row.State == Asleep && !s.isInTurn
}

// BeginStep is called before each step of the replica, because any step may hang.
func (s *Sleeper) BeginStep() {
	if s.state == Awake || s.isInTurn {
		return
	}
	s.isInTurn = true
	s.table.beginTurn(s.bucket)
	if s.state == Asleep {
		now := s.table.ticks.Load()
		s.replica.AddTicks(int(now - s.countedTo))
		s.countedTo = now
	}
}

// EndTurn publishes the replica's row, and wakes a replica that has found work by itself.
func (s *Sleeper) EndTurn(env *actor.Env, row Row) {
	hasChanged := row.Term != s.row.Term || row.Commit != s.row.Commit
	if s.state != Awake && (hasChanged || s.isInTurn && !s.replica.IsSettled(env.Now+WorkEvery)) {
		env.Hooks.Sometimes("idle: a replica finds work")
		s.Wake(env)
	}
	if s.isTick && s.table != nil {
		s.isTick = false
		s.table.noteTick(s.bucket, env.Now)
	}
	s.Publish(row)
}

// Publish brings the table up to date.
func (s *Sleeper) Publish(row Row) {
	if row.Term > 0 {
		row.State = s.state
	}
	if s.table != nil && (row != s.row || s.isInTurn) {
		s.row = row
		s.isInTurn = false
		s.table.Publish(s.bucket, row)
	}
}

// Wake is called before the replica takes an event that brings work.
func (s *Sleeper) Wake(env *actor.Env) {
	wasAsleep := s.state == Asleep
	s.state = Awake
	s.quiet = 0
	if wasAsleep {
		s.isTick = true
		s.heardAt = max(s.heardAt, s.table.heardAt(s.bucket))
		s.replica.Resume(env, int(min(s.table.ticks.Load()-s.heardAt, silentTicks)))
		if s.table.noteWaking(s.bucket) {
			env.Tell(actor.ID{Role: actor.Coordinator, N: uint32(s.bucket)}, actor.Event{Kind: Nudge})
		}
	}
}

// NoteHeartbeat notes one of Raft's own heartbeats, which a leader sends until it sleeps, and from when it wakes.
func (s *Sleeper) NoteHeartbeat() {
	if s.state == Asleep && !s.row.leads() {
		s.heardAt = s.table.ticks.Load()
	}
}

// TakeNudge takes a [Nudge].
func (s *Sleeper) TakeNudge(env *actor.Env, why uint64) {
	if s.table == nil {
		return
	}
	s.table.endNudge(s.bucket)
	switch wasAsleep := s.state == Asleep; {
	case why == toWake && s.state != Awake:
		s.Wake(env)
		s.awakeFor = wokenTicks
		if wasAsleep {
			s.replica.SendHeartbeats() // its timer has missed this tick
		}
	case why == toWork && wasAsleep:
		env.Hooks.Sometimes("idle: periodic work while asleep")
		s.replica.Work(env)
	}
}

// BeginTick begins a tick of the replica's own timer. It reports whether the messages of their nodes have named all
// partners since the last tick, which is always so for a replica without partners.
func (s *Sleeper) BeginTick() (isHeard bool) {
	s.isTick = true
	if s.row.Term == 0 {
		return false
	}
	before := s.heardAt
	s.heardAt = max(before, s.table.heardAt(s.bucket))
	return s.heardAt > before || s.row.isAlone()
}

// FallsAsleep ends that tick, and reports whether the replica does without its timer from now on.
func (s *Sleeper) FallsAsleep(env *actor.Env, isHeard bool) bool {
	s.quiet++
	s.awakeFor = max(s.awakeFor-1, 0)
	switch {
	case s.row.Term == 0 || s.awakeFor > 0:
		return false
	case s.quiet < quietTicks && (s.quiet < silentTicks || !env.Hooks.Buggify("idle/sleep-soon")):
		return false
	case !s.row.leads() && !isHeard || !s.replica.IsSettled(env.Now+WorkEvery):
		return false
	case s.row.leads() && !(s.row.hasMetAll(env) && s.replica.AreFollowersCurrent()):
		s.state = Awake
		return false
	case !isHeard:
		s.state = Idle
		return false
	}
	if s.row.leads() {
		env.Hooks.Sometimes("idle: a leader falls asleep")
	}
	s.state = Asleep
	s.countedTo = s.table.ticks.Load()
	return true
}

// hasMetAll says whether the nodes of all voters have been connected since this node started.
func (r *Row) hasMetAll(env *actor.Env) bool {
	for _, m := range r.Voters.members {
		if !env.Peers.HasMet(m.Node) && !r.isAlone() {
			return false
		}
	}
	return true
}
