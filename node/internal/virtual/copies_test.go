package virtual

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/core/status"
	"sierradb/node/peer"
)

// snapshot returns new machines with copies of the disks of running ones. Their seeds name only each other.
func (c *cluster) snapshot(originals ...*machine) (copies []*machine) {
	for _, m := range originals {
		copies = append(copies, c.newMachine("copy-of-"+m.name, m.options.Node, m.disk.Clone()))
	}
	introduce(copies)
	c.Cleanup(func() { atOnce(copies, (*machine).stop) })
	return copies
}

// startCopies takes snapshots at once, and starts them when they have some age. A copy counts as a restart unless its
// original is connected, so the start also waits for that.
func (c *cluster) startCopies(age time.Duration, originals ...*machine) {
	if len(c.machines) == 1 {
		return
	}
	copies := c.snapshot(originals...)
	time.Sleep(age)
	c.awaitConnected()
	atOnce(copies, c.checkRefused)
}

// awaitConnected waits until each node has a new report from each other node.
func (c *cluster) awaitConnected() { c.awaitSite(c.machines) }

func (c *cluster) awaitSite(machines []*machine) {
	c.Helper()
	began := time.Now()
	c.eventually(func() error {
		c.checkUnmarked(machines)
		for _, m := range machines {
			for i, n := range m.view() {
				if n.Condition != status.Up || time.Duration(n.Heard) >= time.Since(began) {
					return fmt.Errorf("%s sees node %d as %s (%s)", m.name, i, n.Condition, n.Reason)
				}
			}
		}
		return nil
	})
}

// view returns what a node knows of all nodes.
func (m *machine) view() []status.NodeState {
	state, _, err := m.process.db.State(m.cluster.Context())
	m.cluster.must(err)
	return state.Nodes
}

func (c *cluster) checkRefused(m *machine) {
	err := m.start()
	names := func(word string) bool { return strings.Contains(err.Error(), word) }
	if !errors.Is(err, peer.ErrCopy) || !names("restore") || !names("replace-node") ||
		!names("first stop all nodes of the other site for good, then delete peers.json") {
		c.Errorf("%s was not refused as a copy: %v", m.name, err)
	}
}

// checkOriginals demands that no node of the cluster has been marked as a copy. Each run ends with it.
func (c *cluster) checkOriginals() { c.checkUnmarked(c.machines) }

func (c *cluster) checkUnmarked(machines []*machine) {
	for _, m := range machines {
		if notes, _ := m.disk.ReadFile("peers.json"); strings.Contains(string(notes), "outdated") || len(m.isCopy) > 0 {
			c.Errorf("%s is marked as a copy: %s", m.name, notes)
		}
	}
}

// checkServes appends through each node.
func (c *cluster) checkServes() {
	c.awaitConnected()
	for _, m := range c.machines {
		c.checkAppend(c.clientOf("client-of-"+m.name, m))
	}
}

func (c *cluster) others(m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(c.machines), func(other *machine) bool { return other == m })
}

func TestCopy_NeverRejoins(t *testing.T) { eachSeed(t, copyNeverRejoins) }

func copyNeverRejoins(r *run) {
	c := newCluster(r, pick(r, 2, 3, 3, 5)).start()
	c.checkServes()
	original := pick(r, c.machines...)
	duplicate := c.snapshot(original)[0]
	for range r.plan.IntN(3) { // the copy's life is later than the original's, the same, or earlier
		original.stop()
		c.net.mu.Lock()
		original.site.hasFirewall = pick(r, false, true)
		c.net.mu.Unlock()
		c.boot(original)
		c.awaitConnected()
	}
	if pick(r, false, true) {
		r.record("FAULT: only one node is connected to %s", original.name)
		c.net.separate([]*machine{original}, c.others(original)[1:], 6*time.Second)
		r.waitUpTo(5 * time.Second)
	}
	c.checkRefused(duplicate)
	c.checkServes()
	original.kill()
	for i := 0; i < 3 && !r.Failed(); i++ {
		c.checkRefused(duplicate)
	}
	c.boot(original)
	c.checkServes()
}

func TestCopy_GetsInThroughOneNode(t *testing.T) { eachSeed(t, copyGetsInThroughOneNode) }

// A copy is admitted by a node that has lost the original, and has not met the process that is connected to that.
func copyGetsInThroughOneNode(r *run) {
	c := newCluster(r, 3).start()
	c.checkServes()
	original, witness, misled := c.machines[0], c.machines[1], c.machines[2]
	duplicate := c.snapshot(original)[0]
	witness.stop()
	c.boot(witness)
	c.awaitConnected()
	c.net.separate([]*machine{original}, []*machine{misled}, runMax)
	c.net.separate([]*machine{duplicate}, []*machine{witness}, 20*time.Second)
	time.Sleep(5 * time.Second)
	c.boot(duplicate)
	select {
	case <-duplicate.isCopy:
	case <-time.After(time.Minute):
		r.Fatalf("%s still runs", duplicate.name)
	}
	duplicate.kill()
	c.checkRefused(duplicate)
}

func TestRestart_IsNoCopy(t *testing.T) { eachSeed(t, restartIsNoCopy) }

func restartIsNoCopy(r *run) {
	c := newCluster(r, pick(r, 2, 3, 4)).start()
	c.checkServes()
	for range 4 {
		m := pick(r, c.machines...)
		if pick(r, false, true) {
			r.record("FAULT: the last frames of %s arrive after its end", m.name)
			m.host.cut(2 * time.Second)
			r.waitUpTo(2 * time.Second)
		}
		pick(r, m.kill, m.hang, m.cutPower, m.stop)()
		if pick(r, false, true) {
			m.ip = c.newIP()
		}
		c.boot(m)
		for range r.plan.IntN(3) { // it crashes again in the middle of its handshakes
			r.waitUpTo(20 * c.net.delay)
			pick(r, m.kill, m.hang)()
			c.boot(m)
		}
		c.checkServes()
	}
}

func TestRestart_BesideSilentNode(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, 3)
		c.syncTime = 0
		c.start().checkServes()
		c.machines[0].hang()
		m := c.machines[1]
		restart := func(most time.Duration) {
			m.kill()
			began := time.Now()
			c.boot(m)
			if took := time.Since(began); took > most {
				r.Errorf("the start took %v, want at most %v", took, most)
			}
			c.checkAppend(c.clientOf("client", m))
		}
		restart(25 * c.net.delay) // two handshakes
		m.ip = c.newIP()
		restart(200 * time.Millisecond)
	})
}
