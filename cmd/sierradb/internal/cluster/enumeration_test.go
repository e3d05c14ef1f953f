package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"sierradb/internal/testkit/slowtest"
)

// The enumeration runs each verb once for each of its calls and each fault at that call. Then machines reboot, clients
// append, and the operator repeats the command or cancels it, with the same copy of the directory or another one. The
// site checks its invariants after each operation, and following the printed advice must end in one healthy cluster.
// Between these steps, the operator asks for the status, whose exit code 0 must mean that any one machine may fail.

// A scenario is a command, the cluster that it meets, and what it must achieve.
type scenario struct {
	name    string
	prepare func() (*fakeCopy, verb)
	isDone  func(*fakeCopy) bool
	cancels bool // the operator may cancel in place of a repeat
}

func threeNodes() *fakeCopy { return newFakeCluster("db1", "db2", "db3") }

// interruptAt kills a command before its first call that begins with some words.
func (d *fakeCopy) interruptAt(words string, v verb) {
	d.intercept = func(c call, do func(bool) error) error {
		if strings.HasPrefix(c.String(), words) {
			panic(errKilled)
		}
		return do(false)
	}
	d.check(d.run(v) == errKilled, "the command has no call %q", words)
	d.intercept = nil
}

func isSplit(d *fakeCopy) bool {
	return d.current.buckets == 8 && d.Settings["dir"] == dir2 && d.Settings["bucket.count"] == "8" &&
		d.Settings["replication.factor"] == "3"
}

var scenarios = []scenario{
	{name: "split", cancels: true, isDone: isSplit, prepare: func() (*fakeCopy, verb) { return threeNodes(), split }},
	{name: "repeated split", cancels: true, isDone: isSplit, prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		d.interruptAt("db1 tool create-cluster", split)
		return d, split
	}},
	{name: "cancel", prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		d.interruptAt("db1 tool create-cluster", split)
		return d, cancel
	}, isDone: func(d *fakeCopy) bool { return d.current.buckets == 4 && *d.machine("db1").at(dir2) == fakeDir{} }},
	{name: "lost site with a copy from before a split", prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		old := d.clone()
		d.must(split)
		for _, m := range d.machines {
			*m = fakeMachine{host: m.host, dirs: make(map[string]*fakeDir)}
		}
		d.mayLose = true
		return old, restore(Restore{Dir: dir3, From: d.archiveOf(d.current), NoProof: true})
	}, isDone: func(d *fakeCopy) bool { return d.Settings["dir"] == dir3 && d.Settings["bucket.count"] == "8" }},
	{name: "clean", prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		d.must(split)
		return d, clean(dir1)
	}, isDone: func(d *fakeCopy) bool {
		return !slices.ContainsFunc(d.machines, func(m *fakeMachine) bool { return *m.at(dir1) != fakeDir{} })
	}},
	{name: "push", prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		d.Users += "billing b\n"
		return d, func(o *Operator) error { return o.Push(nil, []byte("old")) }
	}, isDone: func(d *fakeCopy) bool {
		isOld := func(m *fakeMachine) bool { return m.files.Users != d.Users || m.program != "old" }
		return !slices.ContainsFunc(d.machines, isOld)
	}},
	{name: "push to a machine that has missed a restore", prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		d.interruptAt("db1 tool create-cluster", split)
		d.machine("db1").isDead = true
		d.leaveOut("db1")
		d.must(split)
		d.machine("db1").isDead = false
		d.Settings["cluster.join"] += ",db1"
		return d, push("db1")
	}, isDone: func(d *fakeCopy) bool { return d.machine("db1").own().index == 2 }},
	{name: "push to a running machine that has missed a restore", prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		d.machine("db1").isDead = true
		d.leaveOut("db1")
		d.must(split)
		d.machine("db1").isDead = false
		d.Settings["cluster.join"] = "db1,db2,db3"
		return d, push("db1")
	}, isDone: isSplit},
	{name: "start", prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		for _, m := range d.machines {
			d.service(m, "disable")
		}
		return d, start
	}},
	{name: "roll", prepare: func() (*fakeCopy, verb) { return threeNodes(), roll }},
	{name: "retire a machine", prepare: func() (*fakeCopy, verb) {
		return newFakeCluster("db1", "db2", "db3", "db4"), retire("db2")
	}, isDone: func(d *fakeCopy) bool {
		all, _ := d.count(d.current)
		return all == 3 && d.current.members[1].isRemoved && d.Settings["cluster.join"] == "db1,db3,db4"
	}},
	{name: "retire a dead disk", prepare: func() (*fakeCopy, verb) {
		d := threeNodes()
		clear(d.machine("db1").dirs)
		d.reboot()
		return d, retire("0")
	}, isDone: func(d *fakeCopy) bool { return d.current.members[0].isRemoved }},
}

// A fault replaces one call.
type fault struct {
	name   string
	inject func(t *trial, c call, do func(isHalf bool) error) error
}

func killAfter(do func(bool) error, isHalf bool) error {
	do(isHalf)
	panic(errKilled)
}

var faults = slices.Concat(faultsOfCalls, faultsOfMachines)

var faultsOfCalls = []fault{
	{"killed before it", func(*trial, call, func(bool) error) error { panic(errKilled) }},
	{"killed in it", func(_ *trial, _ call, do func(bool) error) error { return killAfter(do, true) }},
	{"killed after it", func(_ *trial, _ call, do func(bool) error) error { return killAfter(do, false) }},
	{"it fails", func(*trial, call, func(bool) error) error { return errRefused }},
	{"it does not arrive", func(*trial, call, func(bool) error) error { return errSilent }},
	{"its reply is lost", func(_ *trial, _ call, do func(bool) error) error {
		do(false)
		return errSilent
	}},
	{"it arrives late", func(t *trial, c call, do func(bool) error) error {
		// Only a plan stops a late call. A late restart is like a reboot, which roll can't foresee either.
		if c.host != "" && !slices.Contains(c.args, "restart") {
			t.late = func() { do(false) }
		}
		panic(errKilled)
	}},
	{"its machine dies", func(t *trial, c call, do func(bool) error) error {
		if c.host != "" {
			t.dead = t.machine(c.host)
			t.dead.isDead = true
		}
		return do(false)
	}},
	{"clients append before it", func(t *trial, _ call, do func(bool) error) error {
		t.reboot()
		t.appendEvents()
		return do(false)
	}},
	{"a colleague runs the same command", func(t *trial, _ call, do func(bool) error) error {
		if t.cancels {
			t.other.run(t.verb)
		}
		return do(false)
	}},
	{"a colleague cancels", func(t *trial, _ call, do func(bool) error) error {
		if t.cancels {
			t.other.run(cancel)
			t.appendEvents()
		}
		return do(false)
	}},
}

var faultsOfMachines = append([]fault{
	{"the disks are too full for replicas", func(t *trial, _ call, do func(bool) error) error {
		for _, m := range t.machines {
			m.isFull = true
		}
		return do(false)
	}},
}, powerCuts()...)

const powerCut = "its machine loses power"

// powerCuts returns a fault for each place between two writes of an installation. The machine boots again at once.
func powerCuts() (cuts []fault) {
	for writes := 1; writes < installWrites; writes++ {
		inject := func(t *trial, c call, do func(bool) error) error {
			t.cutAfter = writes
			do(true)
			m := t.machine(c.host)
			m.isRunning = m.isEnabled && m.mayStart()
			t.observe()
			return errSilent
		}
		cuts = append(cuts, fault{fmt.Sprintf("%s after %d writes", powerCut, writes), inject})
	}
	return cuts
}

// A sequel is what happens after the command with the fault.
type sequel struct {
	reboots     bool // and clients append
	usesOther   bool // the copy from before the command
	cancelsNext bool
	staysDead   bool // until the operator has tried to cancel
	lateBy      int  // calls
}

// A trial is one run of the enumeration.
type trial struct {
	*fakeCopy
	scenario
	verb  verb
	other *fakeCopy
	dead  *fakeMachine
	late  func()
}

func (s scenario) try(bug string, at int, f fault, next sequel) *trial {
	t := &trial{scenario: s}
	t.fakeCopy, t.verb = s.prepare()
	t.other = t.clone()
	t.bug = bug
	t.calls = nil
	t.output.Reset()
	askStatus := func() {
		if next.lateBy == 0 { // these many sequels differ only in the time of the late call
			t.run(status)
		}
	}
	isFirstRun := true
	t.intercept = func(c call, do func(bool) error) error {
		switch n := len(t.calls) - 1; {
		case n == at && isFirstRun:
			return f.inject(t, c, do)
		case n == at+next.lateBy && t.late != nil:
			t.late()
			t.late = nil
		}
		return do(false)
	}
	t.run(t.verb)
	isFirstRun = false
	askStatus()
	if next.staysDead {
		t.run(cancel)
		t.appendEvents()
	}
	if t.dead != nil {
		t.dead.isDead = false
		t.dead.isRunning = t.dead.isEnabled && t.dead.mayStart()
		t.observe()
	}
	if next.reboots {
		t.reboot()
		t.appendEvents()
		askStatus()
	}
	if next.usesOther {
		t.fakeCopy = t.other
	}
	if next.cancelsNext {
		t.follow(cancel)
	} else {
		t.follow(t.verb)
	}
	if t.late != nil {
		t.late()
		t.late = nil
	}
	t.follow(start)
	t.check(next.cancelsNext || s.isDone == nil || s.isDone(t.fakeCopy), "the command has not achieved its purpose")
	askStatus()
	for _, m := range t.machines { // up to here, full disks must have held up no verb
		m.isFull = false
	}
	t.reboot()
	t.appendEvents()
	t.follow(status)
	t.checkHealthy()
	return t
}

// follow runs a command, and does what its errors advise.
func (t *trial) follow(v verb) {
	for range 4 {
		err := t.run(v)
		says := func(text string) bool { return strings.Contains(err.Error(), text) }
		switch {
		case err == nil:
			return
		case says("Finish it with: "):
			v = t.verb
		case says("'sierradb cluster cancel'"):
			t.run(cancel)
		case says("Run 'sierradb cluster push' to install"):
			t.run(push())
		case says("Replace this copy"):
			t.run(func(o *Operator) error {
				o.Force = true
				return o.Push(nil, nil)
			})
		}
	}
	t.check(false, "the advice does not help")
}

func (s scenario) sequels(f fault) (all []sequel) {
	for _, next := range []sequel{{}, {reboots: true}, {reboots: true, usesOther: true}} {
		all = append(all, next)
		if s.cancels {
			next.cancelsNext = true
			all = append(all, next)
		}
	}
	for _, next := range slices.Clone(all) {
		if f.name == "its machine dies" && s.cancels {
			next.staysDead = true
			all = append(all, next)
		}
		for lateBy := 5; f.name == "it arrives late" && !next.reboots && lateBy < 50; lateBy += 6 {
			next.lateBy = lateBy
			all = append(all, next)
		}
	}
	return all
}

// enumerate returns the first violation, or "", and the number of trials.
func (s scenario) enumerate(bug string, faults []fault) (violation string, trials int) {
	plain := s.try(bug, -1, fault{}, sequel{})
	if len(plain.violations) > 0 {
		return fmt.Sprintf("without a fault: %s\n%s", plain.violations[0], &plain.output), 1
	}
	d, v := s.prepare()
	d.bug = bug
	d.calls = nil
	d.run(v)
	for at, c := range d.calls {
		for _, f := range faults {
			if strings.HasPrefix(f.name, powerCut) && c.operation != "install" {
				continue
			}
			for _, next := range s.sequels(f) {
				trials++
				if t := s.try(bug, at, f, next); len(t.violations) > 0 {
					return fmt.Sprintf("call %d (%v): %s; %+v: %s\n%s", at, c, f.name, next, t.violations[0], &t.output), trials
				}
			}
		}
	}
	return "", trials
}

func TestEnumeration(t *testing.T) {
	slowtest.Long(t)
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				violation, trials := s.enumerate("", faults)
				if violation != "" {
					t.Error(violation)
				}
				t.Logf("%d trials", trials)
			})
		})
	}
}

// plant changes a call as a bug in a procedure would, and reports whether the call is made at all. The bugs of the
// machines are in their code.
func (d *fakeCopy) plant(c *call) bool {
	replace := func(old, new string) {
		c.args = slices.Clone(c.args)
		for i := range c.args {
			c.args[i] = strings.ReplaceAll(c.args[i], old, new)
		}
	}
	switch d.bug {
	case "the proof is waived":
		replace("--ends=-", "--accept-loss")
	case "the factor is that of node.toml":
		replace("replication.factor=3", "replication.factor=1")
	case "the decision is not written":
		if c.operation == "note" {
			replace(fmt.Sprint(`"stage":`, int(decided)), fmt.Sprint(`"stage":`, int(begun)))
		}
	case "a repeat keeps the earlier result":
		return c.operation != "discard"
	case "cancel leaves a node locked":
		return c.operation != "unlock" || c.host != "db3"
	}
	return true
}

func TestEnumeration_FindsPlantedBugs(t *testing.T) {
	slowtest.Long(t)
	tried := faults
	f := func(bug, name, violation string) {
		t.Helper()
		s := scenarios[slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })]
		synctest.Test(t, func(t *testing.T) {
			got, _ := s.enumerate(bug, tried)
			first, _, _ := strings.Cut(got, "\n")
			t.Logf("%s: %s", bug, first)
			if first == "" || !strings.Contains(first, violation) {
				t.Errorf("with the bug that %s, the enumeration finds %q, want %q", bug, first, violation)
			}
		})
	}
	f("a locked node starts at its boot", "split", "")
	f("no token is checked", "split", "")
	f("the proof is waived", "split", "events serves")
	f("the factor is that of node.toml", "split", "factor has changed")
	f("the decision is not written", "split", "")
	f("a repeat keeps the earlier result", "repeated split", "")
	f("cancel leaves a node locked", "cancel", "")
	f("roll does not wait", "roll", "is restarted while")

	tried = faultsOfMachines // to save time
	f("status counts no replicas", "split", "must not fail")
	f("only the recorded directory counts", "push to a running machine that has missed a restore", "a live directory")
}
