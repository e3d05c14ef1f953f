package groups

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// A producer appends jobs, which are events with due times, while the faults strike. A group with AFTER DUE consumes
// them together with the events of the clients, which have none. check_jobs.go has what such a group promises.

const (
	// never is the due time of the jobs that stay pending.
	never = event.TimestampMax
	// jobStream begins the ids of the streams with jobs.
	jobStream = "s1-job-"
	// jobsMax is how many appends of jobs the producer sends in a round.
	jobsMax = 60
)

// drawJobs decides whether a run has jobs, and adds their group. A store of the old format would refuse that group.
func (t *Team) drawJobs() {
	r := actor.NewRand(actor.Mix(t.w.Plan.Seed) + 0xd0e)
	t.hasJobs = r.Chance(2, 5)
	if !t.hasJobs || t.w.Knobs.OldFormat {
		return
	}
	prefix := world.Choose(r, "", "s1", "s1-")
	t.w.DueGroupPrefix = &prefix
	t.demands = append(t.demands, &demand{
		name: "jobs", prefixes: []string{prefix}, tries: world.Choose(r, 1, 3, 20),
		filters: [][]model.FilterItem{anyEvent}, changes: r.Chance(1, 4), pauses: r.Chance(1, 4),
		timeout: world.Choose(r, 200*actor.Millisecond, actor.Second), onPark: alwaysOvertakes, byDueTime: true,
	})
}

// dueIn returns the due time of a job that is due so long from now.
func (t *Team) dueIn(d actor.Instant) int64 { return t.w.Time.TrueTime(t.w.Sched.Now()) + millis(d) }

// keepScheduling appends jobs now and then, until the workers of a round stop or become reliable.
func (t *Team) keepScheduling(round, left int) {
	t.w.Sched.After(world.Choose(t.rand, actor.Millisecond, 20*actor.Millisecond, 400*actor.Millisecond), func() {
		if round != t.round || t.reliable || left == 0 {
			return
		}
		if !t.w.Model.SkipsAfterLoss() {
			t.schedule(jobStream+strconv.Itoa(t.rand.Intn(8)), t.drawDueTimes()...)
		}
		t.keepScheduling(round, left-1)
	})
}

// drawDueTimes draws those of one append. Many jobs share the beginning of the next second.
func (t *Team) drawDueTimes() []int64 {
	now := t.dueIn(0)
	dues := make([]int64, t.rand.Range(1, 4))
	for i := range dues {
		dues[i] = world.Choose(t.rand, 0, event.DueMin, now-5, now, now+int64(t.rand.Intn(20)),
			now+int64(t.rand.Intn(3000)), now-now%1000+1000, now-now%1000+1000)
	}
	if t.rand.Chance(1, 8) {
		dues[0] = never
	}
	return dues
}

// schedule appends one event for each due time to a stream, or fails to. 0 stands for an event without a due time. It
// returns nil if it has found no node.
func (t *Team) schedule(stream string, dues ...int64) (*model.Append, *world.Order) {
	ap, o := t.produceWith(stream, dues)
	if ap == nil || slices.Max(dues) == 0 {
		return ap, o
	}
	sent, closeLine := t.w.Sched.Steps(), o.Then
	o.OfScenario = true
	o.Then = func(reply resp3.Value) {
		closeLine(reply)
		t.w.Violate(t.checkScheduled(ap, o, sent))
	}
	return ap, o
}

// scheduleWanted appends jobs, and returns them if the append is acknowledged, and the group wants them all.
func (t *Team) scheduleWanted(g *groupModel, stream string, dues ...int64) []*model.Record {
	ap, o := t.schedule(stream, dues...)
	if ap == nil {
		return nil
	}
	t.w.RunUntil(t.w.Sched.Now()+actor.Second, func() bool { return o.Done })
	if !o.Succeeded() || slices.ContainsFunc(ap.Landed, func(r *model.Record) bool { return !g.wants(r) }) {
		return nil
	}
	return ap.Landed
}
