// Package cluster has the procedures of "sierradb cluster", which install, start, upgrade and restore the machines of a
// directory that "sierradb setup" has made.
//
// Each procedure first looks at the machines, and checks all that it can before it changes one. It may be interrupted
// anywhere, and is then repeated from any current copy of the directory, because all its state is on the machines: see
// [plan]. The procedures touch the world only through [World], so the tests enumerate their faults on fake machines.
//
// The server itself never logs in to another machine. The procedures call the system's ssh, so that keys, users and
// jump hosts work as they do for the operator. Each call sends the script that is to run, since the machine may have
// another release of sierradb, or none.
package cluster

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/cmd/sierradb/internal/setup"
)

// A World is all that the procedures touch.
type World interface {
	// Run runs an operation of operations.sh on a machine, and returns its output. After an error other than errRefused,
	// the operation may have happened, or may still happen. Calls of the operation peek run concurrently.
	Run(host, operation, token string, args []string, input []byte) (string, error)

	// These methods send commands to the client port of a node. Events counts the events of the store. Lacks reports
	// whether the node answers that no event has an id.
	State(address string) (State, error)
	Events(address string, partitions int) (int64, error)
	Lacks(address, id string) bool
	Change(address, subcommand string, index int) error

	// Setup runs "sierradb setup" on the directory. ReadCopy and ReadFile read there, and OwnProgram reads this program.
	Setup(setup.Request) (setup.Report, error)
	ReadCopy() (setup.Copy, error)
	ReadFile(name string) ([]byte, error)
	OwnProgram() ([]byte, error)

	// Confirm returns nil if the operator agrees to what was printed.
	Confirm() error
}

// errRefused is returned when an operation has ended with a failure, which it has printed.
var errRefused = errors.New("has failed")

// An Operator runs one procedure.
type Operator struct {
	World
	Dir      string // for messages
	Cluster  setup.Cluster
	Patience time.Duration // limits each wait for the cluster
	Force    bool          // accepts an outdated copy of the directory
	Out      io.Writer

	// ReadSettings is that of [setup.Request].
	ReadSettings func(name string, text []byte) (map[string]string, error)

	machines []*machine       // those of the cluster that have answered
	silent   map[string]error // the others, by host
	plan     plan             // the latest one on the machines
	program  []byte           // for the next run of setup
	files    setup.Checksums  // of what the nodes get
}

func (o *Operator) printf(format string, args ...any) { fmt.Fprintf(o.Out, format+"\n", args...) }

// confirm names the cluster and its machines, says what will happen, and asks.
func (o *Operator) confirm(format string, args ...any) error {
	o.printf("This concerns the cluster of %s, on %s.", o.Dir, strings.Join(o.Cluster.Nodes, ", "))
	o.printf(format, args...)
	return o.Confirm()
}

// dir returns the directory in which the nodes run, once prepare has returned.
func (o *Operator) dir() string { return o.Cluster.Settings["dir"] }

func (o *Operator) count(key string) int {
	n, _ := strconv.Atoi(o.Cluster.Settings[key]) // the reader of the settings has checked it
	return n
}

// prepare looks at all machines, and brings the directory up to date. It changes no machine. It refuses if a machine
// for which isNeeded holds does not answer.
func (o *Operator) prepare(isNeeded func(host string) bool, paths ...string) error {
	o.printf("cluster %s: %s", o.Dir, strings.Join(o.Cluster.Nodes, " "))
	o.silent = make(map[string]error)
	for _, host := range o.Cluster.Nodes {
		m, err := o.look(host, "look", paths...)
		switch {
		case err == nil:
			o.machines = append(o.machines, m)
		case isNeeded(host):
			return fmt.Errorf("%w. Nothing has been changed. Repeat the command once that machine works. If it is lost, keep "+
				"it off, and take it out of cluster.join in node.toml. Unless you are restoring the cluster, then add another "+
				"machine, interrupt 'start' when it waits for the lost node, and run 'sierradb cluster retire %s'. A push can "+
				"leave that machine out, if you name the others", err, host)
		default:
			o.silent[host] = err
			o.printf("%v, so it is passed over", err)
		}
	}
	for _, m := range o.machines {
		if m.plan.isAfter(o.plan) {
			o.plan = m.plan
		}
	}
	restored, err := o.restoredSettings()
	if err != nil {
		return err
	}
	if err := o.update(restored); err != nil {
		return err
	}
	for _, m := range o.machines {
		// After a lost site, the new directory may have got a name that the old machines have used too.
		if isNeeded(m.host) && m.plan.Run < o.plan.Run && m.plan.dir() == o.dir() && o.plan.New == o.dir() {
			return fmt.Errorf("%s has used %s for an earlier cluster. To let it join this one, stop its server, empty its "+
				"disk, delete its /etc/sierradb, and push", m.host, o.dir())
		}
	}
	return nil
}

// prepareAll is prepare for the procedures that need all machines, each ready to run in the cluster's directory.
func (o *Operator) prepareAll(paths ...string) error {
	if err := o.prepare(allHosts, paths...); err != nil {
		return err
	}
	return o.checkMachines()
}

func allHosts(string) bool { return true }
func noHost(string) bool   { return false }

// restoredSettings returns the settings that only a restore changes, as the nodes have them.
func (o *Operator) restoredSettings() (map[string]string, error) {
	if o.plan.Stage == decided {
		return o.plan.settings(), nil
	}
	dir := o.findDir()
	if dir == "" {
		return nil, nil
	}
	for _, m := range o.machinesWith(func(m *machine) bool { return m.dir == dir && m.hasStore() && m.settings != "" }) {
		has, err := o.ReadSettings("the settings of "+m.host, []byte(m.settings))
		if err == nil && has["dir"] != dir { // an installation was cut short before it recorded the new settings
			continue
		}
		maps.DeleteFunc(has, func(key, _ string) bool {
			// A copy that knows of the last restore may have its own factor, as after ECLUSTER FACTOR.
			isFactor := key == "replication.factor" && dir != o.dir()
			return key != "dir" && key != "bucket.count" && key != "partition.count" && !isFactor
		})
		return has, err
	}
	return map[string]string{"dir": dir}, nil
}

// findDir returns the directory in which the cluster runs, or "" if it has never run. A machine that has missed a
// restore has another one.
func (o *Operator) findDir() string {
	if slices.ContainsFunc(o.machines, func(m *machine) bool { return m.dir == o.plan.dir() }) {
		return o.plan.dir()
	}
	// Only the machines that were there at a restore have its plan. Without one, this takes the directory of most
	// machines, unless it has been replaced.
	votes := make(map[string]int)
	stores := o.machinesWith(func(m *machine) bool { return m.hasStore() && m.settings != "" })
	for _, m := range stores {
		votes[m.dir]++
		for _, replaced := range m.locked {
			votes[replaced] -= len(o.machines)
		}
	}
	best := ""
	for _, m := range stores {
		if best == "" || votes[m.dir] > votes[best] || votes[m.dir] == votes[best] && m.dir == o.dir() {
			best = m.dir
		}
	}
	return best
}

// update runs setup with some settings, and refuses an outdated copy of the directory.
func (o *Operator) update(settings map[string]string) error {
	request := setup.Request{Program: o.program, Installed: o.installedRevisions()}
	var notes []string
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		literal := settings[key]
		if literal == o.Cluster.Settings[key] {
			continue
		}
		if _, err := strconv.Atoi(literal); err != nil {
			literal = strconv.Quote(literal)
		}
		request.Settings = append(request.Settings, setup.Setting{Key: key, Literal: literal})
		notes = append(notes, key+" = "+literal)
	}
	report, err := o.Setup(request)
	if outdated, ok := errors.AsType[*setup.OutdatedError](err); ok {
		if !o.Force {
			return fmt.Errorf("%w. %s", err, outdatedAdvice)
		}
		if err := o.confirm("%v. --force makes this copy the current one.%s", outdated, o.describeUsers()); err != nil {
			return err
		}
		request.Force = true
		report, err = o.Setup(request)
	}
	if err != nil {
		return err
	}
	if len(notes) > 0 {
		o.printf("node.toml now follows the cluster: %s", strings.Join(notes, ", "))
	}
	o.Cluster = report.Cluster
	o.files = report.Files
	return nil
}

const outdatedAdvice = "Replace this copy with the current one. If that is lost, 'sierradb cluster push --force' " +
	"installs this one"

func (o *Operator) installedRevisions() map[string]setup.Revisions {
	revisions := make(map[string]setup.Revisions)
	for _, m := range o.machines {
		revisions[m.host] = m.revisions
	}
	return revisions
}

// describeUsers returns a sentence about the users whose line some node lacks, or "".
func (o *Operator) describeUsers() string {
	var names []string
	for line := range strings.Lines(o.Cluster.Users) {
		words := strings.Fields(line)
		isLacking := func(m *machine) bool {
			isSame := func(other string) bool { return slices.Equal(strings.Fields(other), words) }
			return m.users != "" && !slices.ContainsFunc(strings.Split(m.users, "\n"), isSame)
		}
		if len(words) > 0 && words[0][0] != '#' && slices.ContainsFunc(o.machines, isLacking) {
			names = append(names, words[0])
		}
	}
	if len(names) == 0 {
		return ""
	}
	return " These users are added or brought back, or get other passwords or rights: " + strings.Join(names, ", ") + "."
}

// checkMachines refuses an unfinished restore, and a machine that can't run in the cluster's directory.
func (o *Operator) checkMachines() error {
	if o.plan.isOpen() {
		return o.plan.unfinished()
	}
	for _, m := range o.machines {
		switch {
		case m.dir == "":
			return fmt.Errorf("%s has no server yet: run 'sierradb cluster push'", m.host)
		case m.dir != o.dir():
			return o.otherDir(m)
		case m.isLocked():
			return fmt.Errorf("%s is still locked by a restore that was cancelled: run 'sierradb cluster cancel'", m.host)
		}
	}
	return nil
}

func (o *Operator) otherDir(m *machine) error {
	return fmt.Errorf("%s has the directory %s, but the cluster has %s, so it has probably missed a restore: run "+
		"'sierradb cluster push %[1]s'", m.host, m.dir, o.dir())
}
