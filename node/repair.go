package node

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// A node of a cluster repairs its corrupt buckets when it starts, from the files of the other nodes: see
// docs/decisions/0067-nodes-repair-each-other.md. makeGateways lists the buckets. DB.repair, on its own goroutine,
// calls Node.Repair for each bucket until the bucket is served; in the simulator, the machine does.
//
// A replica that may have lost entries which it had confirmed goes on with amnesia: a mark in raft.state that restricts
// its part in elections until it has caught up (node/replica/amnesia.go).

// repairer repairs buckets that are not in use yet.
type repairer struct {
	fs      vfs.FS
	store   *core.Store
	hooks   actor.Hooks
	filesOf func(node int) vfs.FS // see Startup.FilesOf
	others  []source              // the other nodes that have the bucket; they may not be reachable
	buckets []event.BucketID      // the buckets that are still to be repaired
	begun   []event.BucketID      // the buckets for which the start of the repair was logged
	failed  []event.BucketID      // the buckets for which an error was logged
	id      core.Identity
	silent  []int // the nodes that did not answer in the last try
	// lacksMap says that the last try did not know which nodes have the bucket.
	lacksMap bool
	// accepted are the buckets for which an operator has ended the wait for silent nodes, with ECLUSTER ACCEPT-LOSS.
	accepted []event.BucketID
}

// source is the directory of another node.
type source struct {
	node  int
	files vfs.FS
}

// Repairing returns the buckets that are corrupt, and can be repaired from other nodes. Their replicas serve nobody
// until [Node.Repair] returns true.
func (n *Node) Repairing() []event.BucketID { return slices.Clone(n.repairer.buckets) }

// Repair takes what a bucket lacks from the other nodes, and then starts the bucket's replica. A [DB] calls Repair by
// itself; a program that uses [New] calls it for each bucket of [Node.Repairing] until it returns true.
//
// Repair returns false if another try may do more: this try has failed halfway, or some nodes can't be reached and
// either patient is set or the replica would be of no use as it is. Repair may run beside the actors, but for only one
// bucket at a time.
func (n *Node) Repair(id event.BucketID, patient bool) (served bool) {
	// A failed try does not show that no node has the entries. Giving up early is costly: once a replica serves, its
	// corrupt ranges stay until the next start.
	again, err := n.tryToRepair(id)
	if again && ((patient || err != nil) && !n.repairer.isAccepted(id) || !n.isUseful(id)) {
		wait := gateway.RepairWait{
			Silent: slices.Clone(n.repairer.silent), Lacks: err == nil && !n.isUseful(id), LacksMap: n.repairer.lacksMap,
		}
		n.host.Post(replica.ID(id), actor.Event{Kind: gateway.Unanswered, Body: wait})
		return false
	}
	n.serve(id)
	return true
}

// AcceptLoss makes [Node.Repair] do without the nodes that don't answer. The caller of Repair calls AcceptLoss between
// two tries, after it has observed an [fact.LossAccepted] for a bucket that is being repaired.
func (n *Node) AcceptLoss(id event.BucketID) {
	if !n.repairer.isAccepted(id) {
		n.repairer.accepted = append(n.repairer.accepted, id)
	}
}

func (r *repairer) isAccepted(id event.BucketID) bool { return slices.Contains(r.accepted, id) }

// tryToRepair makes one try. It returns whether another try may do more, and why this try has failed.
func (n *Node) tryToRepair(id event.BucketID) (again bool, err error) {
	r := &n.repairer
	if !slices.Contains(r.begun, id) {
		r.begun = append(r.begun, id)
		r.hooks.Observe(&fact.Repairing{Bucket: id})
	}
	r.others, r.silent = nil, nil
	o := n.replicaOptions(id)
	r.lacksMap = n.awaitsMap(&o)
	for _, node := range o.Hosts() {
		if files := r.filesOf(int(node)); files != nil {
			r.others = append(r.others, source{int(node), files})
		}
	}
	if r.id.Buckets == 0 { // read once: a try that ends here does not learn which nodes are silent
		r.id, _, err = core.ReadIdentity(r.fs)
	}
	if err == nil && r.lacksMap && !r.isAccepted(id) {
		return true, nil // a repair without the other nodes could give up entries or a vote that they know of
	}
	if err == nil {
		again, err = r.repair(id)
	}
	again = again || errors.Is(err, vfs.ErrIO) || vfs.IsShortage(err) // the node's own disk may recover
	if err != nil && (!again || !slices.Contains(r.failed, id)) {
		r.failed = append(r.failed, id)
		r.hooks.Observe(&fact.Repaired{
			Bucket: id, What: fmt.Sprintf("the bucket can't be repaired: %v", err), Failed: true,
		})
	}
	return again && r.isCorrupt(id), err
}

// isUseful reports whether a replica that could not be repaired completely should take part in its Raft group as it is.
// The replica must be open and able to take appends. A replica that still lacks entries can't begin a new segment, so
// it should keep waiting while a silent or unknown node may have those entries, unless an operator has accepted the
// loss.
func (n *Node) isUseful(id event.BucketID) bool {
	r := &n.repairer
	b, err := r.store.Bucket(id)
	hasHeardAll := len(r.silent) == 0 && !r.lacksMap
	return err == nil && b.Frozen() == nil && (b.IsWhole() || hasHeardAll || r.isAccepted(id))
}

// awaitsMap reports whether the node has lost its map, and so can't name the other nodes that may have a bucket. It
// gets the map again as soon as one of them connects.
func (n *Node) awaitsMap(o *replica.Options) bool {
	return o.Map != nil && !o.Map.Known() && n.store.Replica(o.Bucket).Shared
}

// isLastReplica is asked about a corrupt replica whose bucket has no other nodes. It reports whether ECLUSTER RECOVER
// has removed the other nodes, and the replica can't take part as it is. Such a replica goes through the repair all the
// same, because only there can an operator accept the loss.
func (n *Node) isLastReplica(id event.BucketID) bool {
	return n.maps.Get() != nil && n.store.Replica(id).Shared && !n.isUseful(id)
}

// serve ends the repair of a bucket, complete or not, and hands the replica to the bucket's gateway.
func (n *Node) serve(id event.BucketID) {
	n.repairer.buckets = slices.DeleteFunc(n.repairer.buckets, func(b event.BucketID) bool { return b == id })
	if corruption := n.repairer.corruption(id); corruption != nil {
		n.repairer.hooks.Observe(&fact.Repaired{
			Bucket: id, What: fmt.Sprintf("the repair is incomplete: %v", corruption), Failed: true,
		})
	}
	arrived := actor.Event{Kind: gateway.Arrived}
	if r, err := gateway.NewReplica(n.store, n.replicaOptions(id)); err != nil {
		arrived.Err = gateway.NotServed(id, err)
	} else {
		arrived.Body = r
	}
	n.host.Post(replica.ID(id), arrived)
}

// isCorrupt reports whether the node's replica of a bucket lacks entries, or can't take part in its Raft group, because
// of corruption. A place that can't be read counts as corruption, too.
func (r *repairer) isCorrupt(id event.BucketID) bool {
	err := r.corruption(id)
	return r.store.Replica(id).ID != 0 && (errors.Is(err, event.ErrCorrupt) || errors.Is(err, vfs.ErrIO))
}

// lacksOnlyState reports whether the replica is the only voter of its bucket and has lost raft.state. That repair needs
// no other node.
func (r *repairer) lacksOnlyState(id event.BucketID) bool {
	var d *event.CorruptionError
	return !r.store.Replica(id).Shared && errors.As(r.corruption(id), &d) && d.File == inspect.StatePath(id)
}

// corruption says what is wrong with a bucket, nil if nothing is.
func (r *repairer) corruption(id event.BucketID) error {
	b, err := r.store.Bucket(id)
	if err != nil {
		return err
	}
	if corruptRanges := b.CorruptRanges(); len(corruptRanges) > 0 {
		return corruptRanges[0].Corruption()
	}
	return b.Frozen()
}

// repair takes missing entries from the nodes that have them, one node after the other; a last round uses the node's
// own files alone. If the end of the log or raft.state is lost, the replica then goes on with amnesia, and gets the
// rest as any follower does. again says that another try may do more.
func (r *repairer) repair(id event.BucketID) (again bool, err error) {
	if !errors.Is(r.corruption(id), event.ErrCorrupt) { // a read failed, and may not fail again
		if err := r.store.Reopen(id, func() error { return nil }); err != nil || !r.isCorrupt(id) {
			return err != nil, err
		}
	}
	var p *repair.Plan
	var failed error // why a node's entries could not be taken; the next node may have only some of them
	endLost := false
	repairing := fact.Repairing{Bucket: id}
	progress := func(n int64) {
		repairing.Bytes += n
		if repairing.Bytes/reportEach > (repairing.Bytes-n)/reportEach {
			r.hooks.Observe(&repairing)
		}
	}
	for i := range len(r.others) + 1 {
		o := repair.Options{Peer: true, Progress: progress}
		if i < len(r.others) {
			o.From = r.others[i].files
		} else {
			o.CutEnd = r.isAccepted(id)
		}
		attempt, tryErr := repair.NewBucket(unreadableAsCorrupt{r.fs}, id, o)
		if tryErr != nil && o.From != nil {
			again, r.silent = true, append(r.silent, r.others[i].node)
			continue
		}
		if tryErr != nil {
			return again, tryErr
		}
		if err := r.discardStaleState(id, attempt); err != nil {
			return true, err
		}
		p = attempt
		if len(p.Actions) > 0 {
			if err = r.store.Reopen(id, func() error { return r.apply(id, p) }); err != nil {
				again, failed = true, err
				continue // the other node may be gone
			}
			r.hooks.Sometimes("node: entries repaired")
			for _, a := range p.Actions {
				r.hooks.Observe(&fact.Repaired{Bucket: id, What: fmt.Sprintf("%s; repaired %s", a.Error(), a.How)})
			}
		}
		endLost = endLost || p.EndRepaired
		if !r.isCorrupt(id) {
			if !endLost {
				return false, nil
			}
			break // this replica may have confirmed more than the other node knows to be committed
		}
	}
	committed := func(d inspect.Corruption) bool { return d.Segment > 0 && d.First <= p.Commit }
	if err != nil || slices.ContainsFunc(p.Left, committed) {
		// Committed entries are missing. Each node that has them is unreachable, or does not know yet that they are
		// committed.
		return true, failed
	}
	st, ok, err := r.stateOf(id, p)
	if err != nil || !ok {
		return true, err
	}
	what := "the end of its log was lost, but nothing that is known to be committed"
	if lostState(p) {
		what = "raft.state was lost, and with it how this node had voted"
		r.hooks.Sometimes("node: lost vote repaired")
	} else {
		r.hooks.Sometimes("node: lost end of log repaired")
	}
	if r.isAccepted(id) {
		what += "; acknowledged events may be lost, as ECLUSTER ACCEPT-LOSS has allowed"
	} else {
		what += "; the other replicas supply what is missing"
	}
	r.hooks.Observe(&fact.Repaired{Bucket: id, What: what})
	err = r.store.Reopen(id, func() error { return r.writeState(id, st) })
	return err != nil, err
}

// discardStaleState blanks a raft.state that is valid but older than the log. Only the log shows that the state is
// stale, and the log may become corrupt, too, while the repair waits for other nodes.
func (r *repairer) discardStaleState(id event.BucketID, p *repair.Plan) error {
	if have, err := inspect.ReadState(r.fs, r.id, id); err != nil || !have.Valid || have.Term >= p.OwnTerm {
		return err
	}
	blank := func() error { return vfs.WriteFile(r.fs, inspect.StatePath(id), make([]byte, segment.StateSize)) }
	return r.store.Reopen(id, blank)
}

// lostState reports whether raft.state is among the corruption that a plan leaves.
func lostState(p *repair.Plan) bool {
	return slices.ContainsFunc(p.Left, func(d inspect.Corruption) bool { return d.Segment == 0 })
}

// apply changes the files of a bucket that is closed.
func (r *repairer) apply(id event.BucketID, p *repair.Plan) error {
	if err := r.store.RaiseFormat(p.Format); err != nil {
		return err
	}
	// raft.state is written first: a log that is whole again no longer shows that this replica may have lost entries.
	if err := errors.Join(r.raiseTerm(id, p), r.noteAmnesia(id, p)); err != nil {
		return err
	}
	return p.Apply()
}

// raiseTerm takes over the term of the entries that this node will get, as Raft does when a leader sends entries.
// raft.state is whole, and newer than what is left of the log, so this node has not voted in later terms. It abstains
// in the new term, by recording a vote for itself.
func (r *repairer) raiseTerm(id event.BucketID, p *repair.Plan) error {
	have, err := inspect.ReadState(r.fs, r.id, id)
	if err != nil || !have.Valid || have.Term < p.OwnTerm || have.Term >= p.LastTerm {
		return err
	}
	st := have.State
	st.Term, st.Vote = p.LastTerm, r.store.Replica(id).ID
	return r.writeState(id, st)
}

// noteAmnesia records in raft.state, before the end of the log is restored, that this replica may have confirmed more
// entries than it gets back.
func (r *repairer) noteAmnesia(id event.BucketID, p *repair.Plan) error {
	have, err := inspect.ReadState(r.fs, r.id, id)
	if err != nil || !have.Valid || !p.EndRepaired {
		return err
	}
	return r.writeState(id, have.State.WithLoss())
}

func (r *repairer) writeState(id event.BucketID, st segment.State) error {
	return vfs.WriteFile(r.fs, inspect.StatePath(id), segment.EncodeState(segment.Seed(r.id.Salt, id, 0), st))
}

// reportEach is after how many bytes a repair logs its progress again.
const reportEach = 1 << 30

// termsMax exceeds the number of terms that another node can have begun without storing them: a node may ask for votes
// before its disk has the new term.
const termsMax = 1 << 20

// stateOf returns a raft.state with amnesia. If the present state is lost, this replica may have voted in any term that
// the other nodes know, so it abstains in all those terms. For that, every other node has to tell its term: the bool is
// false if a node is silent.
func (r *repairer) stateOf(id event.BucketID, p *repair.Plan) (segment.State, bool, error) {
	have, err := inspect.ReadState(r.fs, r.id, id)
	if err != nil {
		return segment.State{}, false, err
	}
	st := have.State
	if lostState(p) || !have.Valid {
		st.Vote, st.Term = r.store.Replica(id).ID, max(st.Term, p.LastTerm)
		for _, from := range r.others {
			other, err := inspect.ReadState(from.files, r.id, id)
			if err != nil && !r.isAccepted(id) {
				r.silent = []int{from.node}
				return st, false, nil
			}
			st.Term = max(st.Term, other.Term) // 0 if it is lost there, too
		}
		st.Term = min(st.Term+termsMax, segment.TermMax)
	}
	st.Batch = segment.Batch{}
	return st.WithLoss(), true, nil
}
