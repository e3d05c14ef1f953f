package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/node"
	"sierradb/node/peer"
	"sierradb/vfs"
)

// How a node without node.count comes to a cluster. The index that it is given is never given again, and a supervisor
// starts a failing node each second: so whatever can be found wrong is found before it asks for one.

// join makes the directory of a new node, if the settings ask for that. It returns false and the exit code if the
// process has to end.
func (s *serverRun) join() (code int, ok bool) {
	c := s.c
	if err := c.checkJoin(); err != nil {
		s.log.Error(err.Error())
		return cmdline.ExitError, false
	}
	if !c.joins() || datadir.HasStore(c.Dir) || datadir.HasBuckets(c.Dir) {
		return cmdline.ExitOK, true
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	joined := make(chan error, 1)
	go func() { joined <- s.knock(ctx) }()
	select {
	case err := <-joined:
		if err != nil {
			s.log.Error(err.Error() + datadir.AccessAdvice(c.Dir, err))
			return cmdline.ExitError, false
		}
	case sig := <-s.signals:
		cancel()
		<-joined
		s.log.Info("stopped before it had joined the cluster", "signal", sig.String())
		return cmdline.ExitOK, false
	}
	c.keepCounts()
	s.memory = c.divideMemory(s.deps.memory) // among the buckets that the cluster has
	return cmdline.ExitOK, true
}

// checkJoin refuses cluster.join for a single server, which would take the events that are meant for the cluster.
func (c *config) checkJoin() error {
	if !c.joins() || !isLoner(c.Dir) {
		return nil
	}
	return fmt.Errorf("cluster.join (--join) names other nodes, but %s is a database of its own: join them with an "+
		"empty directory, or run 'sierradb create-cluster' here and let them join this node", c.absDir())
}

// isLoner reports whether a directory has a database that has never had other nodes.
func isLoner(dir string) bool {
	_, id, err := readIdentity(dir)
	return err == nil && !id.HasPeers() // whoever opens it reports an error
}

// knock asks the nodes of cluster.join until one has made this node a member.
func (s *serverRun) knock(ctx context.Context) error {
	c := s.c
	d := &doors{
		addresses: joinAddresses(c.Cluster.Join), lookUp: net.DefaultResolver.LookupNetIP,
		security: peer.Options{Name: c.Cluster.Name},
	}
	d.security.Logger = slog.New(slog.DiscardHandler) // it is all said again when the node connects
	if err := secure(c, &d.security); err != nil {
		return err
	}
	ln, err := listenForNodes(c, &d.security)
	if err != nil {
		return err
	}
	ln.Close()
	if !c.Existing { // else Join refuses, and no directory must be made
		if err := tryDir(c.Dir); err != nil {
			return fmt.Errorf("directory %s can't be used: %w", c.Dir, err)
		}
	}
	o := c.nodeOptions()
	o.Logger = s.log
	if !c.isSet("bucket.count") {
		o.Buckets = 0
	}
	if !c.isSet("partition.count") {
		o.Partitions = 0
	}
	tries := 0
	index, err := node.Join(ctx, c.Dir, o, func(ctx context.Context, id uuid.UUID, question []byte) ([]byte, error) {
		tries++
		if tries == 2 {
			s.notifyReady("waiting to join the cluster")
		}
		return d.knock(ctx, id, question)
	})
	if err == nil {
		s.log.Info("joined the cluster", "node", index)
	}
	return err
}

// tryDir returns why a database could not be made in a directory.
func tryDir(dir string) error {
	fs, err := vfs.OpenOS(dir)
	if err != nil {
		return err
	}
	lock, err := core.Lock(fs, fmt.Sprintf("process %d", os.Getpid()))
	if err != nil {
		return err
	}
	return lock.Close()
}

// doors are the nodes that a new one can ask.
type doors struct {
	addresses []string
	lookUp    func(ctx context.Context, network, host string) ([]netip.Addr, error)
	security  peer.Options
	next      int // counts the tries, so that each round continues after the last one
}

// resolve returns the addresses of all nodes. A host name may stand for several, and a dialer would stop at the first
// one that accepts the connection, even if that node can't admit another.
func (d *doors) resolve(ctx context.Context) (addresses []string) {
	for _, address := range d.addresses {
		host, port, _ := net.SplitHostPort(address)
		ips, err := d.lookUp(ctx, "ip", host)
		if err != nil || len(ips) < 2 { // the dialer reports the error, and the log keeps the name
			addresses = append(addresses, address)
			continue
		}
		for i := range ips {
			ips[i] = ips[i].Unmap()
		}
		slices.SortFunc(ips, netip.Addr.Compare) // a name server may rotate them
		for _, ip := range ips {
			addresses = append(addresses, net.JoinHostPort(ip.String(), port))
		}
	}
	return addresses
}

// knock is a [node.Knock]. It begins behind the node that answered last, which may be cut off from the others.
func (d *doors) knock(ctx context.Context, id uuid.UUID, question []byte) ([]byte, error) {
	d.security.Self.ID = id
	var failures []string
	advice := ""
	addresses := d.resolve(ctx)
	for range addresses {
		address := addresses[d.next%len(addresses)]
		d.next++
		answer, err := peer.Knock(ctx, d.security, address, question)
		if err == nil || errors.Is(err, event.ErrInvalid) {
			return answer, err
		}
		if e := new(net.OpError); errors.As(err, &e) {
			// The whole error names the port of this side, and would be news for the log each time.
			err, advice = e.Err, ". cluster.join takes the address that a running node logs as `listening for other "+
				"nodes`, not the one for clients; a new cluster needs 'sierradb create-cluster' on one node"
		}
		failures = append(failures, fmt.Sprintf("%s: %v", address, err))
	}
	slices.Sort(failures)
	return nil, errors.New(strings.Join(failures, "; ") + advice)
}
