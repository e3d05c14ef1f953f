package tcp

import (
	"context"
	"crypto/tls"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/core/access"
	"sierradb/node"
)

// testTLS returns the configurations of a server on loopback and of its clients.
func testTLS() (server, client *tls.Config) {
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	client = s.Client().Transport.(*http.Transport).TLSClientConfig
	client.ServerName = "127.0.0.1"
	return &tls.Config{Certificates: s.TLS.Certificates}, client
}

// disguised is a listener on loopback whose clients seem to come from another address.
type disguised struct {
	net.Listener
	as string
}

type disguisedConn struct {
	*net.TCPConn
	as string
}

func (l disguised) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil || l.as == "" {
		return nc, err
	}
	return disguisedConn{nc.(*net.TCPConn), l.as}, nil
}

func (c disguisedConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.as)} }

var admin = "default " + access.HashOf("pw").String() + " read=* write=* admin=yes\n"

// servePort starts a server with a file of users, unless that is empty, and with HTTP.
func (w way) servePort(t *testing.T, o Options, users, clientsFrom string) (*Server, string) {
	t.Helper()
	parsed, _ := access.Parse(users)
	db, err := node.OpenMemory(node.Options{Users: parsed, SegmentSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	o.HTTP = NewLocal()
	go http.Serve(o.HTTP, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s := w.start(t, db, disguised{ln, clientsFrom}, o)
	t.Cleanup(func() {
		s.Shutdown(context.Background())
		o.HTTP.Close()
		db.Close()
	})
	return s, ln.Addr().String()
}

func (c *client) secured(config *tls.Config) *client {
	return &client{t: c.t, nc: tls.Client(c.nc, config), socket: c.socket}
}

// want sends a line, and demands that the reply has some text.
func (c *client) want(line, text string) *client {
	c.t.Helper()
	c.send(line + "\r\n")
	if v, err := c.reply(); err != nil || !strings.Contains(v.String(), text) {
		c.t.Fatalf("%s: %v, %v, want %s", line, v, err, text)
	}
	return c
}

// wantEnd demands that the connection ends after something that begins with text.
func (c *client) wantEnd(text string) {
	c.t.Helper()
	got, err := io.ReadAll(c.nc)
	if e, ok := err.(net.Error); ok && e.Timeout() || !strings.HasPrefix(string(got), text) {
		c.t.Errorf("the connection ends with %.100q, %v, want %q", got, err, text)
	}
}

func TestPort_Protocols(t *testing.T) {
	server, trust := testTLS()
	_, addr := byDefault.servePort(t, Options{TLS: server}, "", "")
	f := func(want string, pieces ...string) {
		t.Helper()
		for _, c := range []*client{dial(t, addr), dial(t, addr).secured(trust)} {
			for _, piece := range pieces { // TLS hands them over one by one
				c.send(piece)
			}
			c.wantEnd(want)
		}
	}
	f("+PONG\r\n+OK\r\n", "PING\r\nQUIT\r\n")
	f("*24\r\n", "H", "E", "LLO\r\nQUIT\r\n")
	f("HTTP/1.0 200", "H", "E", "AD / HTTP/1.0\r\n\r\n")
	f("HTTP/1.0 200", "GET / HTTP/1.0\r\n\r\n")
	f("-ERR Protocol error: an HTTP", "POST / HTTP/1.0\r\n\r\nEAPPEND a b\r\n")
	f("-ERR Protocol error: the PROXY", "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\nPING\r\n")
	f(`-ERR Protocol error: expected '*' or an inline command, got '\x00'; if a load balancer`,
		"\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00PING\r\n")
}

func networks(t *testing.T, list string) Networks {
	t.Helper()
	n, err := ParseNetworks(list)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestPort_Screen(t *testing.T) {
	server, trust := testTLS()
	const other = "10.255.254.253"
	f := func(o Options, users, plain, encrypted string) {
		t.Helper()
		_, addr := byDefault.servePort(t, o, users, other)
		dial(t, addr).want("PING", plain)
		if o.TLS != nil {
			dial(t, addr).secured(trust).want("PING", encrypted)
		}
	}
	const noUsers = "DENIED this node has no users"
	f(Options{}, "", noUsers, "")
	f(Options{}, "", `network.trusted = "`+other+`"`, "")
	f(Options{TrustedVariable: func() string { return "TRUSTED" }}, "", "TRUSTED="+other, "")
	f(Options{}, "", "a variable already has that list", "") // it would override the line
	f(Options{TLS: server}, "", noUsers, noUsers)
	f(Options{TLS: server, TLSOptional: true}, "", noUsers, noUsers)
	f(Options{}, admin, "DENIED this node has no certificate", "")
	f(Options{TLSOptional: true}, admin, "NOAUTH", "")
	f(Options{TLS: server}, admin, "have to use TLS", "NOAUTH")
	f(Options{TLS: server, TLSOptional: true}, admin, "NOAUTH", "NOAUTH")
	f(Options{TLS: server}, "default\n", "have to use TLS", "PONG")

	f(Options{Trusted: networks(t, "10.255.255.0/24")}, "", noUsers, "")
	f(Options{Trusted: networks(t, other)}, "", "PONG", "")
	f(Options{Trusted: networks(t, other)}, admin, "NOAUTH", "")
	f(Options{Trusted: networks(t, other), TLS: server}, admin, "NOAUTH", "NOAUTH")
}

func TestNetworks(t *testing.T) {
	m := machine{
		addresses: []netip.Prefix{netip.MustParsePrefix("172.18.0.2/16"), netip.MustParsePrefix("2001:db8::5/64")},
		gateway:   netip.MustParseAddr("172.18.0.1"),
	}
	f := func(list, want string) {
		t.Helper()
		var trusted []string
		for ip := range strings.FieldsSeq("172.18.0.1 172.18.0.2 172.18.0.3 10.0.0.7 2001:db8::9 fd00::1") {
			if networks(t, list).trustsOn(m, netip.MustParseAddr(ip)) {
				trusted = append(trusted, ip)
			}
		}
		if got := strings.Join(trusted, " "); got != want {
			t.Errorf("%q trusts %s, want %s", list, got, want)
		}
	}
	f("", "172.18.0.2")
	f("gateway", "172.18.0.1 172.18.0.2")
	f("subnet", "172.18.0.1 172.18.0.2 172.18.0.3 2001:db8::9")
	f("10.0.0.1/8, fd00::1,", "172.18.0.2 10.0.0.7 fd00::1")
	f("::ffff:10.0.0.7", "172.18.0.2 10.0.0.7")
	for _, list := range []string{"db1", "10.0.0.0/33", "10.0.0.*", "10.0.0.1:9090", "10.0.0.1 10.0.0.2", "true"} {
		if _, err := ParseNetworks(list); err == nil {
			t.Errorf("%q is accepted", list)
		}
	}
}

func TestGatewayIn(t *testing.T) {
	const table = "Iface\tDestination\tGateway\neth0\t0000000A\t00000000\neth0\t00000000\t0A01010A\n"
	if got := gatewayIn(table); got.String() != "10.1.1.10" {
		t.Errorf("the gateway is %v", got)
	}
}

func (w way) anonymousLockNobodyOut(t *testing.T) {
	for _, begin := range []string{"", "PING", "GET / HTTP/1.1\r\n"} {
		_, addr := w.servePort(t, Options{MaxConnections: 2, LoginTimeout: time.Hour}, admin, "")
		member := dial(t, addr).want("AUTH pw", "OK")
		var anonymous []*client
		for range 2 * spareMax {
			c := dial(t, addr)
			anonymous = append(anonymous, c)
			if begin == "PING" {
				c.want(begin, "NOAUTH")
			} else {
				c.send(begin)
			}
		}
		anonymous[0].wantEnd("")
		dial(t, addr).want("AUTH pw", "OK")
		dial(t, addr).want("PING", "max number of clients")
		member.want("PING", "PONG")
		probe := dial(t, addr)
		probe.send("GET /healthz HTTP/1.0\r\n\r\n")
		probe.wantEnd("HTTP/1.0 200")
	}
}

func (w way) loginTimeout(t *testing.T) {
	_, addr := w.servePort(t, Options{LoginTimeout: time.Millisecond}, admin, "")
	dial(t, addr).wantEnd("")

	expireAll := func(s *Server) {
		for _, c := range s.all() {
			s.expire(c)
		}
	}
	s, addr := w.servePort(t, Options{LoginTimeout: time.Hour}, admin, "")
	member, anonymous := dial(t, addr).want("AUTH pw", "OK"), dial(t, addr).want("PING", "NOAUTH")
	expireAll(s)
	anonymous.wantEnd("-" + errLate.Error())
	member.want("PING", "PONG")

	s, addr = w.servePort(t, Options{}, "", "")
	pooled := dial(t, addr)
	dial(t, addr).want("PING", "PONG") // so the one before it was accepted
	expireAll(s)
	pooled.want("PING", "PONG")
}

func (s *Server) all() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// largeReply is more than the buffers of a socket take.
const largeReply = 15 << 20

// TestTLS_SlowReader demands a whole reply although its writes time out, and are tried again.
func TestTLS_SlowReader(t *testing.T) {
	server, trust := testTLS()
	s, addr := byDefault.servePort(t, Options{TLS: server}, "", "")
	c := dial(t, addr).secured(trust)
	c.send(command("ECHO", strings.Repeat("x", largeReply)))
	for got, buf := 0, make([]byte, 1<<20); got < largeReply; {
		n, err := c.nc.Read(buf)
		got += n
		if err != nil {
			t.Fatalf("after %d bytes: %v", got, err)
		}
		s.all()[0].raw.SetWriteDeadline(time.Now())
	}
}

// stuckConsumerIsListed: the session of a client that reads nothing waits in a write, and takes no event.
func (w way) stuckConsumerIsListed(t *testing.T) {
	_, addr := w.servePort(t, Options{}, "", "")
	stuck := w.dial(t, addr).want("HELLO 3 SETNAME stuck", "sierradb").want("ESUB a", "-").want("", "subscribe")
	stuck.send(command("ECHO", strings.Repeat("x", largeReply)))
	if _, err := stuck.nc.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	w.dial(t, addr).want("EAPPEND a One", "event_id").want("CLIENT LIST", "name=stuck").want("CLIENT LIST", "lag=1").
		want("CLIENT KILL "+stuck.nc.LocalAddr().String(), "OK")
	if n, _ := io.Copy(io.Discard, stuck.nc); n >= largeReply {
		t.Error("the connection was closed only after its client had read")
	}
}
