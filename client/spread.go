package client

import (
	"cmp"
	"context"
	"hash/maphash"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// processSeed gives all clients of a process the same order of the nodes, however their URLs list them.
var processSeed = maphash.MakeSeed()

var urlQuery = regexp.MustCompile(`\?([^\s,]*)`)

// optionsIn reports whether a list of addresses has the option spread=true, and whether it has one without effect.
func optionsIn(list string) (spreads, hasIgnored bool) {
	for _, query := range urlQuery.FindAllStringSubmatch(list, -1) {
		for option := range strings.SplitSeq(strings.ToLower(query[1]), "&") {
			switch option {
			case "spread=true", "spread=1":
				spreads = true
			case "spread=false", "spread=0":
			default:
				hasIgnored = true
			}
		}
	}
	return spreads, hasIgnored
}

// shuffle puts addresses into an order that depends only on the seed.
func shuffle(seed maphash.Seed, addrs []string) {
	slices.SortFunc(addrs, func(a, b string) int { return cmp.Compare(maphash.String(seed, a), maphash.String(seed, b)) })
}

// spread shuffles the nodes, and with resolves also the IP addresses of each name.
func (n *nodes) spread(seed maphash.Seed, resolves bool) {
	shuffle(seed, n.addrs)
	if !resolves {
		return
	}
	n.hosts = map[string]*host{}
	for _, addr := range n.addrs {
		n.hosts[addr] = &host{seed: seed, lookup: net.DefaultResolver.LookupHost, dialIP: new(net.Dialer).DialContext}
	}
}

// A host is a name that may stand for several nodes. All connections go to one of its IP addresses until that fails,
// whatever order the name server answers in.
type host struct {
	seed   maphash.Seed
	lookup func(ctx context.Context, name string) ([]string, error)
	dialIP func(ctx context.Context, network, addr string) (net.Conn, error)

	mu      sync.Mutex // guards the fields below
	current string     // the IP address and port that was dialed last
	isLeft  bool       // the next connection begins behind current
}

// dial connects to the first IP address that accepts. Each but the last gets half of the time that is left.
func (h *host) dial(ctx context.Context, network, addr string) (nc net.Conn, err error) {
	name, port, _ := net.SplitHostPort(addr) // New has checked it
	all, err := h.lookup(ctx, name)
	if err != nil {
		return nil, err
	}
	for i, ip := range all {
		all[i] = net.JoinHostPort(ip, port)
	}
	shuffle(h.seed, all)
	deadline, _ := ctx.Deadline()
	for left := len(all); left > 0; left-- {
		chosen := h.choose(all)
		limited, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(min(left, 2)))
		nc, err = h.dialIP(limited, network, chosen)
		cancel()
		if err == nil || ctx.Err() != nil {
			break
		}
		h.leaveIfAt(chosen)
	}
	return nc, err
}

func (h *host) choose(all []string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at := slices.Index(all, h.current); at < 0 || h.isLeft {
		h.current = all[(at+1)%len(all)]
		h.isLeft = false
	}
	return h.current
}

// leaveIfAt gives up an IP address, unless another connection has done so.
func (h *host) leaveIfAt(addr string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isLeft = h.isLeft || addr == h.current
}
