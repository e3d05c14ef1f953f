package group_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
)

const (
	groupID = 7
	milli   = actor.Millisecond // a progress stores its delays in this unit
)

func nameOf(holder uint64) string { return fmt.Sprint("worker-", holder) }

// placeOf gives a transaction two events, and a segment four transactions.
func placeOf(s event.Sequence) event.Place {
	return event.Place{Segment: 1 + uint64(s/8), Offset: 8 + 8*int64(s%8/2), Item: uint16(s % 2), CRC: uint32(s / 2)}
}

// A ledgerRun does the same to a group and to its ledger.
type ledgerRun struct {
	*testing.T
	ledger
	rand     *actor.Rand
	o        group.Options
	g        *group.Group
	now      actor.Instant
	log      []event.Event
	records  []group.Parked
	receipts []event.Receipt // all that were ever handed out
}

// TestGroup_Ledger compares each answer of a group, and all that an operator sees of it after each step, with a model.
// Its window is never full: TestGroup has that.
func TestGroup_Ledger(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := &ledgerRun{T: t, rand: actor.NewRand(seed), now: milli}
			r.timeout, r.tries = 20*milli, 1+int(seed%4)
			r.o = group.Options{Group: &event.Group{ID: groupID}, Window: 1000, Lease: 1<<32 - 3}
			r.g = group.New(r.o, event.Place{})
			r.g.Update(r.timeout, r.tries)
			steps := []func(){
				r.append, r.deal, r.deal, r.deal, r.answer, r.answer, r.answer, r.answer, r.answer, r.leave, r.wait, r.operate,
				r.record, r.resume,
			}
			if seed%3 == 0 {
				steps = append(steps, r.trim)
			}
			for range 250 {
				steps[r.rand.Intn(len(steps))]()
				r.feed()
				r.compare()
				r.compareParked()
			}
		})
	}
}

func (r *ledgerRun) want(what string, got, want any) {
	r.Helper()
	if !reflect.DeepEqual(got, want) {
		r.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}

// changes demands that a change of the progress is reported as unsaved. Otherwise the next leader would undo it.
func (r *ledgerRun) changes(change func()) {
	before := r.g.Progress(0, 0)
	isChanged, isMoved, _ := r.g.Unsaved()
	r.want("something is unsaved after a progress", isChanged || isMoved, false)
	change()
	if isChanged, _, _ := r.g.Unsaved(); !isChanged {
		r.want("a progress that is not reported as changed", r.g.Progress(0, 0).Encode(), before.Encode())
	}
}

func (r *ledgerRun) event(s event.Sequence) group.Event {
	return group.Event{Event: &r.log[s], Place: placeOf(s), Size: 1}
}

func (r *ledgerRun) streamOf(s event.Sequence) *ledgerStream {
	return &r.streams[r.log[s].Stream[0]-'0']
}

func (r *ledgerRun) append() {
	for range 1 + r.rand.Intn(4) {
		ev := event.Event{Sequence: event.Sequence(len(r.log)), Stream: fmt.Sprint(r.rand.Intn(len(r.streams)))}
		for _, earlier := range r.log {
			ev.Version += event.Version(count(earlier.Stream == ev.Stream))
		}
		r.log = append(r.log, ev)
		s := r.streamOf(ev.Sequence)
		s.events = append(s.events, &ledgerEvent{sequence: ev.Sequence})
	}
}

// trim trims a stream up to a drawn event, which the group may not have been offered yet.
func (r *ledgerRun) trim() {
	r.append()
	last := r.log[len(r.log)-1-r.rand.Intn(min(len(r.log), 12))]
	for i := range r.log[:last.Sequence+1] {
		if r.log[i].Stream == last.Stream {
			r.log[i].Fate = event.Trimmed
		}
	}
}

func (r *ledgerRun) wait() { r.now += actor.Instant(1+r.rand.Intn(10)) * milli }

func (r *ledgerRun) deal() {
	holder := uint64(r.rand.Intn(3))
	demand := group.Demand{Holder: holder, Consumer: nameOf(holder), Count: 1 + r.rand.Intn(5), Bytes: 99, First: true}
	ready := r.sorted((*ledgerStream).isReady)
	var dealt []event.Dealt
	var alone bool
	r.changes(func() { dealt, alone = r.g.Deal(demand, r.now) })
	if len(dealt) > 0 && len(r.receipts) > 0 {
		r.want("the lease is that of the last deal", dealt[0].Lease == r.receipts[len(r.receipts)-1].Lease, false)
	}
	hasReplayed := false
	for _, d := range dealt {
		s := r.streamOf(d.Sequence)
		e := s.events[s.leased]
		if !slices.Contains(ready, s) || e.sequence != d.Sequence || e.notBefore != 0 || d.Lease == 0 {
			r.Fatalf("%+v is handed out, but the next event of its stream is %+v", d, e)
		}
		r.want("the event comes alone", alone && len(dealt) == 1, r.needsOwnReply(e))
		e.tries++
		r.want("its tries", d.Tries, e.tries)
		s.leased++
		s.lease, s.holder, s.renewed, s.isSpared = d.Lease, holder, r.now, false
		hasReplayed = hasReplayed || e.isReplayed
		r.receipts = append(r.receipts, d.Receipt)
	}
	if i := slices.IndexFunc(ready, (*ledgerStream).isReady); i >= 0 {
		hasRoom := len(dealt) == 0 || !alone && len(dealt) < demand.Count && !r.needsOwnReply(ready[i].events[0])
		isOvertaken := slices.ContainsFunc(ready[i:], func(s *ledgerStream) bool { return s.leased > 0 })
		r.want("the oldest stream is left out", hasRoom || isOvertaken, false)
	}
	isSorted := slices.IsSortedFunc(dealt, func(a, b event.Dealt) int { return int(a.Sequence) - int(b.Sequence) })
	r.want("the reply fits, and is in the order of the log", len(dealt) <= demand.Count && (isSorted || hasReplayed), true)
}

// answer uses a recent receipt, which may be late or used already.
func (r *ledgerRun) answer() {
	if len(r.receipts) == 0 {
		return
	}
	receipt := r.receipts[len(r.receipts)-1-r.rand.Intn(min(len(r.receipts), 8))]
	c, later := r.claimOf(receipt), r.now+actor.Instant(1+r.rand.Intn(30))*milli
	r.changes(func() {
		switch r.rand.Intn(10) {
		case 0, 1, 2:
			r.want("Ack", r.g.Ack(receipt, r.now), r.ack(c, r.now))
		case 3, 4, 5:
			r.answerFailed(receipt, later*actor.Instant(r.rand.Intn(2)))
		case 6:
			r.want("Extend", r.g.Extend(receipt, r.now), c.isCurrent)
			if c.isCurrent {
				c.stream.renewed = r.now
			}
		case 7:
			r.g.Postpone(receipt, later)
			if c.isCurrent && !c.ackedLate {
				c.notBefore, c.isSuspect, c.stream.waitEnd = later, false, later
			}
			if c.isCurrent {
				c.stream.takeBack(c.index, c.index)
			}
		case 8:
			r.g.Return(receipt)
			if c.isCurrent {
				c.stream.takeBack(c.index, c.index)
			}
		default:
			r.g.Pass(receipt)
			if c.ledgerEvent != nil && !c.isTaken {
				r.missed += uint64(count(!c.ackedLate))
				c.stream.remove(c.ledgerEvent)
			}
		}
	})
}

func (r *ledgerRun) answerFailed(receipt event.Receipt, again actor.Instant) {
	park, reason := r.rand.Chance(1, 4), "why"[:r.rand.Intn(4)]
	counts := r.g.Fail(receipt, again, park, reason)
	r.want("Fail", counts, r.fail(r.claimOf(receipt), again, park, reason))
	if counts {
		r.g.Explain(receipt.Ref, reason)
	}
}

// leave disconnects a consumer, or stops its node. Of several streams, the group may park the events in any order.
func (r *ledgerRun) leave() {
	holder, isSpared := uint64(r.rand.Intn(3)), r.rand.Chance(1, 3)
	held := r.sorted(func(s *ledgerStream) bool { return s.leased > 0 && s.holder == holder })
	if isSpared {
		r.g.Spare(holder)
		for _, s := range held {
			s.isSpared = true
		}
		return
	}
	r.changes(func() { r.g.Leave(holder) })
	r.revokeAll(held, event.Disconnected)
}

func (r *ledgerRun) revokeAll(streams []*ledgerStream, cause event.Cause) {
	first := len(r.parked)
	for _, s := range streams {
		r.revoke(s, cause)
	}
	order := r.g.ParkedFrom(uint64(first))
	slices.SortFunc(r.parked[first:], func(a, b ledgerParked) int {
		return slices.Index(order, a.Parked) - slices.Index(order, b.Parked)
	})
}

// operate ends delays, or replays or discards parked events.
func (r *ledgerRun) operate() {
	parked, _, _ := r.g.Parked()
	r.changes(func() {
		switch how := r.rand.Intn(8); {
		case how < 2:
			r.retry()
		case how == 2:
			r.want("Discard", r.g.Discard(), parked)
			for i, p := range r.parked {
				r.parked[i].isRemoved = p.isRemoved || !p.isWanted
			}
		case how == 3:
			r.want("Replay", r.g.Replay(), parked)
			for i := range r.parked {
				r.parked[i].isWanted = true
			}
		case parked > 0:
			n := r.g.NthParked(uint64(r.rand.Intn(int(parked))))
			r.want("Unpark", r.g.Unpark(n), true)
			r.parked[n].isRemoved = true
			if how%2 == 0 {
				r.g.Reopen(n, r.event(r.parked[n].Sequence))
				r.streamOf(r.parked[n].Sequence).reopen(r.parked[n].Sequence)
			}
		}
	})
}

func (r *ledgerRun) retry() {
	var got, want uint64
	for _, d := range r.g.Pending(r.now) {
		if r.rand.Chance(1, 2) {
			got += uint64(count(r.g.Retry(d.Receipt, r.now)))
		}
	}
	got += r.g.RetryAll(r.now)
	for i := range r.streams {
		for _, e := range r.streams[i].events {
			if e.notBefore > r.now {
				want++
				if r.streams[i].waitEnd == e.notBefore {
					r.streams[i].waitEnd = r.now
				}
				e.notBefore = 0
			}
		}
	}
	r.want("the delays that have ended", got, want)
}

// record commits a progress, stores some reasons, and records the parked events up to the first other reason.
func (r *ledgerRun) record() {
	r.g.Stored(r.g.Progress(r.now, 0))
	_, _, isUnsaved := r.g.Unsaved()
	r.want("a parked event is unsaved", isUnsaved, false)
	for _, reason := range slices.Clone(r.g.Reasons()) {
		if p := &r.parked[reason.Number]; r.rand.Chance(3, 4) {
			r.want("the subject of a reason", reason.Subject.Sequence, p.Sequence)
			p.Reason, p.reason = 1+reason.Number, ""
			r.g.Settled(reason.Number, p.Reason)
		}
	}
	first, list := r.g.Unrecorded()
	r.want("the first record", first, uint64(len(r.records)))
	for _, p := range r.parked[first:] {
		if p.reason != "" {
			break
		}
		decoded, _ := group.DecodeParked(p.Encode())
		r.records = append(r.records, decoded)
	}
	r.want("the records", slices.Equal(list, r.records[first:]), true)
	r.want("more records than are committed", r.g.Recorded(uint64(len(r.parked))+1), false)
	r.changes(func() { r.want("Recorded", r.g.Recorded(uint64(len(r.records))), true) })
}

// resume hands the group to the next leader, which takes a while.
func (r *ledgerRun) resume() {
	saved := r.now
	p, err := group.DecodeProgress(r.g.Progress(saved, 0).Encode())
	r.want("the error of a progress", err, nil)
	r.now += actor.Instant(r.rand.Intn(5)) * milli
	r.o.Lease += 1 << 16
	r.g = group.Resume(r.o, p)
	r.g.Update(r.timeout, r.tries)
	for i := range p.Open {
		r.g.Restore(&p.Open[i], r.event(p.Open[i].Sequence), r.now, r.now-saved)
	}
	missing := r.g.MissingRecords()
	r.g.Remember(r.records[missing.From:missing.To])
	isChanged, _, isParked := r.g.Unsaved()
	r.want("a resumed group has something to save", isChanged || isParked, false)
	r.changeLeader(saved, r.now)
}

// feed does what a coordinator does between two requests.
func (r *ledgerRun) feed() {
	r.g.Expire(r.now)
	isOver := func(s *ledgerStream) bool { return s.leased > 0 && s.renewed+r.timeout <= r.now }
	r.revokeAll(r.sorted(isOver), event.TimedOut)
	r.endDelays()
	for s := range event.Sequence(len(r.log)) {
		if placeOf(s).Compare(r.g.Head()) > 0 {
			r.g.Offer(r.event(s))
			_, isMoved, _ := r.g.Unsaved()
			r.want("the head has moved", isMoved, true)
		}
	}
	for from, n := r.g.Replaying(); n > 0; from, n = r.g.Replaying() {
		for i := range r.records[from:][:n] {
			p := &r.parked[int(from)+i]
			r.want("a replayed event is wanted", p.isWanted && !p.isRemoved, true)
			p.isRemoved = true
			r.g.Revive(r.event(p.Sequence))
			r.streamOf(p.Sequence).reopen(p.Sequence)
		}
	}
	r.prune()
	r.g.Expire(r.now)
	r.endDelays()
	r.refill()
}

func (r *ledgerRun) endDelays() {
	for _, s := range r.sorted((*ledgerStream).isDelayed) {
		if s.events[0].notBefore <= r.now {
			s.events[0].notBefore = 0
		}
	}
}

func (r *ledgerRun) prune() {
	r.g.Prune(func(ev *event.Event, _ event.Place) (event.Fate, error) { return r.log[ev.Sequence].Fate, nil })
	for i := range r.streams {
		s := &r.streams[i]
		for _, e := range slices.Clone(s.events[s.leased:]) {
			if r.log[e.sequence].Fate == event.Trimmed {
				r.missed++
				s.remove(e)
			}
		}
	}
}

func (r *ledgerRun) refill() {
	eventsOf := func(stream string) []event.Event {
		return slices.DeleteFunc(slices.Clone(r.log), func(ev event.Event) bool { return ev.Stream != stream })
	}
	for want, ok := r.g.Hungry(); ok; want, ok = r.g.Hungry() {
		all := eventsOf(want.Stream.ID)
		for _, ev := range all[want.From:] {
			if ev.Fate != event.Trimmed || int(ev.Version) == len(all)-1 { // a scan may leave out trimmed events
				r.want("Refill", r.g.Refill(r.event(ev.Sequence)), true)
			}
		}
		r.g.Refilled(want.Stream, event.Version(len(all)))
	}
	for _, s := range r.g.Unmeasured() {
		r.g.Measured(*s.Stream, event.Version(len(eventsOf(s.Stream.ID))))
	}
}

func (r *ledgerRun) compare() {
	want, pending, holders := r.state(r.now)
	got := r.g.State(r.now, nil)
	leased := r.sorted(func(s *ledgerStream) bool { return s.leased > 0 })
	if len(leased) > 0 { // behind a lease, trimmed events may be left in the log, and count as lag until they are read
		got.Lag, got.Missed = got.Lag+got.Missed-want.Missed, want.Missed
	}
	r.want("the state", got, want)
	r.want("the pending events", r.g.Pending(r.now), append([]event.Dealt{}, pending...))
	r.want("the consumers", r.g.Holders(r.now), holders)
	r.want("Idle, HasDelays and IsMostlyDelayed", [...]bool{r.g.Idle(), r.g.HasDelays(), r.g.IsMostlyDelayed()},
		[...]bool{len(leased) == 0, want.Delayed > 0, int(want.Delayed) > len(leased)})
	var reasonBytes, open, replayed, ready int
	oldest := event.Sequence(len(r.log))
	for _, s := range r.streams {
		for _, e := range s.events {
			open++
			ready += count(s.isReady())
			replayed += count(e.isReplayed)
			reasonBytes += len(e.reason)
			if !e.isReplayed && !e.ackedLate {
				oldest = min(oldest, e.sequence)
			}
		}
	}
	r.want("the bytes of reasons", r.g.ReasonBytes(), reasonBytes)
	r.want("the room for replayed events", r.g.ReplayRoom(), r.g.ReplayMax()-replayed)
	events, streams := r.g.Ready()
	r.want("the ready streams", streams, len(r.sorted((*ledgerStream).isReady)))
	through := r.g.Through()
	r.want("the position has passed an open event", placeOf(oldest).Compare(through) <= 0, false)
	if r.g.Room() == r.o.Window-open-(len(r.parked)-len(r.records)) && r.g.Len() == open { // all events are in memory
		r.want("the ready events", events, ready)
		r.want("the position is before a finished event", oldest > 0 && placeOf(oldest-1).Compare(through) > 0, false)
	}
}

func (r *ledgerRun) compareParked() {
	var before uint64
	for i, p := range r.parked {
		n := uint64(i)
		r.want("IsParked, ParkedBefore and ReasonOf", []any{r.g.IsParked(n), r.g.ParkedBefore(n), r.g.ReasonOf(n)},
			[]any{p.isParked(), before, p.reason})
		r.want("a recorded event is not replayed", i < len(r.records) && p.isWanted && !p.isRemoved, false)
		if p.isParked() {
			found, isFound := r.g.FindRecent(p.Ref)
			r.want("NthParked and FindRecent", []any{r.g.NthParked(before), found, isFound}, []any{n, n, true})
			before++
		}
	}
	r.want("a number that is not given yet is parked", r.g.IsParked(uint64(len(r.parked))), false)
}
