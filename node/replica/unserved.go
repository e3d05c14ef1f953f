package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica/internal/evaluation"
)

// Elections and heartbeats can go well while nobody is served, and a check for each known cause of such a stall would
// miss the next one. So a replica measures how long its clients' requests have waited, and reports that in a survey.
//
// A broken cluster without clients therefore looks healthy until the first client comes. A probe that writes would
// detect that, but would make an idle log grow.

// Unserved is since when requests of one kind that came here have not been served.
type Unserved struct {
	since  actor.Instant // when the oldest came that was given up; 0: none was, or a later one was served
	failed actor.Instant // when the last was given up
}

// failureExpiry is how long after the last failure nobody would feel it any more who came now, as far as is known.
const failureExpiry = 30 * actor.Second

// Served notes that a request was answered.
func (u *Unserved) Served() { u.since = 0 }

// Fail notes that one was given up.
func (u *Unserved) Fail(came, now actor.Instant) {
	if u.since == 0 || now-u.failed > failureExpiry {
		u.since = max(came, 1)
	}
	u.failed = now
}

// Waits returns how long requests have not been served, those that still wait included: oldest is when the first of
// these came.
func (u *Unserved) Waits(oldest, now actor.Instant) actor.Instant {
	if u.since != 0 && now-u.failed <= failureExpiry {
		oldest = min(oldest, u.since)
	}
	return now - oldest
}

// noteAppend notes how an append ended. Whoever is refused for good reasons is served, too.
func (u *Unserved) noteAppend(o *Options, q request, err error, now actor.Instant) {
	switch {
	case err == nil:
		u.Served()
	case now < q.deadline && errors.Is(err, event.ErrUnavailable) &&
		evaluation.RecordKind(&q.append.Transaction, o.Partitions).SetsTime():
		// A working leader refuses such a record while clocks disagree, so the refusal shows nothing.
	case errors.Is(err, event.ErrTimeout) || errors.Is(err, event.ErrUnavailable):
		u.Fail(q.deadline-o.Timeout, now)
	case !errors.Is(err, event.ErrBusy): // those that wait say more
		u.Served()
	}
}

// waitsAt says how long appends and reads of clients have waited here.
func (r *Replica) waitsAt(now actor.Instant) (appends, reads actor.Instant) {
	oldestAppend, oldestRead := now, now
	r.filterRequests(func(_ list, q *request) bool {
		switch came := q.deadline - r.o.Timeout; {
		case q.lookup != nil:
			oldestRead = min(oldestRead, came)
		case q.append != nil:
			oldestAppend = min(oldestAppend, came)
		}
		return false
	})
	r.postponed.each(func(p *postponedRead) {
		if p.lookup != nil {
			oldestRead = min(oldestRead, p.deadline-r.o.Timeout)
		}
	})
	return r.unservedAppends.Waits(oldestAppend, now), r.unservedReads.Waits(oldestRead, now)
}

// strangerTicks is how long the word of a replica counts that it has no vote. It says so more often.
const strangerTicks = 10 * joinTicks

// noteStranger notes that a node has another replica than the one that votes: its disk is lost.
func (r *Replica) noteStranger(m event.Member) {
	if voter := r.group.voterOn(m.Node); voter == 0 || voter == m.ID || m.ID == 0 {
		return
	}
	if r.replacedDisks == nil {
		r.replacedDisks = make(map[uint32]int)
	}
	r.replacedDisks[m.Node] = r.ticks + strangerTicks
}

// lostMajority says which nodes were replaced before the others had given them a vote, if too few voters are left to do
// that. Nothing that runs can end this.
func (r *Replica) lostMajority() string {
	var lost []string
	for _, id := range r.group.conf.Voters {
		node, _ := r.group.nodeOf(id)
		if r.ticks < r.replacedDisks[node] || node == r.o.Node && id != r.group.self {
			lost = append(lost, fmt.Sprint(node))
		}
	}
	if r.leader != 0 || len(lost) == 0 || 2*len(lost) < len(r.group.conf.Voters) {
		return ""
	}
	if len(lost) == 1 {
		return fmt.Sprintf("the replica on node %s has lost its vote, and no other can give it one: "+
			"ECLUSTER RECOVER without nodes goes on with it", lost[0])
	}
	slices.Sort(lost)
	return fmt.Sprintf("nodes %s were replaced at the same time, so no majority has the events: "+
		"see Most nodes are lost in docs/operating/backup-and-restore.md", strings.Join(lost, " and "))
}
