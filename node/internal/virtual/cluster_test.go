package virtual

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"sierradb/client"
	"sierradb/node"
	"sierradb/vfs"
)

// cluster is the nodes of one run. They are stopped when the run ends.
type cluster struct {
	*run
	net         *network
	options     node.Options
	secret      []byte // may be nil
	serverTLS   *tls.Config
	clientTLS   *tls.Config
	hasBalancer bool // clients know one address, which leads to any node
	syncTime    time.Duration

	machines []*machine // by index
	lastIP   byte
}

// newCluster draws the settings of a cluster. A test may change them before it calls start.
func newCluster(r *run, nodes int) *cluster {
	c := &cluster{
		run:         r,
		net:         newNetwork(pick(r, 100*time.Microsecond, 3*time.Millisecond)),
		secret:      pick(r, nil, nil, []byte("the secret of this cluster")),
		hasBalancer: pick(r, false, true),
		options: node.Options{
			Nodes: nodes, Buckets: pick(r, 1, 4, 4), Partitions: 8,
			SegmentSize: pick[int64](r, 16<<10, 64<<10), JournalSize: pick[int64](r, -1, 1<<20),
		},
	}
	if c.options.JournalSize < 0 { // the journal holds a mutex while it syncs segments, which would stop virtual time
		c.syncTime = pick(r, time.Millisecond, 20*time.Millisecond)
	}
	if pick(r, false, true) {
		c.makeCertificate()
	}
	return c
}

func (c *cluster) makeCertificate() {
	const name = "sierradb.test"
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	draft := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().AddDate(1, 0, 0), DNSNames: []string{name},
	}
	der, err := x509.CreateCertificate(nil, draft, draft, key.Public(), key)
	c.must(err)
	certificate, err := x509.ParseCertificate(der)
	c.must(err)
	c.serverTLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	c.clientTLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: name, CurvePreferences: []tls.CurveID{tls.X25519}}
	c.clientTLS.RootCAs.AddCert(certificate)
}

// start founds the cluster.
func (c *cluster) start() *cluster {
	c.record("nodes %d, buckets %d, journal %d, sync %v, delay %v, secret %t, TLS %t, balancer %t", c.options.Nodes,
		c.options.Buckets, c.options.JournalSize, c.syncTime, c.net.delay, c.secret != nil, c.serverTLS != nil, c.hasBalancer)
	for i := range c.options.Nodes {
		c.machines = append(c.machines, c.newMachine(fmt.Sprint("node", i), i, vfs.NewMem(vfs.MemOptions{})))
	}
	introduce(c.machines)
	c.Cleanup(func() { atOnce(c.machines, (*machine).stop) })
	c.Cleanup(c.checkOriginals)
	c.boot(c.machines...)
	return c
}

// newIP returns a loopback address, since nodes without a secret accept no other.
func (c *cluster) newIP() net.IP {
	c.lastIP++
	return net.IPv4(127, 0, 1, c.lastIP)
}

// introduce gives machines each other's addresses, as --join does.
func introduce(machines []*machine) {
	for _, m := range machines {
		for _, other := range machines {
			m.seeds = append(m.seeds, other.address(peerPort))
		}
	}
}

func atOnce[T any](all []T, f func(T)) {
	var running sync.WaitGroup
	for _, one := range all {
		running.Go(func() { f(one) })
	}
	running.Wait()
}

// boot starts machines, and ends the run if one of them fails.
func (c *cluster) boot(machines ...*machine) {
	atOnce(machines, func(m *machine) {
		if err := m.start(); err != nil {
			c.Errorf("%s does not start: %v", m.name, err)
		}
	})
	if c.Failed() {
		c.FailNow()
	}
}

// client returns a client of all nodes.
func (c *cluster) client(name string) *client.Client { return c.clientOf(name, c.machines...) }

func (c *cluster) clientOf(name string, machines ...*machine) *client.Client {
	var addresses []string
	for _, i := range c.plan.Perm(len(machines)) {
		addresses = append(addresses, machines[i].address(clientPort))
	}
	h := &host{net: c.net, ip: net.IPv4(127, 0, 2, 1)}
	o := client.Options{
		Addr: strings.Join(addresses, ","), Dial: h.dial, TLS: c.clientTLS, Logger: c.logger(name), Name: name,
	}
	if c.hasBalancer || len(machines) == 1 {
		o.Addr = "127.0.3.1:9090"
		o.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return h.dial(ctx, network, addresses[rand.N(len(addresses))])
		}
	} else {
		o.AppendToLeaders = pick(c.run, false, true)
	}
	db, err := client.New(o)
	c.must(err)
	c.Cleanup(func() { db.Close() })
	return db
}
