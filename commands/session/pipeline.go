package session

import "sierradb/core/event"

// pipeline holds the commands whose replies have not been sent, in a ring buffer that grows as
// needed: those with the numbers head to tail-1. Calls are reused together with their buffers.
type pipeline struct {
	ring       []*call // command n is at n modulo the length, a power of two
	head, tail uint64

	bytes           int  // size of the commands as received
	eventBytes      int  // memory of their events beside that: see countEvents
	heldBytes       int  // size of complete replies that wait for an earlier one
	heavy           int  // heavy requests that the store is working on
	expectedReply   int  // estimated size of the reply to a heavy request, 0 before the first one
	waiting         int  // requests that are held back
	waitingHeavy    int  // heavy ones among them
	tasks           int  // commands that have a task
	mayStartWaiting bool // something has changed that may have held them back

	requests       openRequests // all requests that are not complete
	requestsBefore openRequests // used during startWaiting only

	lastReads map[event.PartitionID]*call // the ends of the lists of readOrder
}

func (p *pipeline) outstanding() int { return int(p.tail - p.head) }

// at returns command number seq, which must be one of head to tail-1.
func (p *pipeline) at(seq uint64) *call { return p.ring[seq&uint64(len(p.ring)-1)] }

// push adds a command that was n bytes long as received.
func (p *pipeline) push(s *Session, n int) *call {
	if p.outstanding() == len(p.ring) {
		p.grow()
		s.busy = true
	}
	c := p.at(p.tail)
	c.reset(s, p.tail)
	c.bytes = n
	p.bytes += n
	p.tail++
	return c
}

// pop removes c, the command at the head.
func (p *pipeline) pop(c *call) {
	p.bytes -= c.bytes
	p.eventBytes -= c.eventBytes
	c.cmd = nil
	c.req = request{}
	c.next = request{}
	c.extent = extent{} // it points into the client's input
	c.subscription = nil
	if cap(c.Buf) > keepReply {
		c.Buf = nil
	}
	p.head++
}

func (p *pipeline) grow() {
	old := p.ring
	p.ring = make([]*call, max(8, 2*len(old)))
	calls := make([]call, len(p.ring)-len(old))
	mask := uint64(len(p.ring) - 1)
	for seq := p.head; seq != p.tail; seq++ {
		p.ring[seq&mask] = old[seq&uint64(len(old)-1)]
	}
	// Fill the empty part of the ring with new calls.
	for seq := p.tail; seq != p.tail+uint64(len(calls)); seq++ {
		p.ring[seq&mask] = &calls[seq-p.tail]
	}
}
