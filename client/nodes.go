package client

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

// nodes are the addresses of a cluster's nodes. All connections go to the same one, until it fails
// or says that it can't serve; then all go to the next. A single address may be that of a load balancer, so the next
// node is then wherever a new connection leads.
type nodes struct {
	addrs []string
	turn  atomic.Uint64    // the node is addrs[turn modulo their number]
	hosts map[string]*host // by address, if the client chooses among the IP addresses of a name
}

// nodesOf reads Options.Addr. A program that dials by itself may also use addresses that mean something to it alone,
// such as "local:0".
func nodesOf(o *Options) ([]string, error) {
	if err := o.takeLogin(); err != nil {
		return nil, fmt.Errorf("client: Options.Addr: %w", err)
	}
	addrs, err := ParseAddresses(o.Addr, 9090)
	if err == nil {
		return addrs, nil
	}
	err = fmt.Errorf("client: Options.Addr: %w", err)
	if o.Dial == nil {
		return nil, err
	}
	addrs = strings.Split(o.Addr, ",")
	for i := range addrs {
		addrs[i] = strings.TrimSpace(addrs[i])
		if _, _, bad := net.SplitHostPort(addrs[i]); bad != nil {
			return nil, err
		}
	}
	return addrs, nil
}

// at returns the address to connect to in a turn.
func (n *nodes) at(turn uint64) string { return n.addrs[turn%uint64(len(n.addrs))] }

// leave goes on to the next node, unless somebody has done so since turn.
func (n *nodes) leave(turn uint64) {
	h := n.hosts[n.at(turn)]
	if h == nil {
		n.turn.CompareAndSwap(turn, turn+1)
		return
	}
	h.mu.Lock() // so that no connection of the next turn goes to the old IP address
	defer h.mu.Unlock()
	if n.turn.CompareAndSwap(turn, turn+1) {
		h.isLeft = true
	}
}

// leaveAfter leaves the node of a connection if err says so.
func (n *nodes) leaveAfter(err error, c *conn) {
	if saysLeave(err) && !needsUpgrade(err) {
		n.leave(c.turn)
	}
}

// saysLeave reports whether err says that another node may serve: this one has lost the others of its cluster, is being
// started or stopped, lacks their users, or does not answer in time.
func saysLeave(err error) bool {
	code := codeOf(err)
	return code == "UNAVAILABLE" || code == "LOADING" || code == "TIMEOUT" || code == "DENIED" || errors.Is(err, errSilent)
}

var upgradeText = regexp.MustCompile(`^UNAVAILABLE .*\bneeds? (format|version) \d`)

// needsUpgrade reports whether a command needs a store format or a release that some node lacks. No other node would
// serve it either.
func needsUpgrade(err error) bool { return upgradeText.MatchString(err.Error()) }

// quietMax is how long a node may be silent before the client looks whether it is still there, and how long it may then
// take to say anything. It matters only if there is another address.
const quietMax = 2 * time.Second

// heartbeat is how long the connection of a subscription or a worker is idle before it gets a PING.
const heartbeat = 3 * time.Second

var errLeft = errors.New("the client has gone on to another node")
