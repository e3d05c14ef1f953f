package tcp

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Networks are the networks whose clients a server trusts as it does those of its own machine. The zero value has none.
type Networks struct {
	prefixes        []netip.Prefix
	gateway, subnet bool
}

// ParseNetworks reads a list such as "10.0.0.0/8, 192.168.7.20", as in the setting network.trusted. The word gateway
// stands for the machine's default gateway for IPv4 on Linux, which in a container is the container's host. The word
// subnet stands for the networks in which the machine has an address.
func ParseNetworks(list string) (Networks, error) {
	var n Networks
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		switch item {
		case "":
		case "gateway":
			n.gateway = true
		case "subnet":
			n.subnet = true
		default:
			prefix, err := parsePrefix(item)
			if err != nil {
				return Networks{}, fmt.Errorf("%.50q is no IP address or network", item)
			}
			n.prefixes = append(n.prefixes, prefix)
		}
	}
	return n, nil
}

func parsePrefix(text string) (netip.Prefix, error) {
	ip, err := netip.ParseAddr(text)
	if err != nil {
		return netip.ParsePrefix(text)
	}
	ip = ip.Unmap()
	return netip.PrefixFrom(ip, ip.BitLen()), nil
}

// Trusts reports whether an address is one of this machine, or in one of the networks.
func (n Networks) Trusts(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	return ip.IsLoopback() || n.trustsOn(thisMachine(), ip)
}

func (n Networks) trustsOn(m machine, ip netip.Addr) bool {
	isListed := func(p netip.Prefix) bool { return p.Contains(ip) }
	isNear := func(own netip.Prefix) bool { return own.Addr() == ip || n.subnet && own.Contains(ip) }
	return slices.ContainsFunc(n.prefixes, isListed) || slices.ContainsFunc(m.addresses, isNear) ||
		n.gateway && ip == m.gateway
}
