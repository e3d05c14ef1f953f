package coordinator

import (
	"maps"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// TestLeaders_OtherOneSavesDuringALoad delays each lookup of a load, and each answer, while another coordinator
// acknowledges all events and old progress is trimmed. The load succeeds, and never brings back an acknowledged event
// for good.
func TestLeaders_OtherOneSavesDuringALoad(t *testing.T) {
	for n, seen := 1, 1; n <= seen; n++ {
		r, other := newRig(t), ID(1)
		r.ask(about(wire.OpAck, r.deal(0, 1, 2)[0]))
		r.pass(2 * saveEvery)
		r.startCoordinator(other)
		r.startCoordinator(ID(0))
		r.leader().opts.Timeout = idleMax
		seen = 0
		release := r.hold(func(m actor.Tell) bool {
			if _, ok := m.Ev.Body.(*replica.Lookup); !ok || m.To != ID(0) && m.Ev.From != ID(0) {
				return false
			}
			seen++
			return seen == n
		})
		req := r.ask(wire.GroupAsk{Op: wire.OpPeek, Count: 1})
		for range 2 {
			r.askAt(other, about(wire.OpAck, r.askAt(other, dealing(1)).Answer.Dealt[0]))
			r.pass(2 * saveEvery)
		}
		isLast := seen < n
		release()
		if !req.answered || req.Answer.Err != nil || req.Answer.Gone {
			t.Fatalf("event %d: the answer is %+v, if any", n, req.Answer)
		}
		r.ask(dealing(10))
		r.ask(wire.GroupAsk{Op: wire.OpLeave})
		r.pass(2 * saveEvery)
		r.deal()
		if !isLast {
			seen = n + 1
		}
	}
}

// TestLeaders_OtherOneParksMore: the records of the first coordinator arrive after those of a later one.
func TestLeaders_OtherOneParksMore(t *testing.T) {
	r, other := newRig(t), ID(1)
	park := func(at actor.ID) {
		fail := about(wire.OpFail, r.askAt(at, dealing(1)).Answer.Dealt[0])
		fail.Park = true
		r.askAt(at, fail)
		r.pass(parkEvery)
	}
	release := r.hold(func(m actor.Tell) bool { return m.Ev.From == ID(0) && appendedName(m) == "parked" })
	park(ID(0))
	r.startCoordinator(other)
	park(other)
	release()
	if s := r.state(); s.Parked != 2 || s.Lag != 1 {
		t.Errorf("the first coordinator has the state %+v", s)
	}
}

// TestLeaders_NextOneKnowsTheSameBatches: after any work, the search of the next leader ends with what the last leader
// has known.
func TestLeaders_NextOneKnowsTheSameBatches(t *testing.T) {
	for seed, site := range []string{"", "dealer/small-batches", "dealer/repeat-early"} {
		r, groups := newBatchRig(t, 5)
		r.env.Hooks = rarePath{site: site}
		r.intercept = func(m actor.Tell) bool {
			if m.Ev.Kind == replica.CorruptionFound {
				t.Errorf("%s: a healthy log is reported: %v", site, m.Ev.Err)
			}
			return false
		}
		rand := actor.NewRand(uint64(seed))
		for range 20 {
			first := rand.Intn(len(groups))
			r.keepBusy(rand.Range(1, 3), groups[first:min(first+2, len(groups))]...)
			r.pass(2 * saveEvery)
			want := r.leader().batches
			r.startCoordinator(ID(0))
			r.state()
			got := r.leader().batches
			same := func(a, b storedProgress) bool {
				return a.version == b.version && string(a.Progress) == string(b.Progress)
			}
			if got.next != want.next || got.from != want.from || got.lostBefore != 0 || got.oldestRead != got.from ||
				!maps.EqualFunc(got.newest, want.newest, same) {
				t.Fatalf("%s: the next leader knows %+v, want %+v", site, got, want)
			}
			r.startCoordinator(ID(0))
			r.leader().opts.DataMax = batchOverhead + 30 // too small for all groups
		}
	}
}

// TestLeaders_AcceptedLossOfAnOlderBatch: a group without a progress may have been in the lost batch only if the group
// is not younger than the batch after that one. All later leaders agree on that.
func TestLeaders_AcceptedLossOfAnOlderBatch(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	r.pass(2 * saveEvery)
	_, next := r.keptBatches()
	r.create("old", 5)
	r.keepBusy(1, groups[0])
	groups = r.create("young", 5).Groups
	r.keepBusy(2, groups[0])
	r.gateway.lostBatch, r.gateway.givenUp = uint64(next-1), true
	for range 2 {
		r.startCoordinator(ID(0))
		for _, r.group = range groups {
			isLost := r.group.Name == "g1" || r.group.Name == "old"
			if err := r.ask(wire.GroupAsk{Op: wire.OpState}).Answer.Err; (err != nil) != isLost {
				t.Errorf("group %s gets %v", r.group.Name, err)
			}
		}
		r.keepBusy(2, groups[0])
	}
}

// TestLeaders_AcceptedLossOfTheLastBatchIsStored: one batch follows, although no group has changed.
func TestLeaders_AcceptedLossOfTheLastBatchIsStored(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	r.keepBusy(2, groups[0])
	r.pass(2 * saveEvery)
	r.loseLastBatch()
	r.state()
	r.pass(2 * saveEvery)
	if _, next := r.keptBatches(); next != event.Version(r.gateway.lostBatch+2) {
		t.Errorf("batch %d is lost, and the next one is %d", r.gateway.lostBatch, next)
	}
}

// TestLeaders_DelayNeverEndsEarly: whatever the clocks have shown when a progress was saved, the next leader ends a
// delay no earlier than the consumer has asked for. If the time was known, the delay is longer only by its uncertainty.
func TestLeaders_DelayNeverEndsEarly(t *testing.T) {
	const delay, downtime = 5 * actor.Second, 2 * actor.Second
	f := func(want actor.Instant, atSave func(*replica.Time)) {
		t.Helper()
		r := newRig(t)
		r.pass(actor.Second)
		trueTime := func(t *replica.Time) {
			t.Earliest += hourMillis
			t.Latest += hourMillis
		}
		r.gateway.editTime = func(t *replica.Time) {
			trueTime(t)
			atSave(t)
		}
		fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
		fail.Time = delay
		r.ask(fail)
		r.tell(ID(0), SaveRequest, new(Request))
		r.startCoordinator(ID(0))
		r.gateway.editTime = trueTime
		r.pass(downtime)
		r.deal()
		r.pass(want - downtime - tickEvery)
		r.deal()
		r.pass(tickEvery)
		r.deal(0, 1, 2)
	}
	f(delay, func(*replica.Time) {})
	f(delay+actor.Second, func(t *replica.Time) { t.Latest += 1000 })
	f(delay+downtime, func(t *replica.Time) { t.Earliest, t.Latest = 0, 0 })
	for _, doubt := range []status.ClockDoubt{status.ClocksDisagree, status.ClockJumped, status.ClockBehind} {
		f(delay+downtime, func(t *replica.Time) { t.Earliest, t.Latest, t.Doubt = 1, 1, doubt })
	}
}

// TestLeaders_LateAnswerTakesNoLeases delays each lookup of a load, and each answer, until the node has served the
// group in a later term, and old progress is trimmed.
func TestLeaders_LateAnswerTakesNoLeases(t *testing.T) {
	for n, isHeld := 1, true; isHeld; n++ {
		r, groups := newBatchRig(t, 1)
		r.startCoordinator(ID(0))
		seen := 0
		release := r.hold(func(m actor.Tell) bool {
			if _, ok := m.Ev.Body.(*replica.Lookup); !ok {
				return false
			}
			seen++
			return seen == n
		})
		r.state()
		isHeld = seen >= n
		r.intercept = nil
		r.gateway.Leadership.Term++
		r.pass(tickEvery)
		r.keepBusy(3, groups[0])
		r.appendTo("s")
		r.deal(6)
		release()
		r.deal()
		r.checkAccounts()
	}
}
