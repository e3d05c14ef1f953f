package client

import (
	"context"
	"errors"
	"hash/maphash"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSpread_ClientsOfAProcessAgree(t *testing.T) {
	order := func(addr string) []string {
		c, err := New(Options{Addr: addr, Strict: true})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return c.nodes.addrs
	}
	if a, b := order("a,b,c?spread=true"), order("c,b,a?spread=true"); !slices.Equal(a, b) {
		t.Errorf("two clients have the orders %q and %q", a, b)
	}
	const listed = "e:1,a:1,d:1,b:1,c:1"
	if got := strings.Join(order(listed+"?spread=false"), ","); got != listed {
		t.Errorf("without the option, the order is %s", got)
	}
}

func TestSpread_AmongNamesAndTheirAddresses(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	firsts := map[string]bool{}
	for range 300 {
		n := nodes{addrs: []string{"a:1", "b:1"}}
		n.spread(maphash.MakeSeed(), true)
		h := n.hosts[n.at(0)]
		ips := []string{"127.0.0.1", "127.0.0.2", "::1"}
		h.lookup = func(context.Context, string) ([]string, error) {
			ips = append(ips[1:], ips[0])
			return slices.Clone(ips), nil
		}
		connect := func(down string) (reached string) {
			h.dialIP = func(_ context.Context, _, addr string) (net.Conn, error) {
				if addr == down {
					return nil, errors.New("refused")
				}
				reached = addr
				return nil, nil
			}
			if _, err := h.dial(ctx, "tcp", n.at(0)); err != nil {
				t.Fatal(err)
			}
			return reached
		}
		first := connect("")
		firsts[n.at(0)+first] = true
		got := []string{first, connect(""), connect(first), connect("")}
		n.leave(0)
		if third := connect(""); got[1] != first || got[3] != got[2] || slices.Contains(got, third) {
			t.Fatalf("connections went to %q and %s, want a change only after each failure", got, third)
		}
	}
	if len(firsts) != 6 {
		t.Errorf("processes begin at %v, want all six nodes", firsts)
	}
}
