package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"sierradb/cmd/sierradb/internal/setup"
)

// Push installs the files and the program on some nodes, or on all. A program that is not nil replaces that of the
// directory. Push restarts no node, but it stops a named machine that has missed a restore.
func (o *Operator) Push(hosts []string, program []byte) error {
	for _, host := range hosts {
		if !slices.Contains(o.Cluster.Nodes, host) {
			return fmt.Errorf("%s is not in cluster.join: add it with 'sierradb setup %s %[1]s'", host, o.Dir)
		}
	}
	isChosen := func(host string) bool { return len(hosts) == 0 || slices.Contains(hosts, host) }
	o.program = program
	if err := o.prepare(isChosen); err != nil {
		return err
	}
	if o.plan.Stage == decided {
		return o.plan.unfinished()
	}
	chosen := o.machinesWith(func(m *machine) bool { return isChosen(m.host) })
	for _, m := range chosen {
		if !o.hasMissedRestore(m) {
			continue
		}
		if len(hosts) == 0 {
			return o.otherDir(m)
		}
		if err := o.leaveOldStore(m); err != nil {
			return err
		}
	}
	return o.install(chosen)
}

// hasMissedRestore reports whether the cluster has gone on in another directory than the machine, and the machine still
// has a server or files that are in the way. Before the first start, the operator may still choose another directory.
func (o *Operator) hasMissedRestore(m *machine) bool {
	isInCluster := func(other *machine) bool { return other.dir == o.dir() && other.hasStore() }
	hasMoved := o.plan.dir() == o.dir() || slices.ContainsFunc(o.machines, isInCluster)
	isInTheWay := m.isRunning || m.hasStore() && !m.isLocked() || m.plan.isOpen() || slices.Contains(m.used, o.dir())
	return m.dir != "" && m.dir != o.dir() && hasMoved && isInTheWay
}

// leaveOldStore does to a machine what a restore would have done if the machine had been there.
func (o *Operator) leaveOldStore(m *machine) error {
	isLeftover := m.plan.mayDiscard(o.dir()) && m.plan.Run < o.plan.Run
	if slices.Contains(m.used, o.dir()) && !isLeftover {
		return fmt.Errorf("%s runs in %s, and also has files in %s: move those away", m.host, m.dir, o.dir())
	}
	err := o.confirm("%s has missed the restore to %s. It is stopped, and joins as a new node at its next start. Its old "+
		"directory %s stays until you clean it.", m.host, o.dir(), m.dir)
	if err == nil && isLeftover {
		err = o.do(m, "discard", o.dir())
	}
	if err == nil {
		err = o.note(o.plan, m)
	}
	if err != nil {
		return err
	}
	return o.do(m, "lock", m.dir)
}

// install runs the script install on machines.
func (o *Operator) install(machines []*machine) error {
	program, err := o.chooseProgram()
	if err != nil {
		return err
	}
	var changed []string
	for _, m := range machines {
		if len(m.revisions.IDs) > 0 {
			changed = append(changed, o.files.Differences(m.revisions.Files)...)
		}
	}
	slices.Sort(changed)
	if users := o.describeUsers(); len(changed) > 0 {
		o.printf("These files change: %s.%s", strings.Join(slices.Compact(changed), ", "), users)
	} else if users != "" {
		o.printf("%s", strings.TrimSpace(users))
	}
	for _, m := range machines {
		if err := o.installOn(m, program); err != nil {
			return err
		}
		m.dir = o.dir()
		m.users = o.Cluster.Users
		m.revisions = setup.Revisions{}
	}
	return nil
}

func (o *Operator) installOn(m *machine, program []byte) error {
	script, err := o.ReadFile(path.Join(m.host, "install"))
	if err != nil {
		return err
	}
	const needsProgram = "needs the program\n"
	checksum := o.files[setup.ProgramFile]
	output, err := o.call(m, script, "install", checksum)
	if err == nil && output == needsProgram {
		if _, err = o.call(m, program, "upload", checksum); err == nil {
			output, err = o.call(m, script, "install", checksum)
		}
	}
	if err == nil && !strings.HasSuffix(output, "changed\n") {
		err = fmt.Errorf("%s: nothing has been installed, because another push has come between", m.host)
	}
	if err == nil {
		fmt.Fprint(o.Out, output)
	}
	return err
}

// chooseProgram returns the program of the directory. A directory that has none gets that of the nodes, so that a
// rollback is not undone, and before the first push this one.
func (o *Operator) chooseProgram() ([]byte, error) {
	program, err := o.ReadFile(setup.ProgramFile)
	if !errors.Is(err, fs.ErrNotExist) {
		return program, err
	}
	if pushed := o.machinesWith(func(m *machine) bool { return m.settings != "" }); len(pushed) > 0 {
		newest := slices.MaxFunc(pushed, func(a, b *machine) int { return len(a.revisions.IDs) - len(b.revisions.IDs) })
		output, err := o.call(newest, nil, "download")
		if err != nil {
			return nil, err
		}
		o.program = []byte(output)
	} else if o.program, err = o.OwnProgram(); err != nil {
		return nil, err
	}
	return o.program, o.update(nil)
}
