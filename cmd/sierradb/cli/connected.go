package cli

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"sierradb/internal/base/bounded"
)

// socketsMax has room for a million sockets in a table of Linux.
const socketsMax = 192 << 20

// connectedTo returns the addresses of the machines that are connected to a listening address of this one. It asks
// Linux, because that needs no password, and also finds Prometheus. On other systems it finds none.
func connectedTo(address string) (remotes []netip.Addr) {
	host, portText, _ := net.SplitHostPort(address) // newConfig has checked the address
	port, _ := strconv.ParseUint(portText, 10, 16)
	ip, _ := netip.ParseAddr(host) // a name or an empty host counts as all addresses
	for _, name := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := bounded.ReadFile(name, socketsMax)
		remotes = append(remotes, remotesIn(string(table), netip.AddrPortFrom(ip, uint16(port)))...)
	}
	slices.SortFunc(remotes, netip.Addr.Compare)
	return slices.Compact(remotes)
}

// remotesIn is connectedTo for one table.
func remotesIn(table string, listening netip.AddrPort) (remotes []netip.Addr) {
	const established = "01"
	isAny := !listening.Addr().IsValid() || listening.Addr().IsUnspecified()
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 4 || fields[3] != established {
			continue
		}
		if local := parseSocket(fields[1]); local == listening || isAny && local.Port() == listening.Port() {
			remotes = append(remotes, parseSocket(fields[2]).Addr())
		}
	}
	return remotes
}

// parseSocket reads ADDRESS:PORT in hexadecimal digits. Linux prints the address as words of 32 bits.
func parseSocket(text string) netip.AddrPort {
	digits, portDigits, _ := strings.Cut(text, ":")
	var raw []byte
	for ; len(digits) >= 8; digits = digits[8:] {
		word, _ := strconv.ParseUint(digits[:8], 16, 32)
		raw = binary.NativeEndian.AppendUint32(raw, uint32(word))
	}
	ip, _ := netip.AddrFromSlice(raw)
	port, _ := strconv.ParseUint(portDigits, 16, 16)
	return netip.AddrPortFrom(ip.Unmap(), uint16(port))
}
