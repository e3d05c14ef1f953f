package sim

import (
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// forwarding is the last message with which a replica has forwarded appends.
type forwarding struct {
	step   uint64 // in which it was sent
	stream wire.Stream
	last   uint64 // number of its last append
}

// checkForwarding checks that messages of one turn share out the appends. The leader passes over what it has already,
// so that a message which repeats the one before it would cost nothing but time. Two ticks in one turn may send
// everything twice.
func (w *World) checkForwarding(m *machine, id actor.ID, body []byte) *Violation {
	f, ok := replica.Forwarded(body)
	if from, relayed := f.Relay(); !ok || relayed && int(from) != m.index { // it passes them on as they come
		return nil
	}
	w.checked("forwarding")
	now := forwarding{step: w.sched.Steps(), stream: f.Stream, last: f.Appends[len(f.Appends)-1].Number}
	before, first := m.forwarded[id], f.Appends[0].Number
	m.forwarded[id] = now
	if before.step == now.step && before.stream == now.stream && first <= before.last && now.last > before.last {
		return violated("forwarding", "%s forwards the appends %d to %d of a stream, and %d were in the message before",
			id, first, now.last, before.last-first+1)
	}
	return nil
}
