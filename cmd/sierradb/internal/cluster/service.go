package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/client"
)

// Start starts the nodes that don't run, now and at each boot, and waits until all find the cluster settled.
func (o *Operator) Start() error {
	if err := o.prepareAll(); err != nil {
		return err
	}
	if _, err := o.askRunning(o.machines); err != nil {
		return err
	}
	if err := o.start(o.machines); err != nil {
		return err
	}
	return o.await(o.Patience, o.checkStarted)
}

// checkStarted returns nil if all machines find one and the same cluster settled.
func (o *Operator) checkStarted() error {
	failures, err := o.askEach()
	return cmp.Or(err, cmp.Or(failures...))
}

// askEach returns for each machine why it does not find the cluster settled, or nil. It fails if the machines serve
// different clusters. A machine of a lost site may have the right directory and secret, and only its node then shows
// that it has another database.
func (o *Operator) askEach() (failures []error, _ error) {
	var states []State
	for _, m := range o.machines {
		state, err := o.ask([]*machine{m}, o.Cluster.ClientPorts)
		states = append(states, state)
		failures = append(failures, cmp.Or(err, state.checkSettled(m.host)))
	}
	for i, state := range states {
		for j, other := range states {
			self, _ := other.member(func(n Member) bool { return n.Index == other.Self })
			_, isKnown := state.member(func(n Member) bool { return n.ID == self.ID })
			if state.IsSettled && self.ID != "" && !isKnown {
				return nil, fmt.Errorf("%s and %s serve different clusters. Find out which machines have the database of an "+
					"earlier cluster, as after a lost site. Stop their servers, empty their disks, and run 'sierradb cluster start'",
					o.machines[i].host, o.machines[j].host)
			}
		}
	}
	return failures, nil
}

func (o *Operator) start(machines []*machine) error {
	return o.doAll(machines, "service", "enable", "--now") // --quiet would also hide why a start has failed
}

// Roll restarts one node at a time, each only while the cluster is settled. An archive that works must keep working.
func (o *Operator) Roll() error {
	if err := o.prepareAll(); err != nil {
		return err
	}
	if stopped := o.machinesWith(func(m *machine) bool { return !m.isRunning }); len(stopped) > 0 {
		return fmt.Errorf("the server does not run on %s: run 'sierradb cluster start'. If its disk is dead, first see "+
			"Replace a node in docs/operating/cluster.md", hostsOf(stopped))
	}
	own, err := o.ReadCopy()
	if err == nil {
		_, err = o.compareFiles(own)
	}
	if err != nil {
		return err
	}
	before, err := o.askRunning(o.machines)
	if err != nil {
		return err
	}
	for _, m := range o.machines {
		if err := o.announceRelease(m); err != nil {
			return err
		}
	}
	guardsArchive := before.ArchiveWorks && o.Cluster.Settings["backup.to"] != ""
	for _, m := range o.machines {
		if err := o.await(o.Patience, o.checkRollable); err != nil {
			return err
		}
		o.printf("%s: restarting", m.host)
		if err := o.do(m, "service", "restart"); err != nil {
			return err
		}
		if err := o.awaitSettled(o.Cluster.ClientPorts[:1], m); err != nil {
			return err
		}
		if !guardsArchive {
			continue
		}
		if err := o.awaitPoint([]*machine{m}, func(s State) bool { return s.ArchiveWorks }); err != nil {
			return fmt.Errorf("the archive fails since the restart of %s: %w. Correct the settings, and repeat push and roll. "+
				"If you are moving the archive, just repeat roll", m.host, err)
		}
	}
	return nil
}

// announceRelease says what a restart changes, and asks no question, because a rollback must run unattended, too.
// Another release checks the settings again, since clients that it would refuse may have connected after the push.
func (o *Operator) announceRelease(m *machine) error {
	state, _ := o.ask([]*machine{m}, o.Cluster.ClientPorts)
	self, _ := state.member(func(n Member) bool { return n.Index == state.Self })
	if self.Release == m.release && m.release != "" {
		o.printf("%s: keeps the release %s", m.host, m.release)
		return nil
	}
	o.printf("%s: the release %s replaces %s", m.host, cmp.Or(m.release, "that is installed"),
		cmp.Or(self.Release, "the one that runs"))
	if err := o.do(m, "tool", "config", "--check"); err != nil {
		return fmt.Errorf("%w. No node has been restarted", err)
	}
	return nil
}

// checkRollable asks all nodes, since one may not yet have noticed that another is down. Of a node that can't be asked,
// it is enough that it runs, because the roll may be about to correct its address.
func (o *Operator) checkRollable() error {
	failures, err := o.askEach()
	if err != nil {
		return err
	}
	for i, err := range failures {
		if err == nil {
			continue
		}
		if errors.Is(err, errUnsettled) || errors.Is(err, client.ErrLoading) {
			return err
		}
		if now, lookErr := o.look(o.machines[i].host, "look"); lookErr != nil || !now.isRunning {
			return err
		}
	}
	if slices.Contains(failures, nil) {
		return nil
	}
	return failures[0]
}
