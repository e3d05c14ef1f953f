package cluster

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/internal/recovery/completeness"
)

// A Restore is what the command line says about one.
type Restore struct {
	Dir     string
	From    string   // one of several archives, or ""
	Flags   []string // of "sierradb restore", which has checked them
	Buckets int      // their value of bucket.count, or 0
	NoProof bool
}

// Restore stops the cluster, and starts it in a new directory with what the archive has. The old directories stay. If
// it fails before it has the new store, the old cluster goes on.
func (o *Operator) Restore(r Restore) error {
	if err := o.prepare(allHosts); err != nil {
		return err
	}
	isRepeat := r.Dir == o.plan.New && slices.Equal(r.Flags, o.plan.Flags) && (r.From == "" || r.From == o.plan.Source)
	switch {
	case isRepeat && o.plan.Stage == finished && r.Dir == o.dir():
		o.printf("the cluster has been restored to %s already: to restore it again, name a new directory", r.Dir)
		return o.finish()
	case isRepeat && o.plan.Stage == decided:
		return o.finish()
	case o.plan.Stage == decided || o.plan.Stage == begun && r.Dir != o.plan.New:
		return o.plan.unfinished()
	}
	p, err := o.planRestore(r)
	if err != nil {
		return err
	}
	o.plan = p
	if p, err = o.makeNewCluster(p); err != nil {
		o.printf("%v", err)
		if err := o.cancel(); err != nil {
			return fmt.Errorf("%w; %w", err, o.plan.unfinished())
		}
		if !p.WasRunning {
			return fmt.Errorf("the restore has failed, and all nodes are stopped: 'sierradb cluster start' would run them "+
				"in %s", p.Old)
		}
		return fmt.Errorf("the restore has failed, and the old cluster runs again in %s", p.Old)
	}
	o.plan = p
	o.plan.Stage = decided
	o.machines[0].stores = append(o.machines[0].stores, p.New)
	return o.finish()
}

// makeNewCluster is the outage. It locks the old nodes, makes the new cluster's first node, and completes the plan.
func (o *Operator) makeNewCluster(p plan) (plan, error) {
	if err := o.note(p, o.machines...); err != nil {
		return p, err
	}
	o.printf("stopping %s: if this command is interrupted, repeat it, or run 'sierradb cluster cancel'",
		hostsOf(o.machines))
	if err := o.doAll(o.machines, "lock", p.Old); err != nil {
		return p, err
	}
	if err := o.doAll(o.machines, "discard", p.New); err != nil {
		return p, err
	}
	var oldEnds []byte
	for _, m := range o.machinesWith((*machine).hasStore) {
		line, err := o.call(m, nil, "tool", "stats", "--ends", "--dir", p.Old)
		if err != nil && !p.NoProof {
			return p, err
		}
		oldEnds = append(oldEnds, line...)
	}
	oldFactor := 0
	if old, err := completeness.Parse(oldEnds); err == nil { // create-cluster reports the error if it matters
		oldFactor = completeness.Factor(old)
	}
	first := o.machines[0]
	p.First = first.host
	p.Factor = cmp.Or(oldFactor, o.factorOf(p))

	o.printf("%s: restoring %s", first.host, p.Source)
	report, err := o.call(first, nil, "tool", slices.Concat([]string{"restore"}, p.Flags, []string{p.Source, p.New})...)
	fmt.Fprint(o.Out, report)
	if err != nil {
		return p, err
	}
	line, err := o.call(first, nil, "tool", "stats", "--ends", "--dir", p.New)
	if err != nil {
		return p, err
	}
	restored, err := completeness.Parse([]byte(line))
	if err != nil {
		return p, fmt.Errorf("%s: the ends of %s: %w", first.host, p.New, err)
	}
	p.Buckets = restored[0].Buckets
	p.Partitions = restored[0].Partitions
	return p, o.createCluster(p, first, oldEnds)
}

// createCluster also proves that the new store has all events.
func (o *Operator) createCluster(p plan, first *machine, oldEnds []byte) error {
	args := []string{"create-cluster", "--ends=-"}
	if p.NoProof {
		args[1] = "--accept-loss"
	}
	for key, value := range p.settings() {
		args = append(args, "--set="+key+"="+value)
	}
	result, err := o.call(first, oldEnds, "tool", args...)
	switch {
	case errors.Is(err, errRefused) && !p.NoProof:
		return fmt.Errorf("%w. Where it offers --accept-loss, this command takes --no-proof", err)
	case err == nil && !strings.Contains(result, "is node 0 of a new cluster"):
		// The exit code is also 0 if systemd has stopped the tool, or if the store belongs to a cluster already.
		return fmt.Errorf("%s: create-cluster has made no cluster: %s", first.host, result)
	}
	return err
}

// finish installs the new directory on all nodes, starts them, and waits for them. It can be repeated at any time.
func (o *Operator) finish() error {
	p := o.plan
	if p.Stage == decided {
		if err := o.switchDirectory(p); err != nil {
			return fmt.Errorf("%w; %w", err, p.unfinished())
		}
	} else if err := o.checkMachines(); err != nil {
		return err
	}
	p.Stage = finished
	if err := o.note(p, o.machines...); err != nil {
		return fmt.Errorf("%w; repeat: %s", err, p.command())
	}
	if !slices.ContainsFunc(o.machines, (*machine).hasStore) {
		// The advice leaves out p.Source, because the cluster may have written a later archive since.
		return fmt.Errorf("the restored store is on %s, which is no longer among the machines or has lost its disk. If it "+
			"can't come back, keep it off. Then repeat the restore with another directory, and with --no-proof", p.First)
	}
	if err := o.awaitSettled(o.Cluster.ClientPorts, o.machines...); err != nil {
		return fmt.Errorf("the restore is finished, but the cluster is not healthy yet: %w", err)
	}
	o.printf("the cluster runs in %s with %d buckets: start the writers once 'sierradb cluster status' exits with 0",
		p.New, o.count("bucket.count"))
	if state, err := o.ask(o.machines, o.Cluster.ClientPorts); err == nil && state.Lacking > 0 {
		o.printf("warning: %d buckets lack replicas, so the loss of one machine may stop them (%s). To make room, enlarge "+
			"the disks, or check the restored events and run 'sierradb cluster clean %s'", state.Lacking,
			strings.Join(state.Blocked, "; "), p.Old)
	}
	o.printf("next, follow After any restore in docs/operating/backup-and-restore.md")
	return nil
}

func (o *Operator) switchDirectory(p plan) error {
	isFirst := func(m *machine) bool { return m.host == p.First }
	first := o.machinesWith(isFirst)
	others := o.machinesWith(func(m *machine) bool { return !isFirst(m) })
	for _, m := range o.machines {
		if m.plan.Run != p.Run && o.hasMissedRestore(m) {
			if err := o.leaveOldStore(m); err != nil {
				return err
			}
		}
	}
	// A machine that has never been installed has no place for the plan, and no old store either.
	if err := o.note(p, o.machinesWith(func(m *machine) bool { return m.dir != "" })...); err != nil {
		return err
	}
	if err := o.update(p.settings()); err != nil {
		return err
	}
	// After a reboot, the first node would serve alone if the others were still locked.
	if err := o.install(slices.Concat(others, first)); err != nil {
		return err
	}
	return o.start(slices.Concat(first, others))
}

// newRun returns the plan with which this run takes over. Its number follows the clock, so that it is also later than
// the plans of a lost site, whose machines this run can't see but may come back.
func (o *Operator) newRun(p plan) plan {
	p.Run = max(o.plan.Run+1, time.Now().Unix())
	p.ID = rand.Text()
	p.Stage = begun
	return p
}
