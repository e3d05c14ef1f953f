package cli

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"

	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core/access"
	"sierradb/node/tcp"
)

// This file says whom the settings let the server serve, and tells the operator of the clients that they lock out.

// trustedList returns the networks that the server trusts. Those of its container count only without a certificate,
// since nobody has chosen them, and whoever gives the server a certificate expects that clients must use it.
func (c *config) trustedList() string {
	if c.TLS.Cert != "" {
		return c.Network.Trusted
	}
	return strings.Trim(c.Network.Trusted+","+c.Network.OfContainer, ",")
}

func (c *config) trustedNetworks() tcp.Networks {
	n, _ := tcp.ParseNetworks(c.trustedList()) // newConfig has checked both lists
	return n
}

// whyTrustedOnly returns why the server serves no other machine unless that is trusted, or "" if it does.
func (c *config) whyTrustedOnly() string {
	switch {
	case c.Auth.Users == "":
		return "this node has no users"
	case c.TLS.Cert == "" && !c.TLS.Optional:
		return "this node has no certificate"
	}
	return ""
}

// logAccess says at a start which other machines are served.
func (c *config) logAccess(users *access.Users, log *slog.Logger) {
	switch why := c.whyTrustedOnly(); {
	case why != "":
		c.logTrustedOnly(why, log)
	case users.Anonymous().User != nil:
		log.Warn(noPasswordWarning)
	case c.TLS.Optional:
		log.Warn("tls.optional is set: the passwords and events of clients without TLS can be overheard")
	}
}

// advisedVariable returns the variable for network.trusted while the store can go back to 0.11.0, and otherwise "".
func (c *config) advisedVariable() string {
	if awaitsUpgrade(c.Dir) {
		return trustedVariable
	}
	return ""
}

// logTrustedOnly warns if 0.11.0 may have served other machines from this store, and the operator has yet to list them.
func (c *config) logTrustedOnly(why string, log *slog.Logger) {
	text := why + ", so it serves only its own machine and trusted networks"
	if c.Network.Trusted == "" && awaitsUpgrade(c.Dir) {
		log.Warn(text+". 0.11.0 has served other machines, too: list those of your clients in "+trustedVariable+
			", see Clients of other machines in docs/operating/upgrading.md", "trusted", c.trustedList())
		return
	}
	log.Info(text+" (see network.trusted)", "trusted", c.trustedList())
}

// addressesShown is how many addresses of clients a message names.
const addressesShown = 20

// checkClients fails if an upgrade would lock out some of the clients that are connected now. After the upgrade it only
// warns, because the operator has then shortened the list, and must be able to.
func (c *config) checkClients(connected []netip.Addr, log *slog.Logger) error {
	why := c.whyTrustedOnly()
	if why == "" || !datadir.HasStore(c.Dir) || isLoopbackAddress(c.Network.ClientAddress) {
		return nil
	}
	refused := slices.DeleteFunc(slices.Clone(connected), c.trustedNetworks().Trusts)
	if len(refused) == 0 {
		c.logTrustedOnly(why, log)
		return nil
	}
	var shown []string
	for _, ip := range refused[:min(len(refused), addressesShown)] {
		shown = append(shown, ip.String())
	}
	list := strings.Join(shown, ",")
	if more := len(refused) - len(shown); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	text := fmt.Sprintf("%s, so after a restart it would refuse the clients that are connected from %s: add "+
		"their networks to network.trusted, or stop these clients", why, list)
	if awaitsUpgrade(c.Dir) {
		return fmt.Errorf("%s. The variable %s sets that list, and 0.11.0 ignores it: see Clients of other machines in "+
			"docs/operating/upgrading.md", text, trustedVariable)
	}
	log.Warn(text)
	return nil
}

func isLoopbackAddress(address string) bool {
	listening, err := netip.ParseAddrPort(address)
	return err == nil && listening.Addr().IsLoopback() || strings.HasPrefix(address, "localhost:")
}
