package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"regexp"
	"strings"
)

// firstURL finds scheme, credentials and the rest of the first address of a list. A password may have commas in it,
// and @ if no comma follows.
var firstURL = regexp.MustCompile(
	`^[\s,]*([a-zA-Z][a-zA-Z\d+.-]*://)?(?:([^/?@\s,:]*(?::[^/?@\s]*(?:@[^/?@\s,]+)*)?)@)?([^\s,]*)`)

// errUnreadable quotes nothing, since any part before an @ may be a password.
var errUnreadable = errors.New("an address with credentials can't be read: expected redis://user:password@host:port, " +
	"with / ? % and blanks in the password percent-encoded")

// takeLogin moves credentials and the choice of TLS from Addr to the fields for them, unless those are set.
func (o *Options) takeLogin() error {
	var addresses []string
	var login string
	schemes := make(map[string]bool)
	for rest := o.Addr; rest != ""; {
		m := firstURL.FindStringSubmatch(rest)
		scheme := strings.ToLower(m[1])
		own := m[2]
		place := m[3]
		rest = rest[len(m[0]):]
		_, err := ParseAddresses(place, 1)
		if strings.Contains(place, "@") || err != nil && strings.Contains(rest, "@") {
			return errUnreadable
		}
		login = cmp.Or(login, own)
		if own != "" && own != login {
			return errors.New("the addresses have different credentials: expected the same for all nodes")
		}
		schemes[scheme] = true
		if scheme == "rediss://" {
			scheme = "redis://"
		}
		place, _, _ = strings.Cut(place, "?")
		if scheme+place != "" {
			addresses = append(addresses, scheme+place)
		}
	}
	if schemes["rediss://"] {
		if schemes["redis://"] {
			return errors.New("the addresses have both redis:// and rediss://: expected the same for all nodes")
		}
		o.TLS = cmp.Or(o.TLS, new(tls.Config))
	}
	user, password, _ := strings.Cut(login, ":")
	user, badUser := url.PathUnescape(user)
	password, badPassword := url.PathUnescape(password)
	if badUser != nil || badPassword != nil {
		return errUnreadable
	}
	if user != "" && password == "" && o.Password == "" { // redis-cli takes such a name for the password
		return errors.New("an address has a name without a password: expected redis://:PASSWORD@host, or " +
			"redis://user:PASSWORD@host")
	}
	o.Addr = strings.Join(addresses, ",")
	o.User = cmp.Or(o.User, user)
	o.Password = cmp.Or(o.Password, password)
	return nil
}

// String says where a client connects and as whom. It leaves the password out.
func (o Options) String() string {
	err := o.takeLogin()
	if err == nil && strings.Contains(o.Addr, "://") { // a URL without a host has its password in the place of the port
		_, err = ParseAddresses(o.Addr, 1)
	}
	if err != nil {
		o.Addr = "(invalid)"
	}
	return fmt.Sprintf("{Addr:%s Name:%s User:%s TLS:%t}", o.Addr, o.Name, o.User, o.TLS != nil)
}

// GoString keeps the password out of what %#v prints.
func (o Options) GoString() string { return "client.Options" + o.String() }

// LogValue keeps the password out of logs.
func (o Options) LogValue() slog.Value { return slog.StringValue(o.String()) }

// String says where the client connects and as whom. It leaves the password out.
func (c *Client) String() string { return c.o.String() }

// GoString keeps the password out of what %#v prints.
func (c *Client) GoString() string { return "client.Client" + c.String() }

// isRefusal reports whether connecting has failed in a way that another node may not have, but that waiting cannot
// cure.
func isRefusal(err error) bool {
	return errors.Is(err, ErrCertificate) || errors.Is(err, ErrConnection) && errors.Is(err, ErrDenied)
}
