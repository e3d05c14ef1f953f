package cluster

import (
	"errors"
	"fmt"
	"slices"
)

// Cancel gives up an unfinished restore, and starts the old cluster if that ran before.
func (o *Operator) Cancel() error {
	if err := o.prepare(noHost); err != nil {
		return err
	}
	p := o.plan
	hasMissedCancel := func(m *machine) bool { return m.plan.isOpen() && m.dir == p.Old }
	switch {
	case p.Stage == decided:
		return p.unfinished()
	case p.Stage == begun || p.Stage == cancelled && slices.ContainsFunc(o.machines, hasMissedCancel):
	case len(o.silent) > 0:
		return errors.New("the machines that answer have no unfinished restore: repeat the command once all answer")
	default:
		o.printf("no restore is unfinished, and the directory of the cluster is %s", o.dir())
		return nil
	}
	effect := "The nodes are started"
	if !p.WasRunning {
		effect = "The nodes were stopped before it, and 'sierradb cluster start' runs them"
	}
	if err := o.confirm("The restore is given up, and %s is deleted. %s in %s.", p.New, effect, p.Old); err != nil {
		return err
	}
	if err := o.cancel(); err != nil {
		return fmt.Errorf("%w; repeat 'sierradb cluster cancel'", err)
	}
	o.printf("the restore is cancelled, and the directory of the cluster is %s", p.Old)
	return nil
}

// cancel passes over machines that don't answer, so that a dead one does not keep the cluster down. That is safe,
// because no node gets the new directory before all have the decided plan, which those that answer now refuse. Only
// machines that were left out of a later run could be wrong about that, hence the majority.
func (o *Operator) cancel() error {
	p := o.newRun(o.plan)
	var noted []*machine
	for _, m := range o.machines {
		if m.dir == p.New {
			return fmt.Errorf("%s may have served in %s, so there is no way back", m.host, p.New)
		}
		if m.dir != p.Old {
			continue
		}
		switch err := o.note(p, m); {
		case errors.Is(err, errRefused):
			return err
		case err != nil:
			o.printf("%v, so it is passed over: run 'sierradb cluster cancel' again when it is back", err)
		default:
			noted = append(noted, m)
		}
	}
	if 2*len(noted) <= len(o.Cluster.Nodes) {
		return errors.New("most machines don't answer: bring them back, or keep them off and take them out of cluster.join")
	}
	// A failure on one machine must not keep the others down. The plan then stays open, so that a repeat is accepted.
	var failures []error
	for _, m := range noted {
		failures = append(failures, o.do(m, "discard", p.New))
	}
	for _, m := range noted {
		err := o.do(m, "unlock", p.Old)
		if err == nil && p.WasRunning {
			err = o.start([]*machine{m})
		}
		failures = append(failures, err)
	}
	if err := errors.Join(failures...); err != nil {
		return err
	}
	p.Stage = cancelled
	return o.note(p, noted...)
}
