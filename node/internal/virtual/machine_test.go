package virtual

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/node/discovery"
	"sierradb/node/internal/mount"
	"sierradb/node/peer"
	"sierradb/node/tcp"
	"sierradb/vfs"
)

const (
	peerPort   = 7100
	clientPort = 9090
)

// machine has a disk and an address, and runs one node.
type machine struct {
	cluster   *cluster
	name      string
	options   node.Options
	secret    []byte
	oldSecret []byte
	seeds     []string
	ip        net.IP
	site      *site
	disk      *vfs.Mem
	host      *host      // of the latest process
	process   *process   // nil while the node is down
	isCopy    chan error // says that the latest process was refused as a copy
}

// process is one life of a node.
type process struct {
	db     *node.DB
	server *tcp.Server
}

func (c *cluster) newMachine(name string, index int, disk *vfs.Mem) *machine {
	m := &machine{cluster: c, name: name, options: c.options, secret: c.secret, ip: c.newIP(), disk: disk}
	m.options.Node = index
	m.site = &site{unreachable: map[*site]time.Time{}}
	return m
}

func (m *machine) address(port int) string { return fmt.Sprintf("%s:%d", m.ip, port) }

// start starts the node in the order in which the server does.
func (m *machine) start() error {
	c := m.cluster
	c.record("%s starts at %s", m.name, m.ip)
	m.host = &host{net: c.net, ip: m.ip, isNode: true, site: m.site}
	m.isCopy = make(chan error, 1)
	o := m.options
	o.ClientAddress = m.address(clientPort)
	o.Logger = c.logger(m.name)
	o.Connect = m.connect
	server := tcp.Listen(m.host.listen(clientPort), tcp.Options{Loops: tcp.NoLoops, TLS: c.serverTLS, Logger: o.Logger})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	db, err := node.OpenContext(mount.With(ctx, slowDisk{m.disk, c.syncTime}), m.name, o)
	if err != nil {
		c.record("%s exits: %v", m.name, err)
		cancel()
		server.Shutdown(ctx)
		m.host.release()
		return err
	}
	if r := db.Report(); len(r.Damaged)+len(r.Holes) > 0 {
		c.Errorf("%s reports corruption: %v %v", m.name, r.Damaged, r.Holes)
	}
	server.Open(db)
	m.process = &process{db: db, server: server}
	return nil
}

func (m *machine) connect(s node.Self, inbox interface{ Post(actor.ID, actor.Event) }) (node.Network, error) {
	log := m.cluster.logger(m.name)
	isCopy := m.isCopy
	t, err := peer.New(peer.Options{
		Self:  peer.Node{Cluster: s.Cluster, ID: s.ID, Index: uint32(s.Node), Life: s.Life},
		Nodes: s.Nodes, Inbox: inbox, Actors: s.Actors, Files: s.Files, Maps: s.Maps, Admit: s.Admit, Logger: log,
		WriteFile: s.WriteFile, Secret: m.secret, Listener: m.host.listen(peerPort), Dial: m.host.dial,
		OldSecret: m.oldSecret, Seeds: m.seeds, OnCopy: func(err error) { isCopy <- err },
	})
	if err != nil {
		return nil, err
	}
	directory, err := discovery.Start(discovery.Options{
		Self:  discovery.Node{Cluster: s.Cluster, ID: s.ID, Index: uint32(s.Node), Life: s.Life, Peer: m.address(peerPort)},
		Nodes: s.Nodes, Network: t, Seeds: m.seeds, Known: t.Addresses, Logger: log,
	})
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return peers{t, directory}, nil
}

// peers implements [node.Network].
type peers struct {
	*peer.Transport
	directory *discovery.Directory
}

func (p peers) Files(index uint32) node.RemoteFiles { return p.Transport.Files(index) }
func (p peers) Close() error                        { return errors.Join(p.directory.Close(), p.Transport.Close()) }

func (p peers) SetCluster(id uuid.UUID) {
	p.Transport.SetCluster(id)
	p.directory.SetCluster(id)
}

func (p *process) stop(drain time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), drain)
	defer cancel()
	p.db.HandOver(ctx)
	p.server.Shutdown(ctx)
	return p.db.Close()
}

// stop stops the node gracefully, if it runs.
func (m *machine) stop() {
	if m.process == nil {
		return
	}
	if err := m.process.stop(5 * time.Second); err != nil {
		m.cluster.Errorf("%s stops: %v", m.name, err)
	}
	m.process = nil
	m.host.release()
}

// hang ends the process without a sign to anybody. Goroutines can't be killed, so the process loses the network, and
// then stops on a disk that nobody reads again.
func (m *machine) hang() {
	m.host.silence()
	m.disk = m.disk.Clone()
	go m.process.stop(0)
	m.process = nil
}

func (m *machine) kill() {
	m.hang()
	m.host.release()
}

func (m *machine) cutPower() {
	m.hang()
	plan := m.cluster.plan
	m.disk.PowerCut(actor.NewRand(plan.Uint64()), vfs.CutMode(plan.Uint64N(vfs.CutModes)))
}

// slowDisk lets the syncs of segments take time, and makes some reads cold. Other files are synced under a mutex.
type slowDisk struct {
	*vfs.Mem
	syncTime time.Duration
}

func (d slowDisk) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := d.Mem.Open(name, flag)
	if err != nil {
		return nil, err
	}
	if !strings.HasSuffix(name, ".seg") {
		return &slowFile{File: f}, nil
	}
	return &slowFile{File: f, syncTime: d.syncTime}, nil
}

type slowFile struct {
	vfs.File
	syncTime time.Duration
}

func (f *slowFile) Sync() error {
	time.Sleep(f.syncTime)
	return f.File.Sync()
}

func (f *slowFile) ReadNow(p []byte, off int64) (int, error) {
	if rand.N(4) == 0 {
		return 0, vfs.ErrCold
	}
	return f.ReadAt(p, off)
}
