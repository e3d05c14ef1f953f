package tcp

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/node/peer"
)

type network struct{ *peer.Transport }

func (n network) Files(index uint32) node.RemoteFiles { return n.Transport.Files(index) }

// openCluster opens three nodes, whose replicas run on the loop that their clients get.
func openCluster(t *testing.T) (dbs [3]*node.DB) {
	var listeners [len(dbs)]net.Listener
	for i := range listeners {
		listeners[i] = must(net.Listen("tcp", "127.0.0.1:0"))
	}
	connect := func(self node.Self, inbox interface{ Post(actor.ID, actor.Event) }) (node.Network, error) {
		transport := must(peer.New(peer.Options{
			Self:  peer.Node{Cluster: self.Cluster, ID: self.ID, Index: uint32(self.Node), Life: self.Life},
			Nodes: self.Nodes, Listener: listeners[self.Node], Inbox: inbox, Actors: self.Actors,
			Files: self.Files, Maps: self.Maps, WriteFile: self.WriteFile,
		}))
		for i, ln := range listeners {
			if i != self.Node {
				transport.SetAddress(uint32(i), ln.Addr().String())
			}
		}
		return network{transport}, nil
	}
	var opened sync.WaitGroup
	for i := range dbs {
		dir, o := t.TempDir(), node.Options{Nodes: len(dbs), Node: i, Connect: connect, SegmentSize: 1 << 20}
		opened.Go(func() { dbs[i] = must(node.Open(dir, o)) })
	}
	opened.Wait()
	for _, db := range dbs {
		t.Cleanup(func() { db.Close() })
	}
	return dbs
}

// TestLoops_InACluster: requests pass between the loops of the clients and that of the replicas.
func TestLoops_InACluster(t *testing.T) {
	t.Parallel()
	w := ways["tls-loops"]
	var clients []*client
	for _, db := range openCluster(t) {
		ln := must(net.Listen("tcp", "127.0.0.1:0"))
		s := w.start(t, db, ln, Options{})
		t.Cleanup(func() { s.Shutdown(context.Background()) })
		clients = append(clients, w.dial(t, ln.Addr().String()), w.dial(t, ln.Addr().String()))
	}
	for _, c := range clients {
		c.nc.SetDeadline(time.Now().Add(10 * patience))
	}
	next := make([]int64, len(clients))
	for stored := 0; stored < 300; {
		for i, c := range clients {
			c.send(command("EAPPEND", fmt.Sprint("stream-", i), "Happened"))
		}
		for i, c := range clients {
			v, err := c.reply()
			if err == nil && v.IsError() { // a busy machine causes elections
				continue
			}
			version, ok := v.Get("stream_version")
			if err != nil || !ok || version.Int < next[i] {
				t.Fatalf("client %d: %v, %v, want at least version %d", i, v, err, next[i])
			}
			next[i] = version.Int + 1
			stored++
		}
	}
}
