package world

import (
	"cmp"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
)

// delayCauses knows for how long one node had a reason to let requests wait. The checker of latency adds these times
// to its bounds.
type delayCauses struct {
	*checker.Run
	m *Machine

	heardAt  actor.Instant         // when this life first knew whom it may serve; 0: it does not yet
	backlogs map[actor.ID]*backlog // by gateway
}

// backlog is what is known of the appends that wait for their turn in a gateway.
type backlog struct {
	exists    bool            // at the end of the gateway's last turn
	decidedAt actor.Instant   // as the gateway has said then, by the clock of its process
	decisions []actor.Instant // when its bucket has decided an append while others waited
}

// noteBacklog looks at a gateway at the end of its turn.
func (dc *delayCauses) noteBacklog(id actor.ID, q *flow.Queue) {
	if dc.backlogs == nil {
		dc.backlogs = make(map[actor.ID]*backlog)
	}
	b := dc.backlogs[id]
	if b == nil {
		b = new(backlog)
		dc.backlogs[id] = b
	}
	if at := q.DecidedAt(); at > 0 && at != b.decidedAt && (b.exists || !q.IsEmpty()) {
		b.decisions = append(b.decisions, dc.Sched.Now())
	}
	b.exists = !q.IsEmpty()
	b.decidedAt = q.DecidedAt()
}

// waitForTurn returns for how long since t an append may have waited for its turn, which is no part of its timeout.
// That wait has ended when the bucket has decided nothing for longer than pauseMax.
func (dc *delayCauses) waitForTurn(req *Request, t, pauseMax actor.Instant) actor.Instant {
	if req.Append == nil || len(dc.backlogs) == 0 {
		return 0
	}
	end := t
	if b := dc.backlogs[replica.ID(event.BucketID(dc.Model.BucketOf(req.Append.Partition)))]; b != nil {
		for _, at := range b.decisions {
			if at > end && at-end <= pauseMax {
				end = at
			}
		}
	}
	return end - t
}

// UndecidedMax is how long a node without users holds requests back after its start, until it hears of another node.
// Their time-outs begin after that.
const UndecidedMax = 3 * actor.Second

func (dc *delayCauses) noteHeard() {
	if dc.heardAt == 0 && dc.m.Node != nil && !dc.m.Node.Policy().Undecided && dc.m.Node.Policy().Unavailable == nil {
		dc.heardAt = max(1, dc.Sched.Now())
	}
}

// undecidedSince is how long the node has held requests back for that reason since t.
func (dc *delayCauses) undecidedSince(t actor.Instant) actor.Instant {
	return max(0, min(cmp.Or(dc.heardAt, dc.Sched.Now()), dc.m.startedAt+UndecidedMax+dc.pausedSince(dc.m.startedAt))-t)
}

// pausedSince is how long the process was paused since t.
func (dc *delayCauses) pausedSince(t actor.Instant) (sum actor.Instant) {
	for _, p := range dc.m.pauses {
		sum += max(0, min(p.until, dc.Sched.Now())-max(p.from, t))
	}
	return sum
}

// catchingUpSince bounds how long the replicas have been working off, since t, the messages that other nodes had sent
// during pauses: about one of each node for each tick.
func (dc *delayCauses) catchingUpSince(t actor.Instant) (sum actor.Instant) {
	for _, p := range dc.m.pauses {
		takes := (p.until - p.from) / ReplicaTick * actor.Instant(len(dc.m.World.Machines)-1) * eventMax(dc.Knobs)
		sum += max(0, min(p.until+takes, dc.Sched.Now())-max(p.until, t))
	}
	return sum
}
