package peer

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/google/uuid"
)

// What a command can find out about a node's surroundings without starting that node.

// ErrNoAnswer says that nothing has answered at an address.
var ErrNoAnswer = errors.New("nothing answers")

// Probe returns who runs at an address. It only shakes hands, so unlike [Knock] it uses up no index. Of the options it
// uses those of security. Any error but [ErrNoAnswer] may come from a node that refuses the handshake.
func Probe(ctx context.Context, o Options, address string) (Node, error) {
	o.setDefaults()
	o.Self = Node{ID: uuid.New()}
	t, err := newTransport(ctx, o)
	if err != nil {
		return Node{}, err
	}
	defer t.cancel()
	var isHeard atomic.Bool
	c, a, err := t.call(ctx, callee{address: address, node: anyNode, purpose: knock, isHeard: &isHeard, isQuiet: true})
	if err != nil && !isHeard.Load() {
		return Node{}, fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	if err != nil {
		return Node{}, err
	}
	closeNow(c)
	return a.node, nil
}

// CheckFiles returns why [New] would refuse the secrets, the certificates or the directory of the options, or why other
// nodes would refuse the node's certificate. It uses no network, and writes nothing.
func CheckFiles(o Options) error {
	o.setDefaults()
	t, err := newTransport(context.Background(), o)
	if err != nil {
		return err
	}
	defer t.cancel()
	if o.Certificates != nil {
		if err := o.Certificates.check(); err != nil {
			return fmt.Errorf("cluster.tls_cert: %s", flawOf(err, o.Certificates.Authority))
		}
	}
	if o.Files == nil {
		return nil
	}
	return t.readNotes()
}
