package cluster

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Retire moves the replicas off a node, and removes it from the cluster. The name is the index of a node, or a machine,
// which is then also stopped for good and taken out of cluster.join.
func (o *Operator) Retire(name string) error {
	index, err := strconv.Atoi(name)
	isIndex := err == nil
	if !isIndex && !slices.Contains(o.Cluster.Known, name) {
		return fmt.Errorf("%s is neither a machine of %s nor the index of a node, as 'sierradb cluster status' shows it",
			name, o.Dir)
	}
	if err := o.prepare(noHost); err != nil {
		return err
	}
	if o.plan.isOpen() {
		return o.plan.unfinished()
	}
	leaving := o.machinesWith(func(m *machine) bool { return m.host == name })
	staying := o.machinesWith(func(m *machine) bool { return m.host != name && m.dir == o.dir() })
	state, err := o.askRunning(staying)
	switch {
	case err != nil:
		return err
	case len(state.Members) == 0:
		return errors.New("no other node serves, so no replica can move: run 'sierradb cluster start'")
	case isIndex:
		return o.retireIndex(index, state, staying)
	}
	if err := o.retireMachine(name, leaving, state, staying); err != nil {
		return err
	}
	o.machines = staying
	return o.install(staying) // so that a copy which still has the machine is outdated
}

func (o *Operator) retireIndex(index int, state State, staying []*machine) error {
	n, isMember := state.member(func(n Member) bool { return n.Index == index })
	if isMember {
		condition := "is down"
		if n.IsUp {
			condition = "is up"
		}
		if n.Host != "" { // a node that has restarted since does not know it
			condition += ", and has the address " + n.Host
		}
		err := o.confirm("Node %d %s. Its replicas move to the other nodes, and it is removed for good.", index, condition)
		if err != nil {
			return err
		}
	}
	err := o.remove(index, state, staying)
	if err == nil && n.IsUp && slices.Contains(o.Cluster.Nodes, n.Host) {
		o.printf("%s is still in cluster.join, but its server can't start again: run 'sierradb cluster retire %[1]s'", n.Host)
	}
	return err
}

// retireMachine has no machine in leaving if that does not answer, or has left cluster.join.
func (o *Operator) retireMachine(host string, leaving []*machine, state State, staying []*machine) error {
	n, isMember, err := o.memberOn(host, leaving, state)
	if err != nil {
		return err
	}
	if !isMember && !slices.Contains(o.Cluster.Nodes, host) {
		return nil
	}
	effect := "is no member of the cluster."
	if isMember {
		effect = fmt.Sprintf("is node %d. Its replicas move to the other nodes, and the node is removed for good.", n.Index)
	}
	if len(leaving) > 0 {
		effect += " Its server is disabled."
	}
	err = o.confirm("%s %s The machine leaves cluster.join, and the others get the files of this directory.", host,
		effect)
	if err != nil {
		return err
	}
	if isMember {
		if err := o.remove(n.Index, state, staying); err != nil {
			return err
		}
	}
	if len(leaving) == 0 {
		o.printf("the server of %s is not disabled, so it would join again with an empty disk. If that machine still "+
			"exists, run 'sierradb cluster on %[1]s systemctl disable --now sierradb' before you empty its disk", host)
	} else if leaving[0].dir != "" {
		if err := o.do(leaving[0], "service", "disable", "--quiet", "--now"); err != nil {
			return err
		}
	}
	join := slices.DeleteFunc(strings.Split(o.Cluster.Settings["cluster.join"], ","), func(address string) bool {
		address = strings.ToLower(strings.TrimSpace(address))
		listed, _, _ := net.SplitHostPort(address)
		return listed == host || strings.Trim(address, "[]") == host
	})
	return o.update(map[string]string{"cluster.join": strings.Join(join, ",")})
}

// memberOn finds the node that runs on a machine. It asks the machine, because the node of a dead disk has the same
// host as its successor.
func (o *Operator) memberOn(host string, leaving []*machine, state State) (_ Member, isMember bool, _ error) {
	if own, err := o.ask(leaving, o.Cluster.ClientPorts); err == nil {
		self, _ := own.member(func(n Member) bool { return n.Index == own.Self })
		n, isMember := state.member(func(n Member) bool { return n.ID == self.ID })
		return n, isMember, nil
	}
	var here, unknown []Member
	for _, n := range state.Members {
		if n.Host == host {
			here = append(here, n)
		} else if !slices.Contains(o.Cluster.Nodes, n.Host) {
			unknown = append(unknown, n)
		}
	}
	if len(here) == 1 {
		return here[0], true, nil
	}
	isAnswering := func(m *machine) bool { return m.isRunning && m.host != host }
	isAccountedFor := len(state.Members) == state.upCount() && state.upCount() <= len(o.machinesWith(isAnswering))
	if len(here) > 1 || len(unknown) > 0 && !isAccountedFor {
		return Member{}, false, fmt.Errorf("%s can't be asked which node it is: retire its index, as 'sierradb cluster "+
			"status' shows it, and then repeat this command", host)
	}
	return Member{}, false, nil
}

func (o *Operator) remove(index int, state State, staying []*machine) error {
	isIt := func(n Member) bool { return n.Index == index }
	if _, isMember := state.member(isIt); isMember {
		if err := o.Change(state.Address, "DRAIN", index); err != nil {
			return err
		}
		o.printf("node %d: moving its replicas", index)
		err := o.await(o.Patience, func() (err error) {
			state, err = o.ask(staying, o.Cluster.ClientPorts)
			if n, _ := state.member(isIt); err == nil && (n.IsActive || !state.IsSettled) {
				return fmt.Errorf("the moves are not finished: %s", state.explain())
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := o.Change(state.Address, "REMOVE", index); err != nil {
		return err
	}
	o.printf("the cluster has no node %d now", index)
	return nil
}
