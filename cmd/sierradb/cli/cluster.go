package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/node/discovery"
	"sierradb/node/peer"
	"sierradb/node/web"
)

// network is how a node reaches the others of its cluster: connections, and who may be where.
type network struct {
	*peer.Transport
	directory *discovery.Directory
	metrics   *web.Metrics
}

// Send implements [node.Network].
func (n network) Send(from actor.ID, messages []actor.Send) {
	n.metrics.Sent(messages)
	n.Transport.Send(from, messages)
}

// SetCluster implements [node.Network].
func (n network) SetCluster(id uuid.UUID) {
	n.Transport.SetCluster(id)
	n.directory.SetCluster(id)
}

// Files implements [node.Network].
func (n network) Files(index uint32) node.RemoteFiles { return n.Transport.Files(index) }

// Close implements [node.Network].
func (n network) Close() error { return errors.Join(n.directory.Close(), n.Transport.Close()) }

var errOpenCluster = errors.New("auth.users with several nodes needs a secret in cluster.secret_file " +
	"(--secret-file), or cluster.tls_cert: otherwise any program could pose as a node, and read everything")

// noNetwork is that of a node which is alone, and stays so.
type noNetwork struct{ nodes int }

func (noNetwork) Send(actor.ID, []actor.Send)   {}
func (noNetwork) SetCluster(uuid.UUID)          {}
func (noNetwork) Files(uint32) node.RemoteFiles { return nil }
func (noNetwork) Close() error                  { return nil }

// Versions says that no node has been connected.
func (n noNetwork) Versions() actor.Versions { return make(actor.Versions, n.nodes) }

// connectWith returns how a node reaches the others of its cluster. One that is alone needs none of them to serve, so
// it goes on if it can't listen for them. isCopy gets at most one error: see [peer.Options.OnCopy].
func connectWith(c *config, metrics *web.Metrics, log *slog.Logger, isCopy chan<- error) node.Connect {
	alone := !c.hasPeers() && (!datadir.HasStore(c.Dir) || isLoner(c.Dir))
	return func(self node.Self, inbox interface {
		Post(to actor.ID, ev actor.Event)
	}) (node.Network, error) {
		n, err := connect(c, &self, inbox, alone, metrics, log, isCopy)
		if err != nil && alone && !errors.Is(err, peer.ErrCopy) {
			log.Warn("no other node can join this one", "reason", err)
			return noNetwork{self.Nodes}, nil
		}
		return n, err
	}
}

func connect(
	c *config, self *node.Self, inbox peer.Inbox, alone bool, metrics *web.Metrics, log *slog.Logger,
	isCopy chan<- error,
) (node.Network, error) {
	o := peer.Options{
		Self:  peer.Node{Cluster: self.Cluster, ID: self.ID, Index: uint32(self.Node), Life: self.Life},
		Nodes: self.Nodes, Inbox: inbox, Actors: self.Actors, Files: self.Files, Maps: self.Maps,
		Name: c.Cluster.Name, Admit: self.Admit, WriteFile: self.WriteFile, Format: self.Format, Logger: log,
		Seeds: joinAddresses(c.Cluster.Join), OnCopy: func(err error) { isCopy <- err },
	}
	if err := secure(c, &o); err != nil {
		return nil, err
	}
	ln, err := listenForNodes(c, &o)
	if err != nil {
		return nil, err
	}
	o.Listener = ln
	t, err := peer.New(o)
	if err != nil {
		ln.Close()
		return nil, err
	}
	if !isSecured(&o) {
		log.Info("nodes are accepted on this machine only, since there is neither a secret nor a certificate")
	}
	log.Info("listening for other nodes", "address", ln.Addr().String(), "node", self.Node, "nodes", self.Nodes)
	search := discovery.Options{
		Name: c.Cluster.Name, Nodes: self.Nodes, Network: t,
		Self: discovery.Node{Cluster: self.Cluster, ID: self.ID, Index: uint32(self.Node), Life: self.Life,
			Peer: ln.Addr().String(), Client: c.Network.ClientAddress},
		Seeds: o.Seeds, Known: t.Addresses, Logger: log,
	}
	if !alone { // else the nodes of a new cluster next to it would take it for their node 0
		search.MDNS, search.Folder = c.Network.MDNS, discovery.RuntimeFolder()
	}
	directory, err := discovery.Start(search)
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return network{t, directory, metrics}, nil
}

func isSecured(o *peer.Options) bool { return len(o.Secret) > 0 || o.Certificates != nil }

// isJoinable reports whether the node listens for others. One that is alone does if its settings speak of them.
func (c *config) isJoinable() bool {
	return c.hasPeers() || c.Cluster.SecretFile+c.Cluster.TLSCert != "" || !c.hasDefaultClusterAddress()
}

// hasDefaultClusterAddress looks at the value, since the output of "sierradb config" sets each key.
func (c *config) hasDefaultClusterAddress() bool {
	return c.Network.ClusterAddress == keyNamed("network.cluster_address").def
}

// listenForNodes listens for nodes that are checked as o says.
func listenForNodes(c *config, o *peer.Options) (net.Listener, error) {
	if !isSecured(o) && c.Auth.Users != "" {
		return nil, errOpenCluster
	}
	return listenAtFirst(c.clusterAddresses(isSecured(o)), o.Logger)
}

// clusterAddresses returns where a node would like to listen for others, the best first. If nobody has chosen, nodes on
// machines of their own take the port that cluster.join assumes: it is the same at each start, and a firewall can name
// it.
func (c *config) clusterAddresses(secured bool) []string {
	address := hostPort(c.Network.ClusterAddress)
	if !secured {
		return []string{onThisMachine(address)}
	}
	if c.Node.Count > 1 || !c.hasDefaultClusterAddress() ||
		slices.ContainsFunc(joinAddresses(c.Cluster.Join), isThisMachine) {
		return []string{address}
	}
	host, _, _ := net.SplitHostPort(address)
	return []string{net.JoinHostPort(host, strconv.Itoa(joinPort)), address}
}

// listenAtFirst listens at the first of some cluster addresses that can be had.
func listenAtFirst(addresses []string, log *slog.Logger) (net.Listener, error) {
	ln, err := listen(addresses[0])
	if err == nil {
		return ln, nil
	}
	reason := listenError("--cluster-address", addresses[0], err)
	if len(addresses) == 1 {
		return nil, errors.New(reason)
	}
	log.Warn("other nodes connect at another port than usual", "reason", reason)
	return listenAtFirst(addresses[1:], log)
}

// isThisMachine reports whether an address is obviously one of this machine.
func isThisMachine(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	own, _ := os.Hostname()
	ip := net.ParseIP(host)
	return strings.EqualFold(host, "localhost") || strings.EqualFold(host, own) || ip != nil && ip.IsLoopback()
}

// hostVariable has the name by which clients reach this machine. "sierradb setup" sets it to a name that the node's
// certificate has. It lacks envPrefix for the same reason as joinVariable.
const hostVariable = "SIERRA_NODE_HOST"

// clientAddress returns where clients of other machines connect, for other nodes to tell. If the
// server listens on all interfaces, that is the name of the machine.
func clientAddress(listening net.Addr) string {
	tcp, ok := listening.(*net.TCPAddr)
	if !ok || !tcp.IP.IsUnspecified() {
		return listening.String()
	}
	own, _ := os.Hostname()
	host := cmp.Or(os.Getenv(hostVariable), own)
	if host == "" {
		return "" // nobody can be told
	}
	return net.JoinHostPort(host, strconv.Itoa(tcp.Port))
}

// secure reads the secrets and the certificates.
func secure(c *config, o *peer.Options) (err error) {
	if o.Secret, err = readSharedSecret(c.Cluster.SecretFile, o.Logger); err != nil {
		return fmt.Errorf("cluster.secret_file: %w", err)
	}
	if c.Cluster.SecretFile != "" && len(o.Secret) == 0 {
		return fmt.Errorf("cluster.secret_file: %s is empty: put the cluster's secret there, or remove the setting",
			c.Cluster.SecretFile)
	}
	if o.OldSecret, err = readSharedSecret(c.Cluster.OldSecretFile, o.Logger); err != nil {
		return fmt.Errorf("cluster.old_secret_file: %w", err)
	}
	if len(o.OldSecret) > 0 {
		o.Logger.Warn("the old secret is still accepted: remove cluster.old_secret_file once all nodes have the new one")
	}
	if c.Cluster.TLSCert != "" {
		o.Certificates = &peer.Certificates{Authority: c.Cluster.TLSCA, Own: c.Cluster.TLSCert, Key: c.Cluster.TLSKey}
	}
	return nil
}

// readSharedSecret returns nil if no file is named.
func readSharedSecret(name string, log *slog.Logger) ([]byte, error) {
	if name == "" {
		return nil, nil
	}
	secret, err := textfile.ReadRaw(name)
	if err != nil {
		return nil, err
	}
	secret = bytes.TrimSpace(secret)
	if doubt := secretDoubt(secret); doubt != "" {
		log.Warn(doubt, "file", name)
	}
	return secret, nil
}

// onThisMachine returns an address that only this machine can reach, in place of one of all
// interfaces.
func onThisMachine(address string) string {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return address
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// joinPort is the port of an address in cluster.join that has none.
const joinPort = 7100

// joinAddresses returns the addresses in cluster.join, which has been checked.
func joinAddresses(list string) []string {
	addresses, _ := client.ParseAddresses(list, joinPort)
	return addresses
}

// hostPort returns a cluster address as host:port: it may be a multiaddr, /ip4/0.0.0.0/tcp/0.
func hostPort(address string) string {
	parts := strings.Split(address, "/")
	if len(parts) == 5 && parts[0] == "" {
		return net.JoinHostPort(parts[2], parts[4])
	}
	return address
}

// secretDoubt says why a shared secret may be another one than was meant. It is used as it is: nodes of earlier
// versions may have the same file.
func secretDoubt(secret []byte) string {
	for _, mark := range []string{"\ufeff", "\xff\xfe", "\xfe\xff"} {
		if bytes.HasPrefix(secret, []byte(mark)) {
			return "the shared secret begins with a byte order mark of an editor, and that is part of it: " +
				"all nodes need the same file"
		}
	}
	return ""
}
