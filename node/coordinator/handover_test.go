package coordinator

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/progress"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// beginHandOver acknowledges two of three events, begins a hand-over, and then acknowledges the third event.
// The replica must get its answer only when the progress is stored.
func (r *rig) beginHandOver() (held *Request) {
	r.Helper()
	dealt := r.deal(0, 1, 2)
	r.pass(2 * saveEvery)
	r.ask(about(wire.OpAck, dealt[0]))
	r.pass(tickEvery)
	r.ask(about(wire.OpAck, dealt[1])) // the next round is most of a second away
	r.gateway.isHandingOver = true
	var batches []actor.Tell
	answers := 0
	r.intercept = func(m actor.Tell) bool {
		if m.Ev.Kind == replica.SaveProgress && m.Ev.Token == 7 {
			answers++
		}
		isBatch := appendedName(m) == progress.EventName
		if isBatch {
			batches = append(batches, m)
		}
		return isBatch
	}
	r.run(actor.Tell{To: ID(0), Ev: actor.Event{Kind: replica.SaveProgress, Token: 7}})
	held = r.ask(about(wire.OpAck, dealt[2]))
	if len(batches) != 1 || answers != 0 {
		r.Fatalf("%d batches and %d answers, want a batch first", len(batches), answers)
	}
	r.run(batches...)
	r.pass(3 * tickEvery)
	if len(batches) != 1 || answers != 1 || held.answered {
		r.Fatalf("%d batches and %d answers, and the late ask is answered: %t", len(batches), answers, held.answered)
	}
	r.intercept = nil
	r.gateway.isHandingOver = false
	return held
}

func TestHandOver_HeldAskGoesToTheNextLeader(t *testing.T) {
	r := newRig(t)
	held := r.beginHandOver()
	r.startFollower()
	r.network = func(from actor.ID, s actor.Send) { r.mail = append(r.mail, arrival(from, s)) }
	r.gateway.Leadership.Leader = 1
	r.gateway.Leadership.Term++
	r.pass(tickEvery)
	if !held.answered || held.Answer.Count != 1 || len(r.sent) == 0 {
		t.Fatalf("after %d messages, the answer is %+v, if any", len(r.sent), held.Answer)
	}
	r.deal()
}

func TestHandOver_GivenUp(t *testing.T) {
	r := newRig(t)
	held := r.beginHandOver()
	r.pass(tickEvery)
	if !held.answered || held.Answer.Count != 1 {
		t.Fatalf("the answer is %+v, if any", held.Answer)
	}
	r.deal()
}

func TestHandOver_GivenUpTakesHeldAsksBeforeLeasesEnd(t *testing.T) {
	r := newRig(t)
	dealt := r.deal(0, 1, 2)
	r.pass(r.group.Timeout - tickEvery)
	r.gateway.isHandingOver = true
	r.run(actor.Tell{To: ID(0), Ev: actor.Event{Kind: replica.SaveProgress, Token: 7}})
	held := r.ask(about(wire.OpExtend, dealt[0]))
	r.pass(3 * tickEvery)
	r.gateway.isHandingOver = false
	r.pass(tickEvery)
	if !held.answered || len(held.Answer.Dealt) != 1 {
		t.Fatalf("the answer is %+v, if any", held.Answer)
	}
}
