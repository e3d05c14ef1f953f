package client_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/client"
)

// readingPair returns a pair whose client has the default options, and has read enough to look for the leaders.
func readingPair(t *testing.T, change func(*pair)) *pair {
	p := newPair(t, func(p *pair) {
		p.onlyReads = true
		change(p)
	})
	p.scanFor(time.Second)
	return p
}

// scanFor reads 20 times a second, in virtual time.
func (p *pair) scanFor(d time.Duration) {
	p.t.Helper()
	for range d / (50 * time.Millisecond) {
		if err := p.scan(); err != nil {
			p.t.Fatal(err)
		}
		<-time.After(50 * time.Millisecond)
	}
}

// inVirtualTime runs a subtest in which pauses take no real time.
func inVirtualTime(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

func TestRoutedReads_WhoServes(t *testing.T) {
	for name, c := range map[string]struct {
		refusal           string
		atUsual, atLeader int
	}{
		"the leader":                           {"", 0, 2},
		"the usual node, for a new event":      {"TOONEW send the read to node 0", 2, 2},
		"the usual node, if the leader is ill": {"UNAVAILABLE no quorum", 2, 1},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			p := readingPair(t, func(*pair) {})
			p.locked(func() {
				p.nodes[1].refusal = c.refusal
				clear(p.nodes[0].commands)
				clear(p.nodes[1].commands)
			})
			if err := errors.Join(p.scan(), p.scan(), p.append(1, "Effect")); err != nil {
				t.Fatal(err)
			}
			if usual, leader := p.count(0, "EREAD"), p.count(1, "EREAD"); usual != c.atUsual || leader != c.atLeader {
				t.Errorf("the usual node has got %d reads and the leader %d, want %d and %d", usual, leader, c.atUsual, c.atLeader)
			}
			if n := p.count(1, "EAPPEND") + p.count(0, "ETICK") + p.count(1, "ETICK"); n > 0 {
				t.Errorf("the client has sent %d appends to the leader, or requests for ticks", n)
			}
		})
	}
}

func TestRoutedReads_StayQuiet(t *testing.T) {
	turnOff := func(o *client.Options) { o.DisableRoutedReads = true }
	for name, c := range map[string]struct {
		change           func(*pair)
		questions, dials int // in 100 seconds
	}{
		"if they are off":                   {func(p *pair) { p.options = turnOff }, 0, 0},
		"with the previous release":         {func(p *pair) { p.nodes[0].version = "0.11.0" }, 0, 0},
		"if the usual node has all buckets": {func(p *pair) { p.isMirrored = true }, 2, 0},
		"behind a balancer":                 {func(p *pair) { p.nodes[0].address = "inside:0" }, 6, 0},
		"if the leader is out of reach":     {func(p *pair) { p.dialFault = errors.New("no route") }, 6, 6},
		"if another store has the address":  {func(p *pair) { p.nodes[1].id = pairNodeID(5) }, 6, 6},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			var log bytes.Buffer
			p := readingPair(t, func(p *pair) {
				p.options = func(o *client.Options) {
					o.Password, o.Logger = "secret", slog.New(slog.NewTextHandler(&log, nil))
				}
				c.change(p)
			})
			p.scanFor(99 * time.Second)
			p.locked(func() {
				if questions := p.nodes[0].commands["ECLUSTER"]; questions != c.questions || p.dials != c.dials {
					t.Errorf("the client has asked %d times, and dialed %d times; want %d and %d",
						questions, p.dials, c.questions, c.dials)
				}
				if got := p.nodes[1].commands; got["CLIENT"] > p.dials || got["HELLO"]+got["EREAD"] > 0 {
					t.Errorf("the other server has got %v", got)
				}
			})
			if log.Len() > 0 {
				t.Errorf("the client has logged %s", &log)
			}
		})
	}
}

// The first nodes of a new cluster have all buckets only until the replicas have moved.
func TestRoutedReads_BeginSoonAfterTheReplicasHaveMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := readingPair(t, func(p *pair) { p.isMirrored, p.isMoving = true, true })
		p.locked(func() { p.isMirrored, p.isMoving = false, false })
		p.scanFor(3 * time.Second)
		if p.count(1, "EREAD") == 0 {
			t.Error("the leader has got no read")
		}
	})
}

func TestRoutedReads_EndWhenTheUsualNodeChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := readingPair(t, func(*pair) {})
		p.locked(func() {
			if first := p.nodes[1].first; !slices.Equal(first, []string{"CLIENT", "ROUTED", "0"}) {
				t.Errorf("the leader has first got %q", first)
			}
			p.nodes[0].id = pairNodeID(5)
			p.nodes[0].conns[0].Close()
		})
		p.mustAppend(0, "AtAnotherNode")
		before := p.count(1, "EREAD")
		if err := p.scan(); err != nil || p.count(1, "EREAD") > before {
			t.Errorf("a read has failed (%v), or has used the connection for the former node", err)
		}
	})
}

func TestRoutedReads_HastyCallersLeaveASilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := readingPair(t, func(*pair) {})
		p.isSilent.Store(true)
		failures := 0
		for range 10 {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			if _, _, err := p.db.StreamVersion(ctx, eventIn(1, "").Stream); err != nil {
				failures++
			}
			cancel()
		}
		if failures != 3 {
			t.Errorf("%d reads have failed, want the 3 of the first half second", failures)
		}
	})
}
