package cli

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/node/peer"
)

type noInbox struct{}

func (noInbox) Post(actor.ID, actor.Event) {}

// TestDoors_AllAddressesOfAName: the nodes behind one name are asked in turns, since one may be cut off.
func TestDoors_AllAddressesOfAName(t *testing.T) {
	port := "0"
	for _, host := range []string{"127.0.0.2", "127.0.0.3"} {
		ln, err := net.Listen("tcp", net.JoinHostPort(host, port))
		if err != nil {
			t.Skipf("this machine has no such loopback address: %v", err)
		}
		port = strconv.Itoa(ln.Addr().(*net.TCPAddr).Port)
		node, err := peer.New(peer.Options{
			Self: peer.Node{ID: uuid.New(), Life: 1}, Nodes: 1, Listener: ln, Inbox: noInbox{},
			Admit: func(context.Context, []byte) []byte { return []byte(host) },
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { node.Close() })
	}
	d := &doors{addresses: []string{"nodes.test:" + port}}
	d.lookUp = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if host != "nodes.test" {
			return nil, errors.New("no such host")
		}
		ip := netip.MustParseAddr
		return []netip.Addr{ip("::ffff:127.0.0.3"), ip("127.0.0.2")}, nil
	}
	var answers []string
	for range 3 {
		answer, err := d.knock(t.Context(), uuid.New(), nil)
		if err != nil {
			t.Fatal(err)
		}
		answers = append(answers, string(answer))
	}
	if want := []string{"127.0.0.2", "127.0.0.3", "127.0.0.2"}; !slices.Equal(answers, want) {
		t.Errorf("%q have answered, want %q", answers, want)
	}
}
