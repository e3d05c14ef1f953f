package tcp

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sierradb/commands"
	"sierradb/core/access"
	"sierradb/node"
)

// Who is refused for where it comes from.

var (
	errPlain = commands.Errorf(commands.Denied,
		"clients of other machines have to use TLS (rediss://, https://), unless the node has tls.optional = true")
	errPublic = commands.Errorf(commands.Denied,
		"this node has no users, so it serves no public addresses: start it with --users FILE, see "+
			"docs/operating/security.md")
)

// screen returns why a client is not served, or nil.
func (s *Server) screen(c *conn, db *node.DB) error {
	remote, ok := c.raw.RemoteAddr().(*net.TCPAddr)
	if !ok || remote.IP.IsLoopback() {
		return nil
	}
	ip := remote.AddrPort().Addr().Unmap().WithZone("")
	if s.o.TLS != nil && !s.o.TLSOptional && !c.encrypted.Load() && !slices.Contains(s.machine.addresses(), ip) {
		s.warn("connection refused: it comes from another machine, without TLS (see tls.optional)", c.raw)
		return errPlain
	}
	if !s.o.Protect || !db.Report().Protected || db.Policy().Users != access.Everybody {
		return nil
	}
	if isPublic(ip, s.machine.addresses()) {
		s.warn("connection refused: it comes from a public address, and there are no users (see auth.users)", c.raw)
		return errPublic
	}
	if s.machine.isFirstFromGateway(ip) {
		s.o.Logger.Warn("a client comes from the gateway's address. Behind a proxy, such as Docker's, "+
			"anybody may look like that: set auth.users, or publish the port on 127.0.0.1 only", "remote", remote.String())
	}
	return nil
}

// sharedSpace is that of RFC 6598, which overlay networks and some Kubernetes clusters use.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// isPublic reports whether an address may be anybody's, for a machine that has the addresses own. In IPv6, neighbours
// mostly have public addresses, and are told by their network.
func isPublic(ip netip.Addr, own []netip.Addr) bool {
	if ip.IsPrivate() || ip.IsLinkLocalUnicast() || sharedSpace.Contains(ip) {
		return false
	}
	return !slices.ContainsFunc(own, func(o netip.Addr) bool {
		return o == ip || o.Is6() && netip.PrefixFrom(o, 64).Contains(ip)
	})
}

// machine knows the network of the machine as it was a moment ago.
type machine struct {
	mu          sync.Mutex
	askedAt     time.Time
	own         []netip.Addr
	gateway     netip.Addr
	gatewaySeen bool
}

// machineKept is how long addresses are remembered, since asking the system for them is slow.
const machineKept = 10 * time.Second

// addresses returns those of the machine. If the system does not tell them, only loopback counts as its own.
func (m *machine) addresses() []netip.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.askedAt) < machineKept {
		return m.own
	}
	routes, _ := os.ReadFile("/proc/net/route") // containers run on Linux
	m.askedAt = time.Now()
	m.own = nil
	m.gateway = gatewayIn(string(routes))
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			m.own = append(m.own, p.Addr())
		}
	}
	return m.own
}

func (m *machine) isFirstFromGateway(ip netip.Addr) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	first := ip == m.gateway && !m.gatewaySeen
	m.gatewaySeen = m.gatewaySeen || first
	return first
}

// gatewayIn returns the gateway of the default route in Linux's table, or the zero address.
func gatewayIn(routes string) netip.Addr {
	for line := range strings.Lines(routes) {
		if f := strings.Fields(line); len(f) > 2 && f[1] == "00000000" {
			if n, err := strconv.ParseUint(f[2], 16, 32); err == nil {
				return netip.AddrFrom4([4]byte(binary.NativeEndian.AppendUint32(nil, uint32(n))))
			}
		}
	}
	return netip.Addr{}
}
