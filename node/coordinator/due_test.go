package coordinator

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/status"
	basejob "sierradb/internal/base/job"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// newDueRig returns a rig whose group has AFTER DUE, and wants the events named e of the streams that begin with t.
func newDueRig(t *testing.T) *rig {
	r := newRig(t)
	r.env.Wall += 1000 * 24 * hourMillis
	r.createByDue(0)
	r.pass(tickEvery)
	r.deal()
	return r
}

func (r *rig) createByDue(dueStart int64) {
	c := &Catalog{Create: &event.Group{
		Name: "due" + strconv.FormatInt(dueStart, 10), Filter: event.Filter{Prefix: "t", Names: []string{"e"}},
		Timeout: 60 * actor.Second, Tries: event.TriesMax, AfterDue: true, DueStart: dueStart, OnPark: event.Overtake,
		Start: []event.Place{{}},
	}}
	if dueStart > 0 {
		c.Create.Start[0] = r.log.End()
	}
	r.tell(ID(0), CatalogRequest, c)
	if c.Err != nil {
		r.Fatal(c.Err)
	}
	r.group, _ = Find(c.Groups, c.Create.Name)
}

func (r *rig) appendDue(stream, name string, due int64) event.Sequence {
	id := event.NewTransactionID(r.env.Rand)
	a := &event.Append{Transaction: event.Transaction{
		ID: id, Events: []event.NewEvent{{ID: id, Stream: stream, Name: name, Due: due}},
	}}
	r.tell(replica.ID(0), event.AppendRequest, a)
	if a.Err != nil {
		r.Fatal(a.Err)
	}
	return a.First
}

// await asks, and lets time pass until the answer has come.
func (r *rig) await(a wire.GroupAsk) wire.GroupAnswer {
	req := r.ask(a)
	for !req.answered {
		r.pass(tickEvery)
	}
	return req.Answer
}

func TestDue_IsExactAndInOrder(t *testing.T) {
	r := newDueRig(t)
	now := r.env.Wall
	late, early := r.appendDue("t1", "e", now+1001), r.appendDue("t1", "e", now+1000)
	r.deal()
	r.pass(actor.Second)
	r.ask(about(wire.OpAck, r.deal(early)[0]))
	r.deal()
	r.pass(tickEvery)
	r.deal(late)
}

func TestDue_UndatedEventFollowsOverdueOnes(t *testing.T) {
	r := newDueRig(t)
	overdue := r.appendDue("t1", "e", r.env.Wall-1)
	undated := r.appendDue("t1", "e", 0)
	r.pass(tickEvery)
	r.deal(overdue, undated)
}

// The answer to the scan lacks the second job, but moves the due head past it.
func TestDue_JobArrivesDuringAScan(t *testing.T) {
	r := newDueRig(t)
	now := r.env.Wall
	first := r.appendDue("t1", "e", now+1000)
	release := r.hold(func(m actor.Tell) bool {
		l, ok := m.Ev.Body.(*replica.Lookup)
		return ok && l.Kind == replica.ScanDue && m.Ev.Kind == replica.LookupReply
	})
	r.pass(actor.Second + tickEvery)
	second := r.appendDue("t1", "e", now+500)
	r.pass(tickEvery)
	release()
	r.pass(tickEvery)
	r.deal(first, second)
}

func TestDue_GoesByTheTimeOfItsBucket(t *testing.T) {
	r := newDueRig(t)
	r.gateway.editTime = func(t *replica.Time) { t.Earliest -= 2000 } // the leader's clock is ahead of the others
	r.pass(tickEvery)
	job := r.appendDue("t1", "e", r.env.Wall)
	r.pass(actor.Second)
	r.deal()
	r.pass(actor.Second + tickEvery)
	r.deal(job)
}

func TestDue_PendingEventsTakeNoMemory(t *testing.T) {
	r := newDueRig(t)
	for i := range 100 {
		r.appendDue("t"+strconv.Itoa(i), "e", r.env.Wall+hourMillis)
	}
	scans := 0
	r.intercept = func(m actor.Tell) bool {
		if l, ok := m.Ev.Body.(*replica.Lookup); ok && l.Kind == replica.ScanDue {
			scans++
		}
		return false
	}
	r.pass(10 * actor.Second)
	if table := r.leader().tableOf(r.group.ID); table.group.Len()+len(table.fetched) > 0 || scans > 0 {
		t.Errorf("%d events are in memory, and %d lookups were made", table.group.Len()+len(table.fetched), scans)
	}
}

func TestDue_StateAnnouncesOnlyItsOwnJobs(t *testing.T) {
	r := newDueRig(t)
	now := r.env.Wall
	r.appendDue("t1", "other", now+1000)
	r.appendDue("elsewhere", "e", now+2000)
	cancelled := r.appendDue("t1", "e", now+3000)
	r.appendDue("t1", "e", now+4000)
	r.record(deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered{Sequence: cancelled}})
	if s := r.state(); s.Lag != 0 || s.Due != 4000 {
		t.Errorf("before the job is due: %+v", s)
	}
	r.pass(5 * actor.Second)
	if s := r.state(); s.Lag != 1 || s.Age != 1000 || s.Due != 0 || s.Missed != 0 {
		t.Errorf("a second after it is due: %+v", s)
	}
}

// The index can't tell that the group does not want the first job.
func TestDue_IgnoredJobIsNoLag(t *testing.T) {
	r := newDueRig(t)
	r.appendDue("elsewhere", "e", r.env.Wall+1000)
	r.appendDue("t1", "e", r.env.Wall+4000)
	r.pass(2 * actor.Second)
	if s := r.state(); s.Lag != 0 || s.Due != 2000 {
		t.Errorf("the state is %+v", s)
	}
}

func TestDue_ReportsLagWhileTheTimeIsInDoubt(t *testing.T) {
	r := newDueRig(t)
	job := r.appendDue("t1", "e", r.env.Wall+1000)
	r.gateway.editTime = func(t *replica.Time) { t.Doubt = status.ClocksDisagree }
	r.pass(3 * actor.Second)
	undated := r.appendDue("t2", "e", 0)
	r.ask(about(wire.OpAck, r.deal(undated)[0]))
	if s := r.state(); s.Lag != 1 || s.Age != 2000 {
		t.Errorf("while the time is in doubt: %+v", s)
	}
	r.gateway.editTime = nil
	r.pass(tickEvery)
	r.deal(job)
}

// The index has the second job, and so has the part of the log that the group has not read.
func TestDue_UnreadJobIsLagOnce(t *testing.T) {
	r := newDueRig(t)
	r.appendDue("t1", "e", r.env.Wall+1000)
	r.gateway.editTime = func(t *replica.Time) { t.Doubt = status.ClocksDisagree }
	r.pass(tickEvery)
	r.hold(func(m actor.Tell) bool { return m.Ev.Kind == feed.FetchReply })
	r.appendDue("t2", "e", r.env.Wall+1000)
	r.pass(2 * actor.Second)
	if s := r.state(); s.Lag != 2 {
		t.Errorf("the state is %+v", s)
	}
}

// The node that has created the group had a clock that was an hour ahead.
func TestDue_NewGroupBeginsByTheTimeOfItsBucket(t *testing.T) {
	r := newDueRig(t)
	r.appendDue("t1", "e", r.env.Wall-1)
	pending := r.appendDue("t1", "e", r.env.Wall+1000)
	r.gateway.editTime = func(t *replica.Time) { t.Doubt = status.ClocksDisagree }
	r.pass(tickEvery)
	r.createByDue(r.env.Wall + hourMillis)
	if err := r.await(dealing(1)).Err; !errors.Is(err, event.ErrUnavailable) {
		t.Errorf("while the time is in doubt: %v", err)
	}
	r.gateway.editTime = nil
	r.pass(tickEvery)
	r.deal()
	r.pass(actor.Second)
	r.deal(pending)
}

// A dueJob is what TestDue_RandomFaults knows of an event.
type dueJob struct {
	stream             string
	sequence           event.Sequence
	due                int64
	clockMax           int64 // the highest time that the clock has shown since the append
	wasDealt, wasAcked bool
}

// A dueRun is one seed of TestDue_RandomFaults.
type dueRun struct {
	*rig
	random *rand.Rand
	jobs   []*dueJob
}

// No job may be lost, come before the clock has shown its time, or overtake an earlier event of its stream that is not
// due later.
func TestDue_RandomFaults(t *testing.T) {
	for seed := range uint64(25) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			r := &dueRun{rig: newDueRig(t), random: rand.New(rand.NewPCG(seed, 1))}
			r.restart()
			for range 300 {
				r.step()
			}
			r.env.Wall += 1000 * 24 * hourMillis
			for range 200 {
				r.passTicks(1)
				r.work(false)
			}
			for _, j := range r.jobs {
				if !j.wasAcked {
					t.Fatalf("%+v is lost", *j)
				}
			}
		})
	}
}

func (r *dueRun) step() {
	switch n := r.random.IntN(100); {
	case n < 45:
		j := &dueJob{stream: "t" + strconv.Itoa(r.random.IntN(6)), clockMax: r.env.Wall}
		if r.random.IntN(8) > 0 {
			j.due = (r.env.Wall + r.random.Int64N(6000) - 1500) / 500 * 500
		}
		j.sequence = r.appendDue(j.stream, "e", j.due)
		r.jobs = append(r.jobs, j)
	case n < 70:
		r.work(true)
	case n < 88:
		r.passTicks(1 + r.random.IntN(8))
	case n < 92:
		r.restart()
	case n < 95:
		r.writeIndex()
	case n < 98:
		r.passTicks(1)
		r.noteClock(r.env.Wall + 100) // until its next survey, the coordinator counts on from the former time
		r.env.Wall += []int64{3000, 2 * hourMillis, 72 * hourMillis}[r.random.IntN(3)] * int64(1-2*r.random.IntN(2))
		r.passTicks(2)
	default:
		r.record(deletion.Record{Kind: deletion.Rewind})
	}
}

func (r *dueRun) restart() {
	var err error
	r.timers = nil
	r.gateway.Replica, err = replica.New(r.log, replica.Options{
		Buckets: 1, Partitions: 1, QueueBytes: 1 << 20, Timeout: timeout, KeepEvery: actor.Second,
		ClockJump: 24 * hourMillis * actor.Millisecond,
	})
	if err != nil {
		r.Fatal(err)
	}
	r.start(replica.ID(0), &r.gateway)
	r.start(ID(0), New(Options{Buckets: 1, Partitions: 1, DataMax: 1500, Timeout: timeout})) // a window of 17
}

func (r *dueRun) writeIndex() {
	err := r.log.Finish()
	for j := r.log.NextIndexJob(true); j != nil && err == nil; j = r.log.NextIndexJob(true) {
		err = errors.Join(j.Run(basejob.Unpaced()), r.log.IndexJobDone(j))
	}
	if err != nil {
		r.Fatal(err)
	}
}

func (r *dueRun) passTicks(n int) {
	r.pass(actor.Instant(n) * tickEvery)
	r.noteClock(r.env.Wall)
}

func (r *dueRun) noteClock(millis int64) {
	for _, j := range r.jobs {
		j.clockMax = max(j.clockMax, millis)
	}
}

func (r *dueRun) work(mayFail bool) {
	dealt := r.await(dealing(1 + r.random.IntN(10))).Dealt
	r.noteClock(r.env.Wall)
	failed := make(map[string]bool)
	for _, d := range dealt {
		j := r.jobs[d.Sequence-r.jobs[0].sequence]
		r.checkDealt(j)
		j.wasDealt = true
		switch {
		case failed[j.stream]:
		case mayFail && r.random.IntN(5) == 0:
			fail := about(wire.OpFail, d)
			fail.Time = actor.Instant(r.random.IntN(2000)) * actor.Millisecond
			failed[j.stream] = true
			r.await(fail)
		default:
			r.await(about(wire.OpAck, d))
			j.wasAcked = true
		}
	}
}

func (r *dueRun) checkDealt(j *dueJob) {
	if j.due > j.clockMax {
		r.Fatalf("%+v is early", *j)
	}
	for _, o := range r.jobs {
		if o.stream == j.stream && o.sequence < j.sequence && o.due <= j.due && !o.wasDealt {
			r.Fatalf("%+v has overtaken %+v", *j, *o)
		}
	}
}
