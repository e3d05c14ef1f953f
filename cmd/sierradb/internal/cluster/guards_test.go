package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// inVirtualTime runs a story on a cluster of three nodes, and reports its violations.
func inVirtualTime(t *testing.T, name string, story func(d *fakeCopy)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := threeNodes()
			story(d)
			if len(d.violations) > 0 {
				t.Errorf("%s\n%s", strings.Join(d.violations, "\n"), &d.output)
			}
		})
	})
}

// wantRefusal also wants that the command stops, starts and deletes nothing.
func (d *fakeCopy) wantRefusal(v verb, says string) {
	d.calls = nil
	err := d.run(v)
	d.check(strings.Contains(fmt.Sprint(err), says), "the error is %v, want %q", err, says)
	for _, c := range d.calls {
		isHarmful := slices.Contains([]string{"note", "lock", "unlock", "service", "delete", "discard", "DRAIN"}, c.operation)
		d.check(!isHarmful, "before the refusal %q, the command has called %v", says, c)
	}
}

func (d *fakeCopy) wantOutput(text string) {
	d.check(strings.Contains(d.output.String(), text), "the output lacks %q", text)
}

func forced(v verb) verb {
	return func(o *Operator) error {
		o.Force = true
		return v(o)
	}
}

func TestCopies(t *testing.T) {
	inVirtualTime(t, "a revoked password stays revoked", func(d *fakeCopy) {
		users := d.Users
		d.Users += "contractor c\n"
		d.must(push())
		old := d.clone()
		d.Users = users
		d.must(push())
		for _, v := range []verb{push(), push("db2"), start, roll, split, cancel, retire("db3"), clean(dir2)} {
			old.wantRefusal(v, "These differ: users. Replace this copy")
		}
		old.refuses = true
		old.wantRefusal(forced(push()), "not confirmed")
		d.wantOutput("--force makes this copy the current one. These users are added or brought back, or get other " +
			"passwords or rights: contractor.")
		d.check(d.machine("db1").files.Users == users, "the password is back")

		old.refuses = false
		old.must(forced(push()))
		d.wantRefusal(push(), "outdated")
	})
	inVirtualTime(t, "two copies change different things", func(d *fakeCopy) {
		other := d.clone()
		d.Users += "billing b\n"
		other.program = "old"
		d.must(push("db3"))
		other.wantRefusal(push("db1"), "db3 has got newer files from another copy. These differ: program, users")
	})
	inVirtualTime(t, "a copy with the same files needs no history and no program", func(d *fakeCopy) {
		d.program = "old"
		d.must(push())
		bare := d.clone()
		bare.Revisions.IDs, bare.Revisions.Files, bare.program = nil, nil, ""
		bare.must(push())
		d.check(bare.program == "old" && d.machine("db1").program == "old", "the rollback is undone")
		d.Users += "billing b\n"
		d.must(push())
		bare.Users = d.Users
		bare.must(start)
		bare.Users += "audit a\n"
		bare.must(push())
	})
	inVirtualTime(t, "a restore makes no copy outdated", func(d *fakeCopy) {
		old := d.clone()
		d.must(split)
		old.must(push())
		d.check(isSplit(old), "the copy has the settings %v", old.Settings)
		d.must(roll)
	})
	inVirtualTime(t, "a retired machine does", func(d *fakeCopy) {
		old := d.clone()
		d.must(retire("db3"))
		old.wantRefusal(start, "These differ: node.toml")
	})
}

func TestRetire_AMachineThatHasLeftTheList(t *testing.T) {
	inVirtualTime(t, "db3", func(d *fakeCopy) {
		d.leaveOut("db3")
		d.must(retire("db3"), retire("db3"))
		d.check(d.current.members[2].isRemoved, "the node is still a member")
	})
}

func TestRetire_TheIndexOfAListedMachine(t *testing.T) {
	inVirtualTime(t, "db3", func(d *fakeCopy) {
		d.must(retire("2"))
		d.wantOutput("run 'sierradb cluster retire db3'")
		d.must(retire("db3"), roll)
	})
}

func TestRetire_TwoDeadMachines(t *testing.T) {
	inVirtualTime(t, "db4 and db5", func(d *fakeCopy) {
		d.add("db4", "db5")
		d.must(push(), start)
		d.machine("db4").isDead = true
		d.machine("db5").isDead = true
		d.run(retire("db4"))
		d.wantOutput("if node 4 is lost for good, as after a dead disk, interrupt this command, and run 'sierradb " +
			"cluster retire 4'")
		d.must(retire("db5"), retire("db4"))
		d.wantOutput("'sierradb cluster on db4 systemctl disable --now sierradb'")
		d.checkHealthy()
	})
}

func TestRefusalsBeforeTheOutage(t *testing.T) {
	f := func(says string, v verb, change func(d *fakeCopy)) {
		inVirtualTime(t, says, func(d *fakeCopy) {
			change(d)
			d.wantRefusal(v, says)
		})
	}
	nothing := func(*fakeCopy) {}
	for _, v := range []verb{start, roll, retire("db3"), split, restore(Restore{Dir: dir2, NoProof: true})} {
		f("can't be asked", v, func(d *fakeCopy) { d.isUnaskable = true })
	}
	for _, v := range []verb{push(), start, roll, split, clean(dir2)} {
		f("db2: look does not answer", v, func(d *fakeCopy) { d.machine("db2").isDead = true })
	}
	for _, v := range []verb{split, retire("db3"), retire("2")} {
		f("not confirmed", v, func(d *fakeCopy) { d.refuses = true })
	}
	f("name a new one", restore(Restore{Dir: dir1}), nothing)
	f("must be a multiple of 4", restore(Restore{Dir: dir2, Flags: []string{"--set=bucket.count=6"}, Buckets: 6}), nothing)
	f("restore has failed. This run has stopped no node", restore(Restore{Dir: dir2, From: "s3://other"}), nothing)
	f("db3 has files in", split, func(d *fakeCopy) { d.machine("db3").at(dir2).hasRest = true })
	f("db1 has no disk mounted", split, func(d *fakeCopy) {
		m := d.machine("db1")
		m.lacksDisk = true
		m.isRunning = false
		clear(m.dirs)
	})
	f("3 nodes are up, but only 2", split, func(d *fakeCopy) { d.leaveOut("db3") })
	f("does not run on db2", roll, func(d *fakeCopy) { d.machine("db2").isRunning = false })
	f("neither a machine", retire("db33"), nothing)
	f("stop the writers", split, func(d *fakeCopy) {
		d.intercept = func(_ call, do func(bool) error) error {
			d.appendEvents()
			return do(false)
		}
	})

	f("the cluster runs in", clean(dir1), nothing)
	f("delete the other files by hand", clean("/var/lib/sierradb"), nothing)
	f("no restore has replaced", clean(dir2), func(d *fakeCopy) { d.machine("db3").at(dir2).hasRest = true })
	f("is unfinished", clean(dir1), func(d *fakeCopy) { d.interruptAt("db1 tool create-cluster", split) })
	f("too late to cancel", clean(dir1), func(d *fakeCopy) { d.interruptAt("db1 service", split) })
	f("too late to cancel it", restore(Restore{Dir: dir2, From: "s3://other"}), func(d *fakeCopy) {
		d.interruptAt("db1 service", restore(Restore{Dir: dir2}))
	})
	afterSplit := func(change func(d *fakeCopy)) func(*fakeCopy) {
		return func(d *fakeCopy) {
			d.must(split)
			change(d)
		}
	}
	f("find the cluster healthy", clean(dir1), afterSplit(func(d *fakeCopy) { d.machine("db2").isRunning = false }))
	f("until all nodes can be asked", clean(dir1), afterSplit(func(d *fakeCopy) { d.isUnaskable = true }))
	f("not confirmed", clean(dir1), afterSplit(func(d *fakeCopy) { d.refuses = true }))
	f("name a new one", restore(Restore{Dir: dir2}), afterSplit(nothing))
}

func TestRestore_BeforeAnEvent(t *testing.T) {
	before := func(id string) verb {
		return restore(Restore{Dir: dir2, Flags: []string{"--before=" + id}, NoProof: true})
	}
	inVirtualTime(t, "a wrong id costs no outage", func(d *fakeCopy) {
		d.wantRefusal(before(unknownID), "This run has stopped no node")
		d.wantOutput("the cluster has no event with the id " + unknownID)
	})
	inVirtualTime(t, "a right id costs no search", func(d *fakeCopy) {
		d.must(before(" " + storedID))
		for _, c := range d.calls {
			isSearch := slices.Contains(c.args, "--check") && strings.Contains(fmt.Sprint(c.args), "--before")
			d.check(!isSearch, "the archive is read twice")
		}
	})
	inVirtualTime(t, "only the archive has a trimmed event", func(d *fakeCopy) { d.must(before(trimmedID)) })
	inVirtualTime(t, "a cluster that can't search is restored", func(d *fakeCopy) {
		d.intercept = func(c call, do func(bool) error) error {
			if c.operation == "EGET" {
				return errSilent
			}
			return do(false)
		}
		d.must(before(storedID))
	})
}

func TestRestore_UndoWaitsForTheArchive(t *testing.T) {
	inVirtualTime(t, "the trim is not uploaded yet", func(d *fakeCopy) {
		d.intercept = func(c call, do func(bool) error) error {
			if c.operation == "room" { // the fake archive gets the trim only at the next STATE
				d.appendEvents()
			}
			if slices.Contains(c.args, "--check") && d.current.archived < d.current.events {
				return errRefused
			}
			return do(false)
		}
		d.must(restore(Restore{Dir: dir2, Flags: []string{"--undo-since=1700000000000", "--undo-prefix=order-"}}))
	})
}

func TestRestore_WarnsOfTooFewMachines(t *testing.T) {
	inVirtualTime(t, "db3 is dead", func(d *fakeCopy) {
		d.machine("db3").isDead = true
		d.leaveOut("db3")
		d.refuses = true
		d.wantRefusal(split, "not confirmed")
		d.wantOutput("The replication factor 3 needs more machines than 2")
	})
}

func TestRepairsNeedOnlySSH(t *testing.T) {
	inVirtualTime(t, "push and cancel", func(d *fakeCopy) {
		d.interruptAt("db3 lock", split)
		d.isUnaskable = true
		d.must(push(), cancel)
		d.checkHealthy()
	})
}

// TestLostMachine loses each machine for good at each call of a restore. The operator takes it out of cluster.join.
// When it comes back after all, it must not disturb the cluster, and must be able to join.
func TestLostMachine(t *testing.T) {
	calls := 0
	inVirtualTime(t, "never", func(d *fakeCopy) {
		d.calls = nil
		d.must(split)
		calls = len(d.calls)
	})
	for at := range calls {
		for _, host := range []string{"db1", "db3"} {
			inVirtualTime(t, fmt.Sprint(host, " at ", at), func(d *fakeCopy) { d.loseMachine(host, at) })
		}
	}
}

func (d *fakeCopy) loseMachine(host string, at int) {
	source, lost := d.archiveOf(d.current), d.machine(host)
	d.calls = nil
	d.intercept = func(_ call, do func(bool) error) error {
		lost.isDead = lost.isDead || len(d.calls) == at+1
		return do(false)
	}
	d.run(split)
	d.intercept = nil
	d.leaveOut(host)
	err := d.run(split)
	if strings.Contains(fmt.Sprint(err), "repeat the restore with another directory") {
		lost.isEnabled = false // it is a cluster of its own, and would serve
		lost.isRunning = false
		d.must(restore(Restore{Dir: dir3, From: source, NoProof: true}))
	}
	lost.isDead = false
	d.Settings["cluster.join"] += "," + host
	if lost.dir() != d.Settings["dir"] {
		d.reboot()
		d.appendEvents()
		d.wantRefusal(start, "sierradb cluster push "+host)
		d.must(push(host))
	}
	d.must(start)
	d.checkHealthy()
}

// TestLostDisks repeats the last restore long after it, when the cluster has a later archive.
func TestLostDisks(t *testing.T) {
	inVirtualTime(t, "all", func(d *fakeCopy) {
		replaced := d.archiveOf(d.current)
		d.must(restore(Restore{Dir: dir2}))
		d.appendEvents()
		for _, m := range d.machines {
			m.isRunning = false
			clear(m.dirs)
		}
		err := d.run(restore(Restore{Dir: dir2, NoProof: true}))
		d.check(strings.Contains(fmt.Sprint(err), "another directory"), "the error is %v", err)
		d.check(!strings.Contains(fmt.Sprint(err), replaced), "the advice loses all events since the last restore")
	})
}

// TestMissedRestoreWithoutAPlan has no plan that tells which machine is right, and a copy that sides with the wrong
// one.
func TestMissedRestoreWithoutAPlan(t *testing.T) {
	inVirtualTime(t, "db1", func(d *fakeCopy) {
		old := d.clone()
		d.machine("db1").isDead = true
		d.leaveOut("db1")
		d.must(split)
		for _, m := range d.machines {
			m.plan = ""
			m.isDead = false
			m.files.Revisions.IDs = nil
		}
		old.wantRefusal(push(), "db1 has the directory "+dir1)
		old.must(push("db1"), start, clean(dir1))
		old.checkHealthy()
	})
}

// add puts machines into cluster.join, and makes those that the site lacks.
func (d *fakeCopy) add(hosts ...string) {
	for _, host := range hosts {
		if !slices.Contains(d.known, host) {
			d.machines = append(d.machines, &fakeMachine{host: host, dirs: make(map[string]*fakeDir)})
			d.known = append(d.known, host)
		}
		d.Settings["cluster.join"] += "," + host
	}
}

func TestMachineOfAnotherCluster(t *testing.T) {
	for _, installed := range []string{"by hand", "by a push"} {
		inVirtualTime(t, installed, func(d *fakeCopy) {
			staging := newFakeCluster("db4")
			staging.secret = "staging"
			staging.must(push())
			foreign := staging.machine("db4").files
			if installed == "by hand" {
				foreign.Revisions.IDs = nil
			}
			d.must(split)
			d.add("db4")
			d.machine("db4").files = foreign
			d.machine("db4").own().store = new(fakeStore)
			for _, v := range []verb{push(), push("db4"), start, roll, retire("db4"), restore(Restore{Dir: dir3})} {
				d.wantRefusal(forced(v), "db4 seems to belong to another cluster")
			}
			d.leaveOut("db4")
			d.must(push(), roll)
		})
	}
	inVirtualTime(t, "a copy from before a new secret is only outdated", func(d *fakeCopy) {
		old := d.clone()
		d.secret = "new"
		d.must(push())
		old.wantRefusal(push(), "These differ: cluster.secret")
	})
}

// TestMachineOfALostSite brings back a machine that has seen more restores than the new site.
func TestMachineOfALostSite(t *testing.T) {
	loseSite := func(d *fakeCopy, dir string) {
		d.must(split)
		old := d.clone()
		d.must(restore(Restore{Dir: dir3}))
		for _, m := range d.machines {
			m.isDead = true
		}
		<-time.After(time.Hour)
		d.Settings = old.Settings
		d.add("db5", "db6", "db7")
		d.Settings["cluster.join"] = "db5,db6,db7"
		d.mayLose = true
		d.must(restore(Restore{Dir: dir, From: d.archiveOf(d.current), NoProof: true}))
		d.machine("db1").isDead = false
		d.add("db1")
	}
	inVirtualTime(t, "in another directory", func(d *fakeCopy) {
		loseSite(d, "/var/lib/sierradb/4")
		d.wantRefusal(start, "run 'sierradb cluster push db1'")
		d.must(push("db1"), start)
		d.checkHealthy()
	})
	inVirtualTime(t, "in a directory of the same name", func(d *fakeCopy) {
		loseSite(d, dir3)
		for _, v := range []verb{push(), push("db1"), start, roll} {
			d.wantRefusal(v, "db1 has used "+dir3+" for an earlier cluster")
		}
		*d.machine("db1") = fakeMachine{host: "db1", dirs: make(map[string]*fakeDir)}
		d.must(push("db1"), start)
		d.checkHealthy()
	})
	for _, others := range [][]string{nil, {"db2", "db3"}} {
		inVirtualTime(t, fmt.Sprint("without a plan, with ", others), func(d *fakeCopy) {
			loseSite(d, dir3)
			d.add(others...)
			for _, host := range append(others, "db1") {
				m := d.machine(host)
				m.isDead = false
				m.plan = ""
			}
			errs := map[string]error{"start": d.run(start), "roll": d.run(roll)}
			d.violations = nil // the old nodes serve again by themselves
			for name, err := range errs {
				d.check(strings.Contains(fmt.Sprint(err), "serve different clusters"), "%s ends with %v", name, err)
			}
		})
	}
}
