package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/core/placement"
)

// This file is the side of a process that other nodes may refuse as a copy: whom it asks, and whom it believes.

// ErrCopy is why a transport does not start or has ended: the node has run on another copy of its directory.
var ErrCopy = errors.New("this directory is a copy, or was copied, and can't rejoin its cluster")

// copyError advises both cases, since no node knows which of two directories the clients have used.
func copyError(reason string) error {
	return fmt.Errorf("%w: %s. Keep this directory, and find out which one has the newest events: see A copy of a node "+
		"in docs/operating/failures.md. If the other one has them, `sierradb restore DIR... NEWDIR` makes a separate store "+
		"of copies, and with a new directory this machine can --join as a new node, or replace the stopped one by "+
		"`sierradb replace-node`. Only if this one has them, as after a move to new machines: first stop all nodes of the "+
		"other site for good, then delete %s in this directory, and start again", ErrCopy, reason, notesName)
}

// firstByteWait is how long a node that starts at a new address waits for the first byte from each other node.
const firstByteWait = 200 * time.Millisecond

// askPeers gives the other nodes the chance to refuse this one before it takes part in anything. Otherwise a node that
// has just lost the original would accept a copy, and the copies of several nodes would elect leaders among themselves.
//
// The wait ends when a node dials this one, because a copy is not at the original's address. An answer that comes after
// the wait is heeded like any other.
func (t *Transport) askPeers() error {
	if t.identity().Cluster == uuid.Nil {
		return nil
	}
	addresses := t.knownAddresses()
	patience, cancel := context.WithTimeout(t.undialed, firstByteWait)
	defer cancel()
	type question struct {
		isHeard atomic.Bool
		done    chan struct{}
	}
	questions := make([]question, len(addresses))
	for i, address := range addresses {
		q := &questions[i]
		q.done = make(chan struct{})
		t.running.Go(func() {
			defer close(q.done)
			t.ask(address, &q.isHeard)
		})
	}
	for i := range questions {
		select {
		case <-questions[i].done:
		case <-patience.Done():
		}
	}
	for i := range questions {
		if questions[i].isHeard.Load() {
			select {
			case <-questions[i].done:
			case <-t.undialed.Done():
			}
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.notes.err()
}

// knownAddresses returns where other nodes may be, by the notes and by the settings.
func (t *Transport) knownAddresses() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.Addresses(), t.o.Seeds))))
}

// ask makes a handshake that commits neither side to anything. isHeard, unless it is nil, is set at the first byte.
func (t *Transport) ask(address string, isHeard *atomic.Bool) error {
	c, _, err := t.call(t.ctx, callee{address: address, node: anyNode, purpose: stream, isHeard: isHeard})
	if err == nil {
		closeNow(c)
	}
	return err
}

// heardConn notes whether anything has arrived.
type heardConn struct {
	net.Conn
	isHeard *atomic.Bool
}

// Read implements [net.Conn].
func (c heardConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.isHeard.Store(true)
	}
	return n, err
}

// heed acts on the error of a handshake, if that accuses this node. A node that believes it marks its directory, and
// ends if its original runs. Any other node goes on.
func (t *Transport) heed(err error, h *handshake, address string) {
	var refused refusal
	if !errors.As(err, &refused) || !h.isProven || !isAccusation(refused, t.o.Self.Index) {
		return
	}
	if !t.believes(h.other, h.otherPeers) {
		t.raiseAlarm(address, refused)
		own := markOf(h.self.process)
		t.changeNotesNow(func(next *notes) bool {
			isNew := next.Accused != own
			next.Accused = own
			return isNew
		})
		return
	}
	reason := fmt.Sprintf("%v, says node %d at %s", refused, h.other.Index, address)
	t.changeNotesNow(func(next *notes) bool {
		isNew := next.Outdated == ""
		if isNew {
			next.Outdated = reason
		}
		return isNew
	})
	if refused != stillRuns(t.o.Self.Index) {
		t.raiseAlarm(address, refused)
		return
	}
	t.refused.Do(func() {
		t.end()
		if t.o.OnCopy != nil {
			t.o.OnCopy(copyError(reason))
		}
	})
}

// believes reports whether this node yields to an accuser, which has named its peers.
//
// A node always believes its own cluster. It believes a stranger only before it has served, and only if the stranger
// may be a restart of the node that it claims to be.
func (t *Transport) believes(accuser Node, peers []mark) bool {
	if t.isAcquainted(accuser, peers) {
		return true
	}
	if t.isServing() || t.isCopy(accuser) {
		return false
	}
	return !t.isAcceptedByLastMet(accuser) && !t.isServing()
}

// isAcquainted reports whether a process is the one that this node has met last as that node. If this process has yet
// to meet that node, a peer that both have in common will do.
func (t *Transport) isAcquainted(n Node, peers []mark) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last, met := t.notes.Met[n.ID]; met && last.Process == n.process {
		return true
	}
	if r := t.known(n.Index); r != nil && r.node.ID == n.ID {
		return r.node.process == n.process
	}
	for _, last := range t.notes.Met {
		if slices.Contains(peers, markOf(last.Process)) {
			return true
		}
	}
	return false
}

// isAcceptedByLastMet reports whether the process that this node has met last under the id of n still runs, and has no
// objection to this node.
func (t *Transport) isAcceptedByLastMet(n Node) bool {
	t.mu.Lock()
	last, address := t.notes.Met[n.ID], t.notes.Addresses[n.Index]
	t.mu.Unlock()
	if address == "" {
		return false
	}
	c, a, err := t.call(t.ctx, callee{address: address, node: anyNode, purpose: stream, isQuiet: true})
	if err != nil {
		return t.ctx.Err() != nil // a node that is stopping has learned nothing
	}
	closeNow(c)
	return a.node.process == last.Process
}

func (t *Transport) isServing() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.hasServed
}

// reachesMajority reports whether this node and those that are connected to it are a majority of the cluster. The
// caller holds Transport.mu.
func (t *Transport) reachesMajority() bool {
	m := t.o.Maps.Get()
	size := t.o.Nodes
	if m.Known() {
		size = m.Count(placement.Active) + m.Count(placement.Draining)
	}
	counts := func(index uint32) bool {
		state := m.State(int(index))
		return !m.Known() || state == placement.Active || state == placement.Draining
	}
	reached := 0
	if counts(t.self.Index) {
		reached++
	}
	for _, r := range *t.remotes.Load() {
		if r != nil && r.reached && r.node.Cluster == t.self.Cluster && counts(r.index) {
			reached++
		}
	}
	return t.self.Cluster != uuid.Nil && 2*reached > size
}
