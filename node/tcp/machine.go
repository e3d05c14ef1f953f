package tcp

import (
	"encoding/binary"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"sierradb/internal/base/bounded"
)

// machine is the network of a machine.
type machine struct {
	addresses []netip.Prefix // each with the length of its network
	gateway   netip.Addr     // zero if there is none
}

const (
	// machineKept is how long the network is remembered, since asking the system for it is slow.
	machineKept = 10 * time.Second
	// routesMax has room for 100,000 routes.
	routesMax = 16 << 20
)

var remembered struct {
	sync.Mutex
	machine
	askedAt time.Time
}

// thisMachine returns the network as it was a moment ago. What the system does not tell is missing, and so not trusted.
func thisMachine() machine {
	remembered.Lock()
	defer remembered.Unlock()
	if time.Since(remembered.askedAt) < machineKept {
		return remembered.machine
	}
	routes, _ := bounded.ReadFile("/proc/net/route", routesMax) // containers run on Linux
	m := machine{gateway: gatewayIn(string(routes))}
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		// A machine on another link may have the same link-local address.
		if p, err := netip.ParsePrefix(a.String()); err == nil && !p.Addr().IsLinkLocalUnicast() {
			m.addresses = append(m.addresses, p)
		}
	}
	remembered.machine = m
	remembered.askedAt = time.Now()
	return m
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
