package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"sierradb/core/access"
	"sierradb/node"
	"sierradb/node/console"
	"sierradb/node/tcp"
	"sierradb/node/web"
	"sierradb/vfs"
)

// port is all that answers on the address for clients.
type port struct {
	db      atomic.Pointer[node.DB] // is set before any page is asked for
	clients *tcp.Server
	web     *web.Server
	pages   *tcp.Server // has the sessions through which the console reads

	credentials *credentials
	closing     chan struct{}
}

// openPort answers on ln, also before there is a database.
func openPort(ln net.Listener, o tcp.Options, k *credentials, metrics *web.Metrics) server {
	p := &port{credentials: k, closing: make(chan struct{})}
	local := tcp.NewLocal()
	p.pages = tcp.Listen(local, tcp.Options{Logger: o.Logger, Loops: tcp.NoLoops})
	o.HTTP = tcp.NewLocal()
	p.addJournal(metrics)
	users := func() *access.Users { return p.db.Load().Policy().Users }
	p.web = web.Serve(o.HTTP, metrics, console.New(local.Dial, users), o.Logger)
	p.clients = tcp.Listen(ln, o)
	return p
}

// Open serves a database.
func (p *port) Open(opened database) {
	db := opened.(*node.DB)
	p.db.Store(db)
	// Opening may have taken long, and a password that went meanwhile must not work. There is no session yet that a half
	// written file could end, so the second reading need not wait.
	p.credentials.reload(time.Now(), db.SetUsers)
	p.credentials.reload(time.Now(), db.SetUsers)
	db.Clients(context.Background()) // is answered after the users were taken
	p.pages.Open(db)
	p.web.Open(db)
	p.clients.Open(db)
	go p.web.AwaitReady(p.closing)
	go func() {
		var before rejections
		for tick := time.Tick(reloadEvery); ; {
			if rejected := p.credentials.reload(time.Now(), db.SetUsers); rejected != before {
				before = rejected
				db.SetUsersRejected(rejected.users)
				db.SetCertificateRejected(rejected.certificate)
			}
			select {
			case <-p.closing:
				return
			case <-tick:
			}
		}
	}()
}

// NotReady returns why /readyz fails, or "".
func (p *port) NotReady(ctx context.Context) string { return p.web.NotReady(ctx) }

// Stopping tells whoever sends clients here to send no more.
func (p *port) Stopping() { p.web.Stopping() }

// Shutdown lets clients finish what they have begun.
func (p *port) Shutdown(ctx context.Context) error {
	close(p.closing)
	err := p.clients.Shutdown(ctx)
	p.web.Close()
	// The console only reads, and its browsers are gone, so there is nothing to wait for.
	now, cancel := context.WithCancel(ctx)
	cancel()
	p.pages.Shutdown(now)
	return err
}

// newMetrics returns the metrics of a server, with those of its files.
func newMetrics(c *config, k *credentials) *web.Metrics {
	m := web.NewMetrics(node.Version)
	m.Cluster = c.shownName()
	m.Gauge("credentials_failing", "1 if the file of users or the certificate can't be used as it is.", func() float64 {
		return oneIf(k.failing.Load())
	})
	if c.TLS.Cert != "" {
		m.Gauge("certificate_expiry_timestamp_seconds", "When the certificate for clients expires.", func() float64 {
			return float64(k.certificate.Load().Leaf.NotAfter.Unix())
		})
	}
	m.Gauge("disk_free_bytes", "Space that is left for the data directory.", func() float64 {
		free, err := vfs.FreeSpace(c.Dir)
		if err != nil {
			return math.NaN()
		}
		return float64(free)
	})
	return m
}

// shownName returns the name by which the console tells this cluster from others. The default name can't do that.
func (c *config) shownName() string {
	if c.isSet("cluster.name") {
		return c.Cluster.Name
	}
	host, _ := os.Hostname() // without one, the console shows no name
	return host
}

func (p *port) addJournal(m *web.Metrics) {
	state := func() (begun, failed bool) {
		if db := p.db.Load(); db != nil {
			begun, failed = db.JournalState()
		}
		return begun, failed
	}
	m.Gauge("journal_begun", "1 once the buckets share a journal.", func() float64 {
		begun, _ := state()
		return oneIf(begun)
	})
	m.Gauge("journal_failed", "1 if the journal has failed, and each bucket syncs for itself.", func() float64 {
		_, failed := state()
		return oneIf(failed)
	})
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// listen listens on an address. With an IPv4 address it listens on IPv4 only; by default,
// package net also listens on IPv6 for "0.0.0.0".
func listen(addr string) (net.Listener, error) {
	network := "tcp"
	if host, _, err := net.SplitHostPort(addr); err == nil {
		if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
			network = "tcp4"
		}
	}
	return net.Listen(network, addr)
}

// listenError explains in one line why listening on an address failed, which a flag gave.
func listenError(flag, addr string, err error) string {
	cause := err
	if e := new(net.OpError); errors.As(err, &e) {
		cause = e.Err
	}
	if e := new(os.SyscallError); errors.As(cause, &e) {
		cause = e.Err
	}
	advice := ""
	switch {
	case vfs.IsErrno(err, syscall.EADDRINUSE):
		advice = ": another program serves there; choose another with " + flag
	case vfs.IsErrno(err, syscall.EADDRNOTAVAIL):
		advice = ": no interface of this machine has it; choose another with " + flag
	case errors.Is(err, syscall.EACCES):
		advice = ": ports below 1024 are for privileged users; choose another with " + flag
	}
	return fmt.Sprintf("listen on %s: %v%s", addr, cause, advice)
}

// isLoopback reports whether an address can be reached only from this machine.
func isLoopback(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}
