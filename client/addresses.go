package client

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// hostName is the form of a host's name. Names of containers may have underscores.
var hostName = regexp.MustCompile(`^[\pL\pN_-]+(\.[\pL\pN_-]+)*\.?$`)

// plainPort is the form of a port and a database number, which an error may quote.
var plainPort = regexp.MustCompile(`^\d*(/\d*)?$`)

// ParseAddresses reads addresses of nodes as people type them, such as "db1, db2:9191", "::1" or "redis://db1", and
// returns each as host:port. Where there is no port, it is the given one, and behind redis:// 6379, as in all libraries
// for Redis. clients/cases/README.md has the rule, which the clients for other languages share.
// Credentials and rediss:// are errors here; only [Options] takes them.
func ParseAddresses(list string, port int) ([]string, error) {
	var addresses []string
	for _, typed := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		if strings.Contains(typed, "://") {
			port = 6379 // also of the addresses behind it
		}
		a, err := parseAddress(typed, port)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, a)
	}
	if len(addresses) == 0 {
		return nil, fmt.Errorf("no address of a node: expected host:port, or several with commas between")
	}
	return addresses, nil
}

func parseAddress(typed string, port int) (string, error) {
	scheme, rest, isURL := strings.Cut(typed, "://")
	if !isURL {
		scheme, rest = "redis", typed
	}
	end := len(rest)
	if i := strings.IndexAny(rest, "/?"); i >= 0 {
		end = i
	}
	host, path := rest[:end], rest[end:]
	if i := strings.LastIndexByte(host, '@'); i >= 0 {
		return "", fmt.Errorf("address %q has credentials before it: leave them out", host[i+1:])
	}
	// In a URL that lacks its host, the password stands where the port is expected.
	user, behind, _ := strings.Cut(rest, ":")
	if isURL && !strings.Contains(user, "[") && !plainPort.MatchString(behind) {
		typed = scheme + "://" + user + ":***"
	}
	wrong := func(expected string) (string, error) {
		return "", fmt.Errorf("address %q: expected %s", typed, expected)
	}
	switch path, _, _ := strings.Cut(path, "?"); {
	case strings.EqualFold(scheme, "rediss"):
		return wrong("redis://, since TLS is not chosen by the address")
	case !strings.EqualFold(scheme, "redis"):
		return wrong("host:port or redis://host:port")
	case path != "" && path != "/" && path != "/0":
		return wrong("no path: there is one database, number 0")
	}
	host, digits, err := splitPort(host)
	if err != "" {
		return wrong(err)
	}
	if digits != "" {
		n, err := strconv.ParseUint(digits, 10, 16)
		if err != nil || n == 0 {
			return wrong("a port of 1 to 65535")
		}
		port = int(n)
	}
	if ip, zone, hasZone := strings.Cut(host, "%"); isIPv6(host) {
		host = strings.ToLower(ip)
		if hasZone {
			if escaped, ok := strings.CutPrefix(zone, "25"); ok && isURL && escaped != "" {
				zone = escaped
			}
			host += "%" + zone
		}
	} else {
		host = strings.ToLower(host)
		if !isHost(host) {
			return wrong("a host: a name or an IP address")
		}
	}
	return net.JoinHostPort(host, strconv.Itoa(port)), nil
}

// splitPort splits host:port, where the port, its colon and the brackets of an IPv6 address may be left out. If it
// can't, expected says why.
func splitPort(s string) (host, port, expected string) {
	if inside, ok := strings.CutPrefix(s, "["); ok {
		host, port, ok = strings.Cut(inside, "]")
		digits, colon := strings.CutPrefix(port, ":")
		if !ok || !isIPv6(host) || port != "" && !colon {
			return "", "", "an IPv6 address in brackets, then a colon and the port, as in [::1]:9090"
		}
		return host, digits, ""
	}
	colon := strings.LastIndexByte(s, ':')
	switch {
	case colon < 0:
		return s, "", ""
	case isIPv6(s[:colon]) && strings.Trim(s[colon+1:], "0123456789") == "":
		return "", "", "brackets around the IPv6 address, as in [::1]:9090"
	case isIPv6(s):
		return s, "", ""
	case colon == 0 && len(s) > 1:
		return "localhost", s[1:], ""
	}
	return s[:colon], s[colon+1:], ""
}

func isIPv6(s string) bool {
	ip, err := netip.ParseAddr(s)
	return err == nil && ip.Is6()
}

// isHost reports whether s is an IPv4 address or a name. What ends in a number is no name, but a wrong address.
func isHost(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	last := s[strings.LastIndexByte(s, '.')+1:]
	return hostName.MatchString(s) && (last == "" || strings.Trim(last, "0123456789") != "")
}
