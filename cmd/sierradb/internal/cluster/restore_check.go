package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// planRestore checks all that can be checked before the outage, asks, and pushes. It stops no node.
func (o *Operator) planRestore(r Restore) (plan, error) {
	var earlier plan // that of an interrupted run
	if o.plan.Stage == begun {
		earlier = o.plan
	}
	if err := o.checkDirectories(r, earlier); err != nil {
		return plan{}, err
	}
	state, err := o.askRunning(o.machines)
	if err != nil {
		return plan{}, err
	}
	running := o.machinesWith(func(m *machine) bool { return m.isRunning })
	p := o.newRun(plan{
		Old: o.dir(), New: r.Dir, Flags: r.Flags, NoProof: r.NoProof,
		Source:     cmp.Or(r.From, earlier.Source, state.Archive, o.Cluster.Settings["backup.to"]),
		Factor:     cmp.Or(state.Factor, earlier.Factor),
		WasRunning: earlier.WasRunning || len(running) > 0,
	})
	switch {
	case p.Source == "":
		return p, errors.New("node.toml names no archive in backup.to: name one with --from")
	case state.upCount() > len(running) && earlier.Stage == none:
		return p, fmt.Errorf("%d nodes are up, but only %d of the machines in cluster.join run one, so the old cluster "+
			"could go on: add the others to cluster.join, or retire them", state.upCount(), len(running))
	}
	disks, oldSize, err := o.measureDisks(p)
	if err != nil {
		return p, err
	}
	knownLack := o.describeRoom(p, disks, oldSize, 0)
	if err := o.confirmRestore(p, earlier, knownLack); err != nil {
		return p, err
	}
	if err := o.install(o.machines); err != nil {
		return p, err
	}
	isUndo := func(flag string) bool { return strings.HasPrefix(flag, "--undo-since=") }
	if state.ArchiveWorks && slices.ContainsFunc(p.Flags, isUndo) {
		// The check refuses an undo whose deletion the archive lacks. If no point comes, the checks below say why.
		_ = o.awaitPoint(running, func(State) bool { return true })
	}
	size, err := o.checkSource(p, r, state)
	if oldSize > 0 && (r.Buckets > 0 || slices.Contains(p.Flags, "--compact=true")) { // these leave trimmed events out
		size = oldSize
	}
	// Only a machine that has been installed can read the archive, so its size may need a second question.
	if lack := o.describeRoom(p, disks, cmp.Or(oldSize, size), size); err == nil && lack != knownLack {
		err = o.confirm("%s", strings.TrimSpace(lack))
	}
	if err != nil {
		return p, fmt.Errorf("%w. This run has stopped no node", err)
	}
	// After an interruption, the nodes that run may have no quorum. The proof does not depend on this check.
	if len(state.Members) > 0 && !r.NoProof && earlier.Stage == none {
		if err := o.checkWriters(running, state); err != nil {
			return p, fmt.Errorf("%w. This run has stopped no node. --no-proof goes on without the last events", err)
		}
	}
	return p, nil
}

func (o *Operator) checkDirectories(r Restore, earlier plan) error {
	if r.Dir == o.dir() {
		return fmt.Errorf("%s is the directory of the cluster: name a new one", r.Dir)
	}
	for _, m := range o.machines {
		switch {
		case m.dir != "" && m.dir != o.dir():
			return o.otherDir(m)
		case m.lacksDisk: // the restore would write below the mount point, and the node would not start
			return fmt.Errorf("%s has no disk mounted at /var/lib/sierradb: mount its disk or an empty one, or turn the "+
				"machine off and take it out of cluster.join", m.host)
		case m.isLocked() && earlier.Stage == none:
			return o.checkMachines()
		case slices.Contains(m.used, r.Dir) && !m.plan.mayDiscard(r.Dir), slices.Contains(m.locked, r.Dir):
			return fmt.Errorf("%s has files in %s: name another directory", m.host, r.Dir)
		}
	}
	if isInside(o.Cluster.Settings["backup.to"], r.Dir) || isInside(r.From, r.Dir) {
		return fmt.Errorf("the archive is in %s: name another directory", r.Dir)
	}
	if !r.NoProof && !slices.ContainsFunc(o.machines, (*machine).hasStore) {
		return fmt.Errorf("no machine has a database in %s, so nothing can prove that the archive has all events: after a "+
			"lost site, add --no-proof", o.dir())
	}
	return nil
}

// flagsToCheck leaves out --before unless the running cluster lacks that event, because a search of the archive takes
// about as long as the restore. The archive may still have an event that the cluster has deleted.
func (o *Operator) flagsToCheck(p plan, state State) []string {
	isBefore := func(flag string) bool { return strings.HasPrefix(flag, "--before=") }
	i := slices.IndexFunc(p.Flags, isBefore)
	if i < 0 || slices.ContainsFunc(p.Flags, isSet) { // the two together need --accept-loss
		return p.Flags
	}
	id := strings.TrimSpace(strings.TrimPrefix(p.Flags[i], "--before="))
	if len(state.Members) > 0 && o.Lacks(state.Address, id) {
		o.printf("the cluster has no event with the id %s, so the archive is searched for it", id)
		return p.Flags
	}
	isOfMoment := func(flag string) bool { return isBefore(flag) || strings.HasPrefix(flag, "--undo-from=") }
	return slices.DeleteFunc(slices.Clone(p.Flags), isOfMoment)
}

func isSet(flag string) bool { return strings.HasPrefix(flag, "--set=") }

// isInside reports whether a path is a directory, or lies in it.
func isInside(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }

// factorOf returns the replication factor of the running cluster, or else that of node.toml.
func (o *Operator) factorOf(p plan) int { return cmp.Or(p.Factor, o.count("replication.factor")) }

func (o *Operator) confirmRestore(p, earlier plan, lackOfRoom string) error {
	text := "If the result lacks an event or a deletion, the old cluster goes on."
	if p.NoProof {
		text = "With --no-proof, all that the result lacks is LOST."
	}
	if factor := o.factorOf(p); len(o.machines) < factor {
		text += fmt.Sprintf(" The replication factor %d needs more machines than %d: until you add them, events have fewer "+
			"copies, and a new one may be on one disk only.", factor, len(o.machines))
	}
	if earlier.Stage == begun {
		text += " This starts the unfinished restore again, and ends any run that still works on it."
	}
	if !slices.ContainsFunc(o.machines, (*machine).hasStore) {
		text += " The nodes get the users and settings of this copy of the directory, so see that it is current."
	}
	return o.confirm("All nodes are stopped in %s, and start in %s with what %s has. %s", p.Old, p.New,
		strings.Join(append([]string{p.Source}, p.Flags...), " "), text+lackOfRoom)
}

// checkSource checks the archive and the flags of the restore. It returns the size of the logs in the archive.
func (o *Operator) checkSource(p plan, r Restore, state State) (size int64, _ error) {
	// The first check is without bucket.count, because the tool offers --accept-loss for counts that are refused here.
	unsplit := p
	unsplit.Flags = slices.DeleteFunc(slices.Clone(p.Flags), isSet)
	counts, err := o.readSource(unsplit, state)
	if err != nil {
		return 0, err
	}
	if r.Buckets%max(counts.Buckets, 1) != 0 || r.Buckets > counts.Partitions {
		return 0, fmt.Errorf("bucket.count must be a multiple of %d, up to partition.count, which is %d", counts.Buckets,
			counts.Partitions)
	}
	if slices.ContainsFunc(p.Flags, isSet) {
		counts, err = o.readSource(p, state)
	}
	return counts.Bytes, err
}

// sourceCounts is what restore --check prints.
type sourceCounts struct {
	Buckets, Partitions int
	Bytes               int64
}

// readSource lets the first node read the archive with the keys of the service.
func (o *Operator) readSource(p plan, state State) (counts sourceCounts, _ error) {
	// The new directory itself may have what an interrupted run has left.
	paths := []string{p.Source, p.New + ".check"}
	args := slices.Concat([]string{"restore", "--check", "--json"}, o.flagsToCheck(p, state), paths)
	output, err := o.call(o.machines[0], nil, "tool", args...)
	if errors.Is(err, errRefused) && p.Source == o.Cluster.Settings["backup.to"] {
		return counts, fmt.Errorf("%w. To name one of several archives, add --from URL", err)
	}
	if err == nil {
		err = json.Unmarshal([]byte(output), &counts)
	}
	return counts, err
}

// checkWriters sees that nobody appends while the archive gets a new point, since the proof would fail otherwise.
func (o *Operator) checkWriters(running []*machine, state State) error {
	before, err := o.Events(state.Address, o.count("partition.count"))
	if err == nil {
		err = o.awaitPoint(running, func(State) bool { return true })
	}
	if err != nil {
		return err
	}
	after, err := o.Events(state.Address, o.count("partition.count"))
	if err == nil && after != before {
		return errors.New("events are still being appended: stop the writers")
	}
	return err
}
