package tcp

import (
	"net"
	"net/netip"

	"sierradb/commands"
	"sierradb/core/access"
	"sierradb/node"
)

// screen returns why a client is not served, or nil. A client of another machine needs TLS and a login, unless its
// network is trusted. If there are users, the session asks every client for the login.
func (s *Server) screen(c *conn, db *node.DB) error {
	remote, ok := c.raw.RemoteAddr().(*net.TCPAddr)
	if !ok || remote.IP.IsLoopback() {
		return nil
	}
	ip := remote.AddrPort().Addr().Unmap().WithZone("")
	hasUsers := db.Policy().Users != access.Everybody
	switch {
	case hasUsers && (c.encrypted.Load() || s.o.TLSOptional):
		return nil
	case s.o.Trusted.Trusts(ip):
		if !hasUsers && s.o.Trusted.gateway && ip == thisMachine().gateway {
			s.gatewayWarning.Do(func() {
				s.o.Logger.Warn("a client comes from the gateway's address. Behind a proxy, such as Docker's, anybody may "+
					"look like that: set auth.users, or publish the port on 127.0.0.1 only", "remote", remote.String())
			})
		}
		return nil
	case !hasUsers:
		return s.deny(c, ip, "this node has no users, so it serves only its own machine and trusted networks")
	case s.o.TLS == nil:
		return s.deny(c, ip, "this node has no certificate, so it serves only its own machine and trusted networks")
	}
	return s.deny(c, ip, "clients of other machines have to use TLS (rediss://, https://), unless they are trusted")
}

// deny logs a refusal, and returns the error for the client.
func (s *Server) deny(c *conn, ip netip.Addr, why string) error {
	s.warn("connection refused: "+why+" (see network.trusted)", c.raw)
	remedy := "add the line network.trusted = \"" + ip.String() + "\" to the node's settings"
	if variable := s.o.TrustedVariable; variable != nil && variable() != "" {
		remedy = "start the node with the variable " + variable() + "=" + ip.String()
	}
	return commands.Errorf(commands.Denied, "%s: to trust this client, %s, or if a file or a variable already has that "+
		"list, add the address there; see Who may connect in docs/operating/security.md", why, remedy)
}
