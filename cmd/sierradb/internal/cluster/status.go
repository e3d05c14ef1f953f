package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"sierradb/cmd/sierradb/internal/setup"
	"sierradb/internal/health"
)

// Status returns what "sierradb status" can't know of a cluster with so many nodes and such a replication factor,
// because it sees neither the machines nor the directory. A fault makes it unsafe to go on, and a note does not. Status
// changes nothing, not even the directory.
//
// A machine that does not answer gets only a note, because the status must work in an incident and without ssh. So
// success says nothing about the files of such a machine.
func (o *Operator) Status(nodes, factor int) (faults, notes []string) {
	notef := func(format string, args ...any) { notes = append(notes, "note: "+fmt.Sprintf(format, args...)) }
	found := make([]*machine, len(o.Cluster.Nodes))
	failures := make([]error, len(o.Cluster.Nodes))
	var looking sync.WaitGroup
	for i, host := range o.Cluster.Nodes {
		looking.Go(func() { found[i], failures[i] = o.look(host, "peek") })
	}
	looking.Wait()
	for i, host := range o.Cluster.Nodes {
		if found[i] == nil {
			notef("the files of %s are not compared with this directory: %v", host, failures[i])
		} else {
			o.machines = append(o.machines, found[i])
		}
	}
	own, err := o.ReadCopy()
	if err != nil {
		notef("the files of the nodes are not compared with this directory: %v", err)
	} else if unpushed, err := o.compareFiles(own); err != nil {
		faults = append(faults, err.Error())
	} else if len(unpushed) > 0 {
		notef("these files are not pushed to all nodes yet: %s", strings.Join(unpushed, ", "))
	}
	if machines := o.countPushedMachines(); nodes < health.ReplicasFor(factor, machines) {
		faults = append(faults, fmt.Sprintf("buckets lack replicas, because only %d of the %d machines in cluster.join "+
			"have joined: run 'sierradb cluster start'", nodes, machines))
	}
	if factor != o.count("replication.factor") {
		notef("the replication factor is %d: write replication.factor = %[1]d into node.toml, because a restore takes it "+
			"from there if all nodes are lost", factor)
	}
	return faults, notes
}

// countPushedMachines returns the length of cluster.join as the nodes have it, so that a mere edit causes no fault.
func (o *Operator) countPushedMachines() (count int) {
	for _, m := range o.machines {
		if has, err := o.ReadSettings(m.host, []byte(m.settings)); err == nil && m.settings != "" {
			count = max(count, strings.Count(has["cluster.join"], ",")+1)
		}
	}
	if count == 0 {
		return len(o.Cluster.Nodes)
	}
	return min(count, len(o.Cluster.Nodes))
}

// compareFiles returns the files that a push would change. It fails if a machine has a revision from another copy. A
// file that was edited on the machine is the operator's business, and only counts as not pushed.
func (o *Operator) compareFiles(own setup.Copy) (unpushed []string, _ error) {
	_, err := own.Revisions.Next(own.Files, own.Files, o.installedRevisions(), false)
	if _, isOutdated := errors.AsType[*setup.OutdatedError](err); isOutdated {
		return nil, fmt.Errorf("%w. %s", err, outdatedAdvice)
	} else if err != nil {
		return nil, err
	}
	for _, m := range o.machines {
		if settings, err := o.ReadSettings(m.host, []byte(m.settings)); err == nil {
			maps.Copy(m.files, setup.SettingsChecksums(settings))
		}
		unpushed = append(unpushed, own.Differences(m.host, m.files)...)
	}
	return slices.Compact(slices.Sorted(slices.Values(unpushed))), nil
}
