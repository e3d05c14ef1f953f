package runner

import (
	"sync"
	"sync/atomic"

	"sierradb/core/actor"
	"sierradb/node/internal/loop"
)

const (
	// messageOverhead is what a message of another node takes in a mailbox besides its body.
	messageOverhead = 128
	// smallMessage is the most that a heartbeat or another small message counts for.
	smallMessage = 1 << 10
	// mailFree is how many bytes of small messages may wait in a mailbox even if the limit is used up. So a replica
	// that hangs does not at once keep the heartbeats from the other replicas, which share its connection.
	mailFree = 64 << 10
)

// peerMail counts the messages of other nodes that the actors have not finished with. No client of this node has paid
// for them, so they need a limit of their own.
type peerMail struct {
	limit   int64
	bytes   atomic.Int64
	waiting atomic.Int32 // connections

	mu   sync.Mutex
	room sync.Cond // signalled when bytes shrinks while a connection waits
}

// mailCost returns what an event counts for in peerMail.
func mailCost(ev *actor.Event) int64 {
	if ev.Kind != actor.Received {
		return 0
	}
	body, _ := ev.Body.([]byte)
	return messageOverhead + int64(len(body))
}

// hasRoomFor reports whether an event may be put into the actor's mailbox.
func (w *worker) hasRoomFor(ev *actor.Event) bool {
	m, cost := &w.runner.mail, mailCost(ev)
	return cost == 0 || m.bytes.Load() < m.limit || w.isSmall(cost) && w.small.Load() < mailFree
}

// isSmall reports whether a message may pass the limit. One for a checker or an archiver replaces the small messages of
// many buckets.
func (w *worker) isSmall(cost int64) bool {
	role := w.env.Self.Role
	return cost <= smallMessage || (role == actor.Checker || role == actor.Archiver) && cost <= mailFree
}

// countMail counts an event that is put into the mailbox. The caller holds w.mu.
func (w *worker) countMail(ev *actor.Event) {
	cost := mailCost(ev)
	if cost == 0 {
		return
	}
	w.received += cost
	w.runner.mail.bytes.Add(cost)
	if w.isSmall(cost) {
		w.small.Add(cost)
	}
}

// takeMail empties the mailbox. It returns the events, and their bytes for peerMail.release. The caller holds w.mu.
func (w *worker) takeMail() (events []actor.Event, bytes int64) {
	events = w.mailbox
	w.mailbox, w.spare = w.spare[:0], nil
	return events, w.takeReceived()
}

// takeReceived returns the bytes of the messages in the mailbox, all of which the caller takes out. It holds w.mu.
func (w *worker) takeReceived() (bytes int64) {
	bytes = w.received
	w.received = 0
	w.small.Store(0)
	return bytes
}

// release notes that an actor has finished with so many bytes of messages.
func (m *peerMail) release(bytes int64) {
	if bytes == 0 {
		return
	}
	m.bytes.Add(-bytes)
	if m.waiting.Load() > 0 {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.room.Broadcast()
	}
}

// PeerInbox takes what arrives from other nodes. It slows down a node that sends more than the actors can take.
type PeerInbox struct {
	r     *Runner
	loops int
}

// PeerInbox returns the inbox for other nodes. About memory bytes of their messages may wait for the actors. Once a
// connection asks for a loop, the connections and the replicas share so many loops. Call it before the first actor is
// added.
func (r *Runner) PeerInbox(memory int64, loops int) PeerInbox {
	r.mail.limit = memory
	return PeerInbox{r, loops}
}

// Post hands an event to an actor. A message waits while there is no room for it.
func (b PeerInbox) Post(to actor.ID, ev actor.Event) {
	w := b.r.find(to)
	if w == nil {
		return
	}
	if m := &b.r.mail; !w.hasRoomFor(&ev) {
		m.mu.Lock()
		m.waiting.Add(1)
		for !w.hasRoomFor(&ev) {
			m.room.Wait()
		}
		m.waiting.Add(-1)
		m.mu.Unlock()
	}
	w.post(ev)
}

// TryPost is like Post, but reports false instead of waiting.
func (b PeerInbox) TryPost(to actor.ID, ev actor.Event) bool {
	w := b.r.find(to)
	if w == nil {
		return true
	}
	if !w.hasRoomFor(&ev) {
		return false
	}
	w.post(ev)
	return true
}

// Loop returns the loop for the connections with a node, or nil if the system provides none. An error says why there
// are fewer loops than were wanted.
func (b PeerInbox) Loop(node uint32) (*loop.Loop, error) {
	var err error
	if homes := b.r.loops.homes.Load(); homes == nil || len(*homes) < b.loops {
		var loops []*loop.Loop
		if loops, err = b.r.Loops(b.loops); len(loops) > 0 {
			b.r.loops.homes.Store(&loops)
		}
	}
	return b.r.loops.home(node), err
}

// ReadTick returns the tick for a frame to another node.
func (b PeerInbox) ReadTick() int64 { return b.r.clock.Tell(b.r.now()) }

// HearTick takes the tick of a frame that has arrived from a node.
func (b PeerInbox) HearTick(node uint32, tick int64) { b.r.clock.Hear(b.r.now(), node, tick) }
