package virtual

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node/peer"
	"sierradb/vfs"
)

// These tests have two sites, each of which runs a copy of one cluster. Neither can know that it is production.

// A history is the stream of one site. The other site must never have it.
func historyOf(site []*machine) string { return "history-of-" + site[0].name }

// write appends to the history of a site.
func (c *cluster) write(site []*machine) {
	c.Helper()
	db := c.clientOf("writer", site...)
	defer db.Close()
	if _, err := db.Append(c.Context(), client.NewEvent{Stream: historyOf(site), Name: "Written"}); err != nil {
		c.Errorf("append at the site of %s: %v", site[0].name, err)
	}
}

// checkApart demands that each node of two sites goes on, has the history of its own site, and lacks the other one.
func (c *cluster) checkApart(a, b []*machine) {
	c.Helper()
	for _, sites := range [][2][]*machine{{a, b}, {b, a}} {
		own, other := sites[0], sites[1]
		c.checkUnmarked(own)
		c.write(own)
		for _, m := range own {
			db := c.clientOf("reader", m)
			for stream, wanted := range map[string]bool{historyOf(own): true, historyOf(other): false} {
				if version, err := db.Do(c.Context(), "ESVER", stream); err != nil || version.IsNull() == wanted {
					c.Errorf("%s has the version %v of %s: %v", m.name, version, stream, err)
				}
			}
			db.Close()
		}
	}
}

// awaitAlarm waits until each of some nodes reports another copy of the store, or until none does.
func (c *cluster) awaitAlarm(machines []*machine, wanted bool) {
	c.Helper()
	c.eventually(func() error {
		c.checkUnmarked(machines)
		for _, m := range machines {
			hasAlarm := false
			for _, n := range m.view() {
				hasAlarm = hasAlarm || n.CopyAt != ""
			}
			if hasAlarm != wanted {
				return fmt.Errorf("%s has an alarm: %t", m.name, hasAlarm)
			}
		}
		return nil
	})
}

// roll restarts the nodes of a site in turn, with time for the other site to call while each is down.
func (c *cluster) roll(site []*machine) {
	for _, m := range site {
		pick(c.run, m.stop, m.kill)()
		c.waitUpTo(12 * time.Second)
		c.boot(m)
		c.awaitSite(site)
	}
}

// startStaging starts copies of all nodes where they can't reach their originals.
func (c *cluster) startStaging(copies []*machine) {
	c.net.separate(c.machines, copies, runMax)
	c.boot(copies...)
	c.awaitSite(copies)
	c.write(copies)
	c.write(c.machines)
}

func TestSites_OldMachinesReturn(t *testing.T) { eachSeed(t, oldMachinesReturn) }

func TestSites_OldMachinesReturnAfterRestarts(t *testing.T) {
	slowtest.Long(t)
	eachSeed(t, func(r *run) { oldMachinesReturnAfter(r, 2) })
}

func oldMachinesReturn(r *run) { oldMachinesReturnAfter(r, 0) }

// oldMachinesReturnAfter moves a cluster, restarts each of its nodes some times, and then boots the old machines.
func oldMachinesReturnAfter(r *run, restarts int) {
	c := newCluster(r, 3).start()
	c.checkServes()
	old := c.machines
	atOnce(old, (*machine).stop)
	c.machines = c.snapshot(old...)
	c.boot(c.machines...)
	c.write(c.machines)
	for range restarts {
		c.roll(c.machines)
	}

	old = old[:pick(r, 2, 3)]
	c.Cleanup(func() { atOnce(old, (*machine).stop) })
	c.boot(old...)
	c.write(old)
	c.awaitAlarm(slices.Concat(c.machines, old), true)
	c.roll(c.machines)
	time.Sleep(35 * time.Second) // the alarms of the earlier processes are over
	c.awaitAlarm(slices.Concat(c.machines, old), true)
	c.checkApart(c.machines, old)

	atOnce(old, (*machine).stop)
	c.awaitAlarm(c.machines, false)
}

// Staging gets the address that a node of production has left, and can't dial production.
func TestSites_StagingAtAFreedAddress(t *testing.T) {
	slowtest.Long(t)
	eachSeed(t, func(r *run) {
		c := newCluster(r, 3).start()
		c.checkServes()
		c.roll(c.machines[:1]) // this process begins with the address that will be freed
		copies := c.snapshot(c.machines...)
		moved := c.machines[2]
		moved.stop()
		moved.ip, copies[2].ip = copies[2].ip, moved.ip
		c.boot(moved)
		c.awaitConnected()
		for _, m := range copies {
			m.seeds = nil
		}
		introduce(copies)
		c.net.mu.Lock()
		for _, m := range copies {
			m.site.blocked = []*site{c.machines[0].site, c.machines[1].site, moved.site}
		}
		c.net.mu.Unlock()
		c.boot(copies...)
		c.write(copies)
		c.write(c.machines)
		c.awaitAlarm(slices.Concat(c.machines, copies), true)
		c.roll(c.machines)
		c.checkApart(c.machines, copies)
	})
}

func TestSites_RestartBesideStaging(t *testing.T) { eachSeed(t, restartBesideStaging) }

// A route opens between production and staging, and the settings of each site name the other one, too.
func restartBesideStaging(r *run) {
	c := newCluster(r, 3).start()
	c.checkServes()
	copies := c.snapshot(c.machines...)
	all := slices.Concat(c.machines, copies)
	for _, m := range copies {
		m.seeds = append(m.seeds, c.machines[0].seeds...)
	}
	c.startStaging(copies)
	if pick(r, false, true) { // the lives of staging are later than those of production
		c.roll(copies)
	}
	for _, m := range c.machines {
		m.seeds = copies[0].seeds
	}
	r.record("the route opens")
	c.net.separate(c.machines, copies, 0)
	if pick(r, false, true) { // otherwise the first restart comes before the sites have met
		c.awaitAlarm(all, true)
	}
	for _, m := range c.machines { // nobody dials a node that starts at a new address, so it waits for all answers
		m.ip = pick(r, m.ip, c.newIP())
	}
	c.roll(c.machines)
	c.roll(copies[:1])
	c.awaitAlarm(all, true)
	c.checkApart(c.machines, copies)
}

// rollBack puts the snapshots of two of three nodes in the place of their directories, which have had a later life.
func (c *cluster) rollBack() (rolledBack []*machine, current *machine) {
	rolledBack, current = c.machines[:2], c.machines[2]
	snapshots := []*vfs.Mem{rolledBack[0].disk.Clone(), rolledBack[1].disk.Clone()}
	c.roll(c.machines)
	c.write([]*machine{current})
	atOnce(rolledBack, (*machine).stop)
	for i, m := range rolledBack {
		m.disk = snapshots[i]
	}
	c.machines = c.machines[2:]
	c.Cleanup(func() { atOnce(rolledBack, (*machine).stop) })
	return rolledBack, current
}

func TestSites_RolledBackMajorityIsRefusedAtItsStart(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, 3).start()
		c.checkServes()
		rolledBack, _ := c.rollBack()
		atOnce(rolledBack, c.checkRefused)
	})
}

func TestSites_MajorityIsRolledBack(t *testing.T) { eachSeed(t, majorityIsRolledBack) }

// The only node with the newest events is down while the two others start on snapshots.
func majorityIsRolledBack(r *run) {
	c := newCluster(r, 3).start()
	c.checkServes()
	rolledBack, current := c.rollBack()
	current.stop()
	c.boot(rolledBack...)
	c.write(rolledBack)
	current.ip = pick(r, current.ip, c.newIP())
	c.boot(current)
	c.awaitAlarm(append([]*machine{current}, rolledBack...), true)
	c.write(rolledBack)

	// The next life is later than all that the current node has met. It is refused at its start, or stays with its site.
	m := pick(r, rolledBack...)
	m.stop()
	m.seeds = append(m.seeds, current.address(peerPort))
	if err := m.start(); err != nil && !errors.Is(err, peer.ErrCopy) {
		r.Fatal(err)
	}
	time.Sleep(15 * time.Second)
	for i, n := range current.view()[:2] {
		if n.Buckets != nil {
			r.Errorf("%s has taken a report of the snapshot of node %d", current.name, i)
		}
	}
}

// The whole cluster restarts where it finds the stale site, and its operator follows the message.
func TestSites_WayBack(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, 3).start()
		c.checkServes()
		copies := c.snapshot(c.machines...)
		c.startStaging(copies)
		atOnce(c.machines, (*machine).stop)
		c.net.separate(c.machines, copies, 0)
		for _, m := range c.machines {
			m.seeds = append(m.seeds, copies[0].seeds...)
		}
		atOnce(c.machines, c.checkRefused)
		atOnce(copies, (*machine).stop)
		for _, m := range c.machines {
			r.must(m.disk.Remove("peers.json"))
		}
		c.boot(c.machines...)
		c.checkServes()
		version, err := c.client("reader").Do(r.Context(), "ESVER", historyOf(c.machines))
		if err != nil || version.IsNull() {
			r.Errorf("the history of production has the version %v: %v", version, err)
		}
	})
}

// The machine of a node gets a new disk, and founds a store of its own.
func TestLoneServer_IsCalledByItsCluster(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, 3)
		c.secret = oldSecret
		c.start().checkServes()
		m := c.machines[0]
		m.kill()
		m.disk, m.seeds, m.options.Nodes = vfs.NewMem(vfs.MemOptions{}), nil, 1
		m.options.Joinable = true
		m.secret = pick(r, oldSecret, oldSecret, newSecret)
		c.boot(m)
		time.Sleep(5 * time.Second)
		if caller := m.view()[0].OtherStoreAt; (caller != "") != slices.Equal(m.secret, oldSecret) {
			r.Errorf("with %q, the server is called by %q", m.secret, caller)
		}
		if caller := c.machines[1].view()[1].OtherStoreAt; caller != "" {
			r.Errorf("a member is called by %q", caller)
		}
	})
}
