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
)

// A process that runs on a copy of a node's directory looks like a restart of that node. Only a third node that is
// connected to the original can tell them apart: see docs/decisions/0285-a-running-node-wins-against-its-copy.md.

// ErrCopy is why a transport does not start or has ended: the node has run on another copy of its directory.
var ErrCopy = errors.New("this directory is a copy, and can't rejoin its cluster")

func copyError(reason string) error {
	return fmt.Errorf("%w: %s. To make a separate store of it, run `sierradb restore DIR... NEWDIR` with copies of "+
		"all nodes, or with the archive. With an empty directory, this machine can --join as a new node, or replace the "+
		"stopped original by `sierradb replace-node`", ErrCopy, reason)
}

// stillRuns refuses a proven copy. It begins with hasRun, so that an older release also marks its directory.
func stillRuns(index uint32) refusal {
	return refusal(hasRun(index) + "on another directory, and is still running there")
}

// stillConnected refuses a process that may be a restart or a copy. The process tries again.
func stillConnected(index uint32) refusal {
	return refusal(fmt.Sprintf("another process is still connected as node %d", index))
}

// The side that is connected to the original --------------------------------

// copiesMax is how many refused copies of each node are remembered.
const copiesMax = 16

// isRival says whether n claims to be a node that is connected through another process, or has been proven a copy. The
// caller holds Transport.mu.
func (r *remote) isRival(n Node) bool {
	if r == nil || n.ID != r.node.ID || n.process == r.node.process || r.isRemoved() {
		return false
	}
	isOpen := func(c *conn) bool { return c.ctx.Err() == nil }
	return slices.Contains(r.copies, n.process) || slices.ContainsFunc(r.connected(), isOpen)
}

func (t *Transport) isRival(n Node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.known(n.Index).isRival(n)
}

// checkRival refuses a process that has dialed this node while another process is connected under its id. It waits
// until that one has lost its connections, or has proven that it runs.
//
// The only proof is a handshake that began after n's hello had arrived. Frames prove nothing, since they may have been
// under way for any time.
func (t *Transport) checkRival(n Node) refusal {
	began := time.Now()
	for t.isRival(n) {
		if t.known(n.Index).proveCopy(n, began) {
			return stillRuns(n.Index)
		}
		// A dead process loses its connections within SilenceMax, and the handshake may take twice as long.
		if time.Since(began) > t.o.SilenceMax*3/2 || t.ctx.Err() != nil {
			return stillConnected(n.Index)
		}
		time.Sleep(pauseMin / 4)
	}
	return ""
}

// proveCopy reports whether the connected process has run since its rival n appeared. If that is not known yet, it
// asks the connected process for a handshake.
func (r *remote) proveCopy(n Node, appeared time.Time) bool {
	r.t.mu.Lock()
	defer r.t.mu.Unlock()
	switch {
	case !r.isRival(n): // n may have connected meanwhile, and its own handshake proves nothing
	case slices.Contains(r.copies, n.process):
		return true
	case r.ranAt.After(appeared):
		r.copies = append(r.copies[max(0, len(r.copies)+1-copiesMax):], n.process)
		return true
	case time.Since(r.probedAt) > r.t.o.SilenceMax/6 && time.Now().After(appeared):
		r.probedAt = time.Now()
		r.probe()
	}
	return false
}

// probe causes a handshake with the connected process, if that runs. The caller holds Transport.mu.
func (r *remote) probe() {
	if out := r.conns[0][control]; out != nil {
		r.t.running.Go(func() { r.t.ask(out.address, nil) })
	} else if in := r.conns[1][bulk]; in != nil {
		in.fail(errors.New("a node that can't be dialed has to connect again, to prove that it runs"))
	}
}

// dialRestarted dials a node at once that has called from a new process, which ends its wait in askPeers.
func (t *Transport) dialRestarted(n Node) {
	t.mu.Lock()
	r := t.known(n.Index)
	isRestarted := r != nil && n.ID == r.node.ID && n.process != r.node.process
	t.mu.Unlock()
	if isRestarted {
		r.dialNow()
	}
}

// The side that may be a copy -----------------------------------------------

// firstByteWait is how long a node that starts at a new address waits for the first byte from each other node.
const firstByteWait = 200 * time.Millisecond

// askPeers gives the other nodes the chance to refuse this one before it takes part in anything. Otherwise a node that
// has just lost the original would accept a copy, and the copies of several nodes would elect leaders among themselves.
//
// The wait ends when a node dials this one, because a copy is not at the original's address. An answer that comes after
// the wait still ends the transport.
func (t *Transport) askPeers() error {
	if t.identity().Cluster == uuid.Nil {
		return nil
	}
	addresses := slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.inherited, t.o.Seeds))))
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

// ask makes a handshake that commits neither side to anything. isHeard, unless it is nil, is set at the first byte.
func (t *Transport) ask(address string, isHeard *atomic.Bool) {
	if c, _, err := t.call(t.ctx, callee{address: address, node: anyNode, purpose: stream, isHeard: isHeard}); err == nil {
		closeNow(c)
	}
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

// heedCopy marks the directory and ends the transport, if err says that the node at an address has proven it a copy.
//
// If the copies of several nodes have formed a cluster of their own, each side takes the other for copies. The side
// wins that is at the addresses which the directory had noted.
func (t *Transport) heedCopy(err error, from Node, address string) {
	if !errors.Is(err, stillRuns(t.o.Self.Index)) || t.isRival(from) && !slices.Contains(t.inherited, address) {
		return
	}
	t.refused.Do(func() {
		reason := fmt.Sprintf("%v, says node %d at %s", err, from.Index, address)
		t.heed(refusal(reason))
		t.end()
		if t.o.OnCopy != nil {
			t.o.OnCopy(copyError(reason))
		}
	})
}
