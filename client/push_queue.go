package client

import (
	"fmt"
	"sync"

	"sierradb/commands/resp3"
)

// A pushQueue holds the pushes of one connection until a feed takes them. The connection has only
// this subscription.
type pushQueue struct {
	mu     sync.Mutex
	events []delivery
	bytes  int    // size of the events, as queueMax counts it
	closed error  // the node's reason for ending the subscription
	passed string // the position behind the events, if it has moved without one
	id     string

	reader messageReader // used by the connection's readLoop only
	ready  chan struct{} // signals the loop that there are events, or closed is set
	room   chan struct{} // signals the connection that events were taken
}

// A delivery is an event with the cursor that acknowledges it.
type delivery struct {
	cursor uint64
	event  Event
}

// queueMax is the size of the queue, in bytes, at which the connection stops reading. One event
// may exceed it. An event counts as the size of its data plus eventOverhead.
const (
	queueMax      = 8 << 20
	eventOverhead = 256
)

func newPushQueue() *pushQueue {
	return &pushQueue{ready: make(chan struct{}, 1), room: make(chan struct{}, 1)}
}

// push handles a push. It blocks while the queue is full.
func (f *pushQueue) push(dead <-chan struct{}, v Value) error {
	if len(v.Elems) < 3 {
		return unexpected("a push of a subscription", v)
	}
	switch kind := v.Elems[0].Text(); {
	case kind == "subscribe":
		f.mu.Lock()
		f.id = v.Elems[1].Text()
		f.mu.Unlock()
		return nil
	case kind == "closed" && len(v.Elems) >= 4:
		f.mu.Lock()
		f.closed = parseError(v.Elems[3].Text())
		f.mu.Unlock()
		f.signal()
		return nil
	case kind == "passed" && len(v.Elems) >= 4:
		f.mu.Lock()
		f.passed = v.Elems[3].Text()
		f.mu.Unlock()
		f.signal()
		return nil
	case kind == "message" && len(v.Elems) >= 4:
		return f.message(dead, v)
	}
	return nil // a push of a newer version
}

// message handles the push of an event that the decoder has parsed.
func (f *pushQueue) message(dead <-chan struct{}, v Value) error {
	cursor, ok := countFrom(&v.Elems[2])
	if !ok || v.Elems[1].Kind != resp3.KindSimple {
		return unexpected("an id and a cursor", v)
	}
	e, err := eventFrom(v.Elems[3])
	if err != nil {
		return err
	}
	if len(v.Elems) > 4 { // from a number on there is none
		e.Position = v.Elems[4].Text()
	}
	return f.deliver(dead, message{v.Elems[1].Str, delivery{cursor, e}, len(e.Payload) + len(e.Metadata)})
}

// readMessage handles the event that b starts with, if it is complete and has the usual form,
// and returns its length in b. If it returns 0, the decoder has to parse the push.
func (f *pushQueue) readMessage(dead <-chan struct{}, b []byte) (n int, err error) {
	m, n := f.reader.read(b)
	if n == 0 {
		return 0, nil
	}
	return n, f.deliver(dead, m)
}

func (f *pushQueue) deliver(dead <-chan struct{}, m message) error {
	f.mu.Lock()
	if string(m.id) != f.id {
		f.mu.Unlock()
		return fmt.Errorf("%w: an event of subscription %.40q, which is not that of the connection", ErrReply, m.id)
	}
	f.events, f.passed = append(f.events, m.delivery), ""
	f.bytes += m.size + eventOverhead
	full := f.bytes > queueMax
	f.mu.Unlock()
	f.signal()
	for full {
		select {
		case <-f.room:
		case <-dead:
			return nil
		}
		f.mu.Lock()
		full = f.bytes > queueMax
		f.mu.Unlock()
	}
	return nil
}

func (f *pushQueue) signal() {
	select {
	case f.ready <- struct{}{}:
	default:
	}
}

func (f *pushQueue) hasEvents() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.events) > 0
}

// drain returns all queued events and reuses spare for the next ones. closed is the node's
// reason if it has ended the subscription after these events.
func (f *pushQueue) drain(spare []delivery) (events []delivery, passed string, closed error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	events = f.events
	f.events = spare[:0]
	f.bytes = 0
	passed, f.passed = f.passed, ""
	select {
	case f.room <- struct{}{}:
	default:
	}
	return events, passed, f.closed
}
