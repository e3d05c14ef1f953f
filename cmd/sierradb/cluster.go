package main

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/node/discovery"
	"sierradb/node/peer"
)

// network is how a node reaches the others of its cluster: connections, and who may be where.
type network struct {
	*peer.Transport
	directory *discovery.Directory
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

// connectWith returns how a node reaches the others of its cluster.
func connectWith(c *Config, log *slog.Logger) node.Connect {
	return func(self node.Self, inbox interface {
		Post(to actor.ID, ev actor.Event)
	}) (node.Network, error) {
		o := peer.Options{
			Self:  peer.Node{Cluster: self.Cluster, ID: self.ID, Index: uint32(self.Node), Life: self.Life},
			Nodes: self.Nodes, Inbox: inbox, Actors: self.Actors, Files: self.Files, Logger: log,
		}
		if err := secure(c, &o); err != nil {
			return nil, err
		}
		address := hostPort(c.Network.ClusterAddress)
		if len(o.Secret) == 0 && o.Certificates == nil {
			if c.Auth.Users != "" { // the file of the secret is empty
				return nil, errOpenCluster
			}
			address = onThisMachine(address)
			log.Info("nodes are accepted on this machine only, since there is neither a secret nor a certificate")
		}
		ln, err := listen(address)
		if err != nil {
			return nil, fmt.Errorf("%s", listenError("--cluster-address", address, err))
		}
		o.Listener = ln
		t, err := peer.New(o)
		if err != nil {
			ln.Close()
			return nil, err
		}
		log.Info("listening for other nodes", "address", ln.Addr().String(), "node", self.Node, "nodes", self.Nodes)
		directory, err := discovery.Start(discovery.Options{
			Name: c.Cluster.Name, Nodes: self.Nodes, Network: t,
			Self: discovery.Node{Cluster: self.Cluster, ID: self.ID, Index: uint32(self.Node), Life: self.Life,
				Peer: ln.Addr().String(), Client: c.Network.ClientAddress},
			Seeds: joinAddresses(c.Cluster.Join), MDNS: c.Network.MDNS, Folder: discovery.RuntimeFolder(), Logger: log,
		})
		if err != nil {
			return nil, errors.Join(err, t.Close())
		}
		return network{t, directory}, nil
	}
}

// clientAddress returns where clients of other machines connect, for other nodes to tell. If the
// server listens on all interfaces, that is the name of the machine.
func clientAddress(listening net.Addr) string {
	tcp, ok := listening.(*net.TCPAddr)
	if !ok || !tcp.IP.IsUnspecified() {
		return listening.String()
	}
	host, err := os.Hostname()
	if err != nil {
		return "" // nobody can be told
	}
	return net.JoinHostPort(host, strconv.Itoa(tcp.Port))
}

// secure reads the secret and the certificates.
func secure(c *Config, o *peer.Options) error {
	if name := c.Cluster.SecretFile; name != "" {
		secret, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("cluster.secret_file: %w", err)
		}
		o.Secret = bytes.TrimSpace(secret)
		if doubt := secretDoubt(o.Secret); doubt != "" {
			o.Logger.Warn(doubt, "file", name)
		}
	}
	if c.Cluster.TLSCert != "" {
		o.Certificates = &peer.Certificates{Authority: c.Cluster.TLSCA, Own: c.Cluster.TLSCert, Key: c.Cluster.TLSKey}
	}
	return nil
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
