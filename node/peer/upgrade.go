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

// ErrRollingUpgrade says that a node must not start with this release while the other nodes run as they do.
var ErrRollingUpgrade = errors.New("this node can't be upgraded while the others keep running")

// CheckUpgrade returns an [ErrRollingUpgrade] if opening the store in Options.Files would raise its format beside nodes
// that still run in an older format. It writes nothing, so the previous program can start again. Of the other options
// it uses Seeds, and those of security.
//
// Only an older release runs in an older format. If no node answers, the whole cluster is being upgraded at once. If
// some node has the newer format, so has the cluster: a node that was down or has no replica misses ECLUSTER UPGRADE.
func CheckUpgrade(ctx context.Context, o Options) error {
	own, _, err := core.ReadIdentity(o.Files)
	if err != nil || own.Format >= segment.FormatMin || !own.HasPeers() {
		return nil // opening the store reports the error
	}
	o.setDefaults()
	// The node's own id or index would make the others take this process for a copy, or for a rival.
	o.Self = Node{Cluster: own.Cluster, ID: uuid.New(), Index: placement.NodesMax - 1}
	t, err := newTransport(ctx, o)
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
	if len(answers) == 0 || slices.ContainsFunc(answers, func(n runningNode) bool { return n.isUpgraded }) {
		return nil
	}
	return fmt.Errorf("%w: a rolling upgrade needs store format %d, which node %d does not have: send ECLUSTER UPGRADE "+
		"while all nodes run the previous program, and then upgrade them", ErrRollingUpgrade, segment.FormatMin,
		answers[0].Index)
}

// A runningNode is a node that has answered, or the zero value.
type runningNode struct {
	Node
	isUpgraded bool // its store is known to have at least segment.FormatMin
}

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
	n.isUpgraded = err == nil && id.Format >= segment.FormatMin
	return n
}
