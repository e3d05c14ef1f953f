package checker

import (
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/sim/internal/model"
)

// Forwarding checks the messages with which the replicas of a node forward appends to their leaders ("forwarding").
type Forwarding struct {
	*Run
	m *Machine

	forwarded map[actor.ID]forwarding
}

// NewForwarding returns the checker for a machine.
func NewForwarding(r *Run, m *Machine) *Forwarding {
	return &Forwarding{Run: r, m: m, forwarded: make(map[actor.ID]forwarding)}
}

// forwarding is the last message with which a replica has forwarded appends.
type forwarding struct {
	step   uint64 // in which it was sent
	stream wire.Stream
	last   uint64 // number of its last append
}

// CheckForwarding checks that messages of one turn share out the appends. The leader passes over what it has already,
// so that a message which repeats the one before it would cost nothing but time. Two ticks in one turn may send
// everything twice.
func (ck *Forwarding) CheckForwarding(id actor.ID, body []byte) *model.Violation {
	f, ok := replica.Forwarded(body)
	if from, relayed := f.Relay(); !ok || relayed && int(from) != ck.m.Index { // it passes them on as they come
		return nil
	}
	ck.Checked("forwarding")
	now := forwarding{step: ck.Sched.Steps(), stream: f.Stream, last: f.Appends[len(f.Appends)-1].Number}
	before, first := ck.forwarded[id], f.Appends[0].Number
	ck.forwarded[id] = now
	if before.step == now.step && before.stream == now.stream && first <= before.last && now.last > before.last {
		return model.Violated("forwarding", "%s forwards the appends %d to %d of a stream, and %d were in the message before",
			id, first, now.last, before.last-first+1)
	}
	return nil
}
