package peer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/node/wire"
)

// refuseTooOld returns why a node is refused for its release, or "". Both nodes log the text.
func refuseTooOld(n Node) refusal {
	if n.speaks >= wire.Oldest {
		return ""
	}
	return refusal(fmt.Sprintf("node %d runs a release that is too old to serve beside this one: first upgrade the "+
		"cluster to 0.11.0, or stop all nodes and start them with the new program", n.Index))
}

// refuseRelease is refuseTooOld, but also refuses a node that can't read the format of this node's store. Such a node
// was started with the previous program on a new directory, or on one that has missed the upgrade. The caller holds
// Transport.mu.
func (t *Transport) refuseRelease(n Node) refusal {
	if refused := refuseTooOld(n); refused != "" || t.o.Format == nil || t.self.Cluster == uuid.Nil {
		return refused
	}
	if format := t.o.Format(); wire.NewestFormat(n.speaks) < format {
		return refusal(fmt.Sprintf("node %d runs a release that can't read format %d, which the store has: start it with "+
			"the program of the other nodes", n.Index, format))
	}
	return ""
}

// ErrRollingUpgrade says that a node must not start with this release while the other nodes run as they do.
var ErrRollingUpgrade = errors.New("this node can't be upgraded while the others keep running")

// CheckUpgrade returns an [ErrRollingUpgrade] if the store in Options.Files can't serve with this release beside the
// nodes that are running: their release is too old, or opening the store would raise its format above theirs. It writes
// nothing, so the previous program can start again. Of the other options it uses Seeds, and those of security.
//
// If no node answers, the whole cluster is being upgraded at once. If some node has the newer format, so has the
// cluster, because a node that was down or has no replica misses ECLUSTER UPGRADE.
func CheckUpgrade(ctx context.Context, o Options) error {
	own, _, err := core.ReadIdentity(o.Files)
	if err != nil || !own.HasPeers() {
		return nil // opening the store reports the error
	}
	t, err := newVisitor(ctx, o, own.Cluster)
	if err != nil {
		return err
	}
	defer t.cancel()
	if err := t.readNotes(); err != nil {
		return err
	}
	addresses := t.knownAddresses()
	answers := make([]runningNode, len(addresses))
	for i, address := range addresses {
		t.running.Go(func() { answers[i] = t.askFormat(address) })
	}
	t.running.Wait()
	if err := ctx.Err(); err != nil {
		return err
	}
	answers = slices.DeleteFunc(answers, func(n runningNode) bool { return n.Cluster != own.Cluster || n.ID == own.Node })
	for _, n := range answers {
		if refused := refuseTooOld(n.Node); refused != "" {
			return fmt.Errorf("%w: %s", ErrRollingUpgrade, refused)
		}
	}
	if own.Format >= segment.FormatMin || len(answers) == 0 || slices.ContainsFunc(answers, runningNode.isUpgraded) {
		return nil
	}
	return fmt.Errorf("%w: a rolling upgrade needs store format %d, which node %d does not have: send ECLUSTER UPGRADE "+
		"to the previous program until sierradb status shows that format, and then upgrade the nodes",
		ErrRollingUpgrade, segment.FormatMin, answers[0].Index)
}

// checkJoin returns why a new node must not ask the cluster at an address for an index. That cluster would keep the
// index, although the node can't serve in it.
func checkJoin(ctx context.Context, o Options, address string, member Node) error {
	if refused := refuseTooOld(member); refused != "" {
		return refused
	}
	t, err := newVisitor(ctx, o, member.Cluster)
	if err != nil {
		return err
	}
	defer t.cancel()
	if n := t.askFormat(address); n.isFormatKnown && !n.isUpgraded() {
		return fmt.Errorf("the store of node %d has a format before %d: send ECLUSTER UPGRADE to its cluster", n.Index,
			segment.FormatMin)
	}
	return nil
}

// newVisitor returns a transport that only dials the nodes of a cluster. With the id or the index of a real node, they
// would take it for a copy of that node, or for a rival.
func newVisitor(ctx context.Context, o Options, cluster uuid.UUID) (*Transport, error) {
	o.setDefaults()
	o.Self = Node{Cluster: cluster, ID: uuid.New(), Index: placement.NodesMax - 1}
	return newTransport(ctx, o)
}

// A runningNode is a node that has answered, or the zero value.
type runningNode struct {
	Node
	format        segment.StoreFormat
	isFormatKnown bool
}

func (n runningNode) isUpgraded() bool { return n.format >= segment.FormatMin }

// askFormat finds out who runs at an address, and reads the store.state of that node.
func (t *Transport) askFormat(address string) runningNode {
	c, a, err := t.call(t.ctx, callee{address: address, node: anyNode, purpose: stream, isQuiet: true})
	if err != nil {
		return runningNode{}
	}
	closeNow(c)
	n := runningNode{Node: a.node}
	c, _, err = t.call(t.ctx, callee{address: address, node: n.Index, purpose: files, isQuiet: true})
	if err != nil {
		return n
	}
	theirs := t.Files(n.Index)
	defer theirs.Close()
	theirs.use(c)
	id, _, err := core.ReadIdentity(theirs)
	n.format, n.isFormatKnown = id.Format, err == nil
	return n
}
