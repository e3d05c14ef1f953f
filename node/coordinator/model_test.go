package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/internal/idle"
	"sierradb/node/wire"
)

type jobState int

const (
	jobReady jobState = iota
	jobLeased
	jobDelayed
	jobParked
	jobDone
)

// A job is an event that has a stream to itself. The tests of core/group cover the order within a stream.
type job struct {
	event.Receipt
	state       jobState
	tries       int
	worker      int
	renewed     actor.Instant
	due         actor.Instant // the end of the lease or the delay
	cause       event.Cause
	reason      string
	isSuspect   bool
	isSpared    bool
	isPostponed bool
}

const modelWorkers = 3

// A model predicts each answer about a group.
type model struct {
	*rig
	rand    *actor.Rand
	entry   actor.ID // the coordinator of the node that the clients use
	table   *idle.Table
	jobs    []*job
	askedAt [modelWorkers]actor.Instant // 0: the worker is not listed
	timeout actor.Instant
	tries   int
	updates []wire.GroupAsk
}

// TestModel compares all answers with a model. They are the same whether the clients use the leader's node or another
// node, and whether or not the coordinators may rest.
func TestModel(t *testing.T) {
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newModel(t, seed)
			steps := []func(){
				m.appendJob, m.appendJob, m.take, m.take, m.take, m.settle, m.settle, m.settle, m.settle, m.ackLate,
				m.disconnect, m.wait, m.wait, m.operate, m.reconfigure,
			}
			for range 250 {
				steps[m.rand.Intn(len(steps))]()
				m.compare()
				m.checkAccounts()
			}
			m.tell(ID(0), CatalogRequest, &Catalog{Drop: m.group.ID})
			m.do(0, wire.GroupAsk{Op: wire.OpDropped})
			m.checkAccounts()
			m.pass(inboundIdleMax + 2*restMax)
			m.checkReleased(ID(0), m.entry)
		})
	}
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{rig: newRig(t), rand: actor.NewRand(seed), entry: ID(0)}
	if seed&2 != 0 {
		m.table = idle.NewTable(1)
		m.table.Publish(0, idle.Row{State: idle.Asleep})
	}
	m.leader().opts.Table = m.table
	if seed&4 != 0 {
		m.entry = ID(1)
		m.startFollower().opts.Table = m.table
		m.network = func(from actor.ID, s actor.Send) { m.mail = append(m.mail, arrival(from, s), arrival(from, s)) }
	}
	m.pass(actor.Second)
	m.ask(about(wire.OpAck, m.deal(0, 1, 2)[2]))
	m.update(false)
	return m
}

func workerSession(worker int) actor.ID { return actor.ID{Role: actor.Session, N: uint32(worker)} }

func workerName(worker int) string { return fmt.Sprint("worker-", worker) }

// do sends an ask of a worker, or of the operator, who has the number 0. The answer must come at once.
func (m *model) do(worker int, ask wire.GroupAsk) wire.GroupAnswer {
	m.Helper()
	ask.Group = m.group.ID
	req := &Request{Owner: m, GroupAsk: ask}
	m.run(actor.Tell{To: m.entry, Ev: actor.Event{From: workerSession(worker), Kind: AskRequest, Body: req}})
	if m.answers[req] != 1 || req.Answer.Err != nil || req.Answer.Gone {
		m.Fatalf("the ask %+v has %d answers: %+v", ask, m.answers[req], req.Answer)
	}
	if worker > 0 && (ask.Consumer != "" || m.askedAt[worker] != 0) {
		m.askedAt[worker] = m.env.Now
	}
	return req.Answer
}

func (m *model) wantCount(worker int, ask wire.GroupAsk, want int) {
	m.Helper()
	if got := m.do(worker, ask).Count; got != uint64(want) {
		m.Fatalf("the ask %+v counts %d, want %d", ask, got, want)
	}
}

func (m *model) inState(states ...jobState) []*job {
	return slices.DeleteFunc(slices.Clone(m.jobs), func(j *job) bool { return !slices.Contains(states, j.state) })
}

// some returns a random selection of the jobs in some states that were ever handed out, and their receipts.
func (m *model) some(states ...jobState) (jobs []*job, receipts []event.Receipt) {
	for _, j := range m.inState(states...) {
		if j.Lease != 0 && m.rand.Chance(1, 2) {
			jobs = append(jobs, j)
			receipts = append(receipts, j.Receipt)
		}
	}
	return jobs, receipts
}

func (m *model) appendJob() {
	j := new(job)
	j.Sequence = m.log.NextSequence(0)
	m.jobs = append(m.jobs, j)
	m.appendTo(fmt.Sprint("job-", len(m.jobs)))
}

func (m *model) take() {
	worker := m.rand.Range(1, modelWorkers-1)
	ask := dealing(m.rand.Range(1, 4))
	ask.Consumer = workerName(worker)
	var want []*job
	alone := false
	for _, j := range m.inState(jobReady) {
		needsOwnReply := j.isSuspect || j.tries > 0 && j.tries+1 >= m.tries
		if alone || len(want) == ask.Count || needsOwnReply && len(want) > 0 {
			break
		}
		want = append(want, j)
		alone = needsOwnReply
	}
	m.wantCount(0, wire.GroupAsk{Op: wire.OpPeek, Count: 1}, 1-min(len(want), 1))
	a := m.do(worker, ask)
	same := func(d event.Dealt, j *job) bool { return d.Sequence == j.Sequence && d.Tries == j.tries+1 }
	if !slices.EqualFunc(a.Dealt, want, same) || a.Alone != alone {
		m.Fatalf("dealt %+v, want %d events, alone: %t", a, len(want), alone)
	}
	for i, j := range want {
		j.Receipt = a.Dealt[i].Receipt
		j.state = jobLeased
		j.tries++
		j.worker = worker
		j.isSpared = false
		m.renew(j)
	}
}

func (m *model) renew(j *job) {
	j.renewed = m.env.Now
	j.due = m.env.Now + m.timeout
}

// settle lets a worker answer for one of its jobs.
func (m *model) settle() {
	leased := m.inState(jobLeased)
	if len(leased) == 0 {
		return
	}
	j := leased[m.rand.Intn(len(leased))]
	ask := wire.GroupAsk{Receipts: []event.Receipt{j.Receipt}, Time: actor.Instant(m.rand.Intn(3)) * 7 * tickEvery}
	ops := []wire.GroupOp{
		wire.OpAck, wire.OpFail, wire.OpFail, wire.OpFail, wire.OpReturn, wire.OpExtend, wire.OpPostpone,
	}
	ask.Op = ops[m.rand.Intn(len(ops))]
	count := 1
	switch ask.Op {
	case wire.OpAck:
		j.state = jobDone
	case wire.OpFail:
		ask.Park = m.rand.Chance(1, 3)
		if m.rand.Chance(2, 3) {
			ask.Reason = fmt.Sprint("reason ", m.rand.Intn(1000))
		}
		j.isSuspect = false
		m.delay(j, ask.Time, false)
		m.noteFailure(j, event.Failed, ask.Reason, ask.Park)
	case wire.OpReturn:
		count = 0
		j.giveBack()
	case wire.OpExtend:
		count = int(m.timeout / actor.Millisecond)
		m.renew(j)
	case wire.OpPostpone:
		j.giveBack()
		j.isSuspect = false
		m.delay(j, ask.Time, true)
	}
	var a wire.GroupAnswer
	m.compareAtEachAppend(func() { a = m.do(j.worker, ask) })
	if a.Count != uint64(count) || (len(a.Dealt) == 1) != (ask.Op == wire.OpExtend) {
		m.Fatalf("the ask %+v has the answer %+v, want the count %d", ask, a, count)
	}
}

// compareAtEachAppend checks that the list of parked events does not depend on how much of a change is stored.
func (m *model) compareAtEachAppend(change func()) {
	m.Helper()
	var held []actor.Tell
	m.intercept = func(t actor.Tell) bool {
		isAppend := appendedName(t) != ""
		if isAppend {
			held = append(held, t)
		}
		return isAppend
	}
	change()
	for ; len(held) > 0; held = held[1:] {
		m.compareParked()
		m.run(held[0])
	}
	m.intercept = nil
}

func (j *job) giveBack() {
	j.state = jobReady
	j.tries--
}

func (m *model) delay(j *job, d actor.Instant, isPostponed bool) {
	j.state = jobReady
	if d > 0 {
		j.state = jobDelayed
		j.due = m.env.Now + d
		j.isPostponed = isPostponed
	}
}

func (m *model) noteFailure(j *job, cause event.Cause, reason string, park bool) {
	j.cause = cause
	j.reason = reason
	if park || j.tries >= m.tries {
		j.state = jobParked
	}
}

func (m *model) revoke(j *job, cause event.Cause) {
	if j.isSpared {
		j.giveBack()
		return
	}
	j.state = jobReady
	j.isSuspect = true
	m.noteFailure(j, cause, "", false)
}

// ackLate acknowledges jobs whose leases have ended. Receipts with the checksum of another event count for nothing.
func (m *model) ackLate() {
	jobs, receipts := m.some(jobParked, jobDelayed)
	foreign := slices.Clone(receipts)
	for i := range foreign {
		foreign[i].CRC++
	}
	m.wantCount(0, wire.GroupAsk{Op: wire.OpAck, Receipts: foreign}, 0)
	if m.rand.Chance(1, 2) {
		return
	}
	m.wantCount(0, wire.GroupAsk{Op: wire.OpAck, Receipts: receipts}, len(jobs))
	m.wantCount(0, wire.GroupAsk{Op: wire.OpAck, Receipts: receipts}, 0)
	for _, j := range jobs {
		j.state = jobDone
	}
}

func (m *model) disconnect() {
	worker := m.rand.Range(1, modelWorkers-1)
	token := m.rand.Uint64n(Orderly + 1)
	m.run(actor.Tell{To: m.entry, Ev: actor.Event{From: workerSession(worker), Kind: feed.SessionClosed, Token: token}})
	m.askedAt[worker] = 0
	for _, j := range m.inState(jobLeased) {
		switch {
		case j.worker != worker:
		case token == Orderly:
			j.isSpared = true
		default:
			m.revoke(j, event.Disconnected)
		}
	}
}

func (m *model) wait() {
	d := actor.Instant(m.rand.Range(1, 8)) * tickEvery
	if m.rand.Chance(1, 20) {
		d = []actor.Instant{askerIdleMax, idleMax + 2*restMax}[m.rand.Intn(2)]
	}
	m.elapse(d)
}

func (m *model) elapse(d actor.Instant) {
	m.pass(d)
	for _, j := range m.jobs {
		switch {
		case j.due > m.env.Now:
		case j.state == jobLeased:
			m.revoke(j, event.TimedOut)
		case j.state == jobDelayed:
			j.state = jobReady
		}
	}
}

// operate sends an ask that is answered only once all is stored, and perhaps lets the leader crash right afterwards.
func (m *model) operate() {
	op := []wire.GroupOp{wire.OpReplay, wire.OpRevive, wire.OpDiscard, wire.OpRetry, 0}[m.rand.Intn(5)]
	state := jobParked
	if op == wire.OpRetry {
		state = jobDelayed
	}
	jobs, receipts := m.some(state)
	if op == wire.OpReplay || op != wire.OpRevive && len(jobs) == 0 {
		jobs = m.inState(state)
		receipts = nil
	}
	if op == 0 {
		stop := &Request{Owner: m}
		m.tell(ID(0), SaveRequest, stop)
		if m.answers[stop] != 1 {
			m.Fatal("the node may not stop")
		}
		m.restart()
		return
	}
	for _, j := range m.inState(jobParked) { // a receipt with the checksum of another event counts for nothing
		if len(receipts) > 0 && !slices.Contains(jobs, j) {
			foreign := j.Receipt
			foreign.CRC++
			receipts = append(receipts, foreign)
		}
	}
	m.wantCount(0, wire.GroupAsk{Op: op, Receipts: receipts}, len(jobs))
	for _, j := range jobs {
		switch op {
		case wire.OpDiscard:
			j.state = jobDone
		case wire.OpRetry:
			j.state = jobReady
		default:
			*j = job{Receipt: j.Receipt}
		}
	}
	if m.rand.Chance(1, 3) {
		m.restart()
	}
}

func (m *model) restart() {
	m.startCoordinator(ID(0))
	m.leader().opts.Table = m.table
	clear(m.askedAt[:])
	for _, j := range m.inState(jobReady, jobLeased, jobDelayed) {
		j.reason = ""
		if j.state == jobLeased {
			j.giveBack()
		}
	}
}

// reconfigure changes the group's settings. No lease may end because of that.
func (m *model) reconfigure() {
	switch m.rand.Intn(4) {
	case 0:
		m.do(0, m.setNames("e", fmt.Sprint("unused-", m.rand.Intn(3))))
	case 1:
		m.do(0, m.updates[m.rand.Intn(len(m.updates))]) // arrives late
	default:
		m.update(len(m.inState(jobLeased)) == 0 && m.rand.Chance(1, 3))
	}
}

// update changes the timeout and the tries. If the announcement is lost, the leader has to find out by itself.
func (m *model) update(isLost bool) {
	m.timeout = actor.Instant(m.rand.Range(10, 40)) * tickEvery
	m.tries = m.rand.Range(1, 4)
	c := &Catalog{Update: &event.Group{ID: m.group.ID, Timeout: m.timeout, Tries: m.tries}}
	m.tell(ID(0), CatalogRequest, c)
	if c.Err != nil {
		m.Fatal(c.Err)
	}
	ask := wire.GroupAsk{Op: wire.OpUpdate, Time: m.timeout, Count: m.tries, Skip: c.Version}
	m.updates = append(m.updates, ask)
	if isLost {
		m.elapse(checkEvery + restMax + tickEvery)
		return
	}
	m.slow = true // only a new filter has to wait for the disk
	m.do(0, ask)
	m.slow = false
	unsynced := m.unsynced
	m.unsynced = nil
	m.run(unsynced...)
}

// compare checks all that an operator can see.
func (m *model) compare() {
	m.Helper()
	open := m.inState(jobReady, jobLeased, jobDelayed)
	open = slices.DeleteFunc(open, func(j *job) bool { return j.state == jobDelayed && j.isPostponed })
	want := [...]int{len(open), len(m.inState(jobLeased)), len(m.inState(jobDelayed)), len(m.inState(jobParked)), 0}
	s := m.do(0, wire.GroupAsk{Op: wire.OpState}).State
	if got := [...]int{int(s.Lag), int(s.Pending), int(s.Delayed), int(s.Parked), int(s.Full)}; got != want {
		m.Fatalf("lag, pending, delayed, parked and full are %v, want %v", got, want)
	}
	m.comparePending()
	m.compareParked()
	m.compareConsumers()
}

func (m *model) comparePending() {
	m.Helper()
	all := m.inState(jobLeased, jobDelayed)
	skip := m.rand.Intn(3)
	ask := wire.GroupAsk{Op: wire.OpPending, Skip: uint64(skip), Count: m.rand.Range(1, 6)}
	a := m.do(0, ask)
	same := func(d event.Dealt, j *job) bool {
		return d.Sequence == j.Sequence && d.Tries == j.tries && d.Reason == j.reason && d.Due == j.due-m.env.Now
	}
	if !a.HasDetails || a.Count != uint64(len(all)) || !slices.EqualFunc(a.Dealt, pageOf(all, skip, ask.Count), same) {
		m.Fatalf("the ask %+v lists %+v, of %d pending events", ask, a, len(all))
	}
}

func pageOf[T any](all []T, skip, count int) []T {
	return all[min(skip, len(all)):min(skip+count, len(all))]
}

func (m *model) compareParked() {
	m.Helper()
	a := m.do(0, wire.GroupAsk{Op: wire.OpParked, Count: event.DealMax})
	bySequence := slices.SortedFunc(slices.Values(a.Dealt), func(x, y event.Dealt) int {
		return cmp.Compare(x.Sequence, y.Sequence)
	})
	same := func(d event.Dealt, j *job) bool {
		return d.Sequence == j.Sequence && d.Tries == j.tries && d.Cause == j.cause && d.Reason == j.reason
	}
	if want := m.inState(jobParked); !a.IsDone || !slices.EqualFunc(bySequence, want, same) {
		m.Fatalf("parked are %+v, want %d events", a, len(want))
	}
	if len(a.Dealt) == 0 {
		return
	}
	after := m.rand.Intn(len(a.Dealt))
	rest := a.Dealt[after+1:]
	skip := m.rand.Intn(3)
	ask := wire.GroupAsk{Op: wire.OpParked, Call: a.Dealt[after].Number, Skip: uint64(skip), Count: m.rand.Range(1, 3)}
	if page := m.do(0, ask); page.Count != uint64(len(rest)) || !slices.Equal(page.Dealt, pageOf(rest, skip, ask.Count)) {
		m.Fatalf("the ask %+v lists %+v of %+v", ask, page, a.Dealt)
	}
}

func (m *model) compareConsumers() {
	m.Helper()
	var want event.GroupState
	for _, j := range m.inState(jobLeased) {
		want.AddConsumer(event.Consumer{Name: workerName(j.worker), Pending: 1, Idle: m.env.Now - j.renewed})
	}
	for worker, at := range m.askedAt {
		if at == 0 || m.env.Now-at > askerIdleMax {
			m.askedAt[worker] = 0
		} else {
			want.AddConsumer(event.Consumer{Name: workerName(worker), Idle: m.env.Now - at})
		}
	}
	if got := m.do(0, wire.GroupAsk{Op: wire.OpConsumers}).State.Consumers; !slices.Equal(got, want.Consumers) {
		m.Fatalf("the consumers are %+v, want %+v", got, want.Consumers)
	}
}
