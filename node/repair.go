package node

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/core/repair"
	"sierradb/core/segment"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// A node of a cluster repairs its corrupt buckets when it starts, with what the others have: see
// docs/decisions/0067-nodes-mend-each-other.md.

// repairer repairs buckets that are not in use yet.
type repairer struct {
	fs      vfs.FS
	store   *core.Store
	hooks   actor.Hooks
	filesOf func(node int) vfs.FS // see Startup.FilesOf
	others  []source              // the nodes that have the bucket; they may not be reachable
	buckets []event.BucketID      // that are to be repaired
	begun   []event.BucketID      // of which the log knows
	failed  []event.BucketID      // of which it knows an error
	id      core.Identity
	silent  []int // the nodes that did not answer when a bucket was to be repaired last
	// accepted are the buckets for which an operator has ended the wait for those.
	accepted []event.BucketID
}

// source is the directory of another node.
type source struct {
	node  int
	files vfs.FS
}

// Repairing returns the buckets that are corrupt, and can be repaired from other nodes. Their copies
// serve nobody until [Node.Repair] returns true.
func (n *Node) Repairing() []event.BucketID { return slices.Clone(n.repairer.buckets) }

// Repair takes what a bucket lacks from the other nodes, and then puts its replica to work. It returns false if another
// try may do more: this one has failed halfway, or some nodes can't be reached and either patient is set or the replica
// would be of no use. It may run beside the actors, but for one bucket at a time.
func (n *Node) Repair(id event.BucketID, patient bool) (served bool) {
	// A try that fails does not show that nobody has the entries. Once a replica serves, its corrupt ranges stay until the
	// next start.
	again, err := n.tryToRepair(id)
	if again && ((patient || err != nil) && !n.repairer.isAccepted(id) || !n.isUseful(id)) {
		wait := gateway.RepairingWait{Silent: slices.Clone(n.repairer.silent), Lacks: err == nil && !n.isUseful(id)}
		n.host.Post(replica.ID(id), actor.Event{Kind: gateway.Unanswered, Body: wait})
		return false
	}
	n.serve(id)
	return true
}

// AcceptLoss makes [Node.Repair] do without the nodes that don't answer. Whoever calls that calls this in between,
// after it has observed an [event.LossAccepted] of a copy that is being repaired.
func (n *Node) AcceptLoss(id event.BucketID) {
	if !n.repairer.isAccepted(id) {
		n.repairer.accepted = append(n.repairer.accepted, id)
	}
}

func (m *repairer) isAccepted(id event.BucketID) bool { return slices.Contains(m.accepted, id) }

// tryToRepair says whether another try may do more, and why this one has failed.
func (n *Node) tryToRepair(id event.BucketID) (again bool, err error) {
	m := &n.repairer
	if !slices.Contains(m.begun, id) {
		m.begun = append(m.begun, id)
		m.hooks.Observe(&event.Repairing{Bucket: id})
	}
	m.others, m.silent = nil, nil
	o := n.replicaOptions(id)
	for _, node := range o.Hosts() {
		if files := m.filesOf(int(node)); files != nil {
			m.others = append(m.others, source{int(node), files})
		}
	}
	if m.id.Buckets == 0 { // read once: a try that ends here does not learn which nodes are silent
		m.id, _, err = core.ReadIdentity(m.fs)
	}
	if err == nil {
		again, err = m.repair(id)
	}
	again = again || errors.Is(err, vfs.ErrIO) || vfs.IsShortage(err) // the node's own disk may recover
	if err != nil && (!again || !slices.Contains(m.failed, id)) {
		m.failed = append(m.failed, id)
		m.hooks.Observe(&event.Repaired{Bucket: id, What: fmt.Sprintf("the bucket can't be repaired: %v", err)})
	}
	return again && m.isCorrupt(id), err
}

// isUseful says whether the replica of a bucket that could not be repaired helps the others as it is. One that lacks
// entries does not as long as a node is silent that may have them; and without them it can't begin a new segment.
func (n *Node) isUseful(id event.BucketID) bool {
	b, err := n.repairer.store.Bucket(id)
	return err == nil && b.Frozen() == nil && (b.IsWhole() || len(n.repairer.silent) == 0 || n.repairer.isAccepted(id))
}

// isLastReplica says of a corrupt copy without other nodes whether ECLUSTER RECOVER has removed those, and the copy
// can't take part as it is. Only repairing lets an operator accept the loss.
func (n *Node) isLastReplica(id event.BucketID) bool {
	return n.maps.Get() != nil && n.store.Replica(id).Shared && !n.isUseful(id)
}

// serve puts the replica of a bucket to work that was to be repaired, whether it is whole now or not.
func (n *Node) serve(id event.BucketID) {
	n.repairer.buckets = slices.DeleteFunc(n.repairer.buckets, func(b event.BucketID) bool { return b == id })
	if corruption := n.repairer.corruption(id); corruption != nil {
		n.repairer.hooks.Observe(&event.Repaired{Bucket: id, What: fmt.Sprintf("the repair is incomplete: %v", corruption)})
	}
	arrived := actor.Event{Kind: gateway.Arrived}
	if r, err := gateway.NewReplica(n.store, n.replicaOptions(id)); err != nil {
		arrived.Err = gateway.NotServed(id, err)
	} else {
		arrived.Body = r
	}
	n.host.Post(replica.ID(id), arrived)
}

// isCorrupt says whether a bucket lacks entries, or takes no part in its group. A place that can't be read is
// corruption, too.
func (m *repairer) isCorrupt(id event.BucketID) bool {
	err := m.corruption(id)
	return m.store.Replica(id).ID != 0 && (errors.Is(err, event.ErrCorrupt) || errors.Is(err, vfs.ErrIO))
}

// lacksOnlyState says whether the only copy with a vote has lost raft.state, for which it needs nobody.
func (m *repairer) lacksOnlyState(id event.BucketID) bool {
	var d *event.CorruptionError
	return !m.store.Replica(id).Shared && errors.As(m.corruption(id), &d) && d.File == inspect.StatePath(id)
}

// corruption says what is wrong with a bucket, nil if nothing is.
func (m *repairer) corruption(id event.BucketID) error {
	b, err := m.store.Bucket(id)
	if err != nil {
		return err
	}
	if corruptRanges := b.CorruptRanges(); len(corruptRanges) > 0 {
		return corruptRanges[0].Corruption()
	}
	return b.Frozen()
}

// repair takes missing entries from the nodes that have them. If the end of the log is lost, or raft.state, the
// replica then goes on with amnesia, and gets the rest as a follower does.
func (m *repairer) repair(id event.BucketID) (again bool, err error) {
	if !errors.Is(m.corruption(id), event.ErrCorrupt) { // a read failed, and may not fail again
		if err := m.store.Reopen(id, func() error { return nil }); err != nil || !m.isCorrupt(id) {
			return err != nil, err
		}
	}
	var p *repair.Plan
	var failed error // why a node's entries could not be taken; the next node may have only some of them
	endLost := false
	repairing := event.Repairing{Bucket: id}
	progress := func(n int64) {
		repairing.Bytes += n
		if repairing.Bytes/reportEach > (repairing.Bytes-n)/reportEach {
			m.hooks.Observe(&repairing)
		}
	}
	for i := range len(m.others) + 1 {
		o := repair.Options{Peer: true, Progress: progress}
		if i < len(m.others) {
			o.From = m.others[i].files
		} else {
			o.CutEnd = m.isAccepted(id)
		}
		attempt, tryErr := repair.NewBucket(legible{m.fs}, id, o)
		if tryErr != nil && o.From != nil {
			again, m.silent = true, append(m.silent, m.others[i].node)
			continue
		}
		if tryErr != nil {
			return again, tryErr
		}
		if err := m.discardStaleState(id, attempt); err != nil {
			return true, err
		}
		p = attempt
		if len(p.Actions) > 0 {
			if err = m.store.Reopen(id, func() error { return m.apply(id, p) }); err != nil {
				again, failed = true, err
				continue // the other node may be gone
			}
			m.hooks.Sometimes("node: entries mended")
			for _, a := range p.Actions {
				m.hooks.Observe(&event.Repaired{Bucket: id, What: fmt.Sprintf("%s; repaired %s", a.Error(), a.How)})
			}
		}
		endLost = endLost || p.EndRepaired
		if !m.isCorrupt(id) {
			if !endLost {
				return false, nil
			}
			break // this replica may have confirmed more than the other node knows to be committed
		}
	}
	committed := func(d inspect.Corruption) bool { return d.Segment > 0 && d.First <= p.Commit }
	if err != nil || slices.ContainsFunc(p.Left, committed) {
		// Committed entries are missing, and nobody who has them can be reached, or knows yet that they are committed.
		return true, failed
	}
	st, ok, err := m.stateOf(id, p)
	if err != nil || !ok {
		return true, err
	}
	what := "the end of its log was lost, but nothing that is known to be committed"
	if lostState(p) {
		what = "raft.state was lost, and with it how this node had voted"
		m.hooks.Sometimes("node: lost vote mended")
	} else {
		m.hooks.Sometimes("node: lost end of log mended")
	}
	if m.isAccepted(id) {
		what += "; acknowledged events may be lost, as ECLUSTER ACCEPT-LOSS has allowed"
	} else {
		what += "; the other replicas supply what is missing"
	}
	m.hooks.Observe(&event.Repaired{Bucket: id, What: what})
	err = m.store.Reopen(id, func() error { return m.writeState(id, st) })
	return err != nil, err
}

// discardStaleState blanks a raft.state that is valid but older than the log. Only the log shows that, and the log may
// be corrupt, too, while the repair waits for other nodes.
func (m *repairer) discardStaleState(id event.BucketID, p *repair.Plan) error {
	if have, err := inspect.ReadState(m.fs, m.id, id); err != nil || !have.Valid || have.Term >= p.OwnTerm {
		return err
	}
	blank := func() error { return vfs.WriteFile(m.fs, inspect.StatePath(id), make([]byte, segment.StateSize)) }
	return m.store.Reopen(id, blank)
}

func lostState(p *repair.Plan) bool {
	return slices.ContainsFunc(p.Left, func(d inspect.Corruption) bool { return d.Segment == 0 })
}

// apply changes the files of a bucket that is closed.
func (m *repairer) apply(id event.BucketID, p *repair.Plan) error {
	if err := m.store.RaiseFormat(p.Format); err != nil {
		return err
	}
	// The notes come first: a log that is whole again no longer shows what this replica may have forgotten.
	if err := errors.Join(m.raiseTerm(id, p), m.noteAmnesia(id, p)); err != nil {
		return err
	}
	return p.Apply()
}

// raiseTerm takes over the term of entries that this node will get, as it does when a leader sends them. raft.state is
// whole, and newer than what is left of the log, so this node has not voted in later terms. It abstains in them.
func (m *repairer) raiseTerm(id event.BucketID, p *repair.Plan) error {
	have, err := inspect.ReadState(m.fs, m.id, id)
	if err != nil || !have.Valid || have.Term < p.OwnTerm || have.Term >= p.LastTerm {
		return err
	}
	st := have.State
	st.Term, st.Vote = p.LastTerm, m.store.Replica(id).ID
	return m.writeState(id, st)
}

// noteAmnesia notes, before the end of the log is back, that this replica may have confirmed more.
func (m *repairer) noteAmnesia(id event.BucketID, p *repair.Plan) error {
	have, err := inspect.ReadState(m.fs, m.id, id)
	if err != nil || !have.Valid || !p.EndRepaired {
		return err
	}
	return m.writeState(id, have.State.WithLoss())
}

func (m *repairer) writeState(id event.BucketID, st segment.State) error {
	return vfs.WriteFile(m.fs, inspect.StatePath(id), segment.EncodeState(segment.Seed(m.id.Salt, id, 0), st))
}

// reportEach is after how many bytes the log says again how much was read.
const reportEach = 1 << 30

// termsMax is more terms than another node can have begun without having stored them: it may ask for votes before
// its disk has the new term.
const termsMax = 1 << 20

// stateOf returns a raft.state with amnesia. If the present one is lost, this replica may have voted in each term that
// the others know, and abstains there. That needs to hear from all of them.
func (m *repairer) stateOf(id event.BucketID, p *repair.Plan) (segment.State, bool, error) {
	have, err := inspect.ReadState(m.fs, m.id, id)
	if err != nil {
		return segment.State{}, false, err
	}
	st := have.State
	if lostState(p) || !have.Valid {
		st.Vote, st.Term = m.store.Replica(id).ID, max(st.Term, p.LastTerm)
		for _, from := range m.others {
			other, err := inspect.ReadState(from.files, m.id, id)
			if err != nil && !m.isAccepted(id) {
				m.silent = []int{from.node}
				return st, false, nil
			}
			st.Term = max(st.Term, other.Term) // 0 if it is lost there, too
		}
		st.Term = min(st.Term+termsMax, segment.TermMax)
	}
	st.Batch = segment.Batch{}
	return st.WithLoss(), true, nil
}
