package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestStatus(t *testing.T) {
	inVirtualTime(t, "an outdated copy", func(d *fakeCopy) {
		old := d.clone()
		d.Users += "billing b\n"
		d.must(push())
		old.wantRefusal(status, "These differ: users. Replace this copy")
	})
	// f wants a note, and that neither status nor roll fails.
	f := func(name, note string, change func(d *fakeCopy)) {
		inVirtualTime(t, name, func(d *fakeCopy) {
			change(d)
			d.must(status, roll)
			d.wantOutput("note: " + note)
		})
	}
	const unpushed = "these files are not pushed to all nodes yet: "
	f("an edit", unpushed+"users", func(d *fakeCopy) { d.Users += "billing b\n" })
	f("an edit on a machine", unpushed+"users", func(d *fakeCopy) { d.machine("db1").files.Users = "admin b\n" })
	f("ECLUSTER FACTOR", "the replication factor is 3: write replication.factor = 3", func(*fakeCopy) {})

	inVirtualTime(t, "a third machine", func(d *fakeCopy) {
		d.must(retire("db3"))
		d.add("db4")
		d.machine("db4").isDead = true
		d.wantRefusal(status, "the replication factor is 3, but the cluster has only 2 nodes")
		d.wantOutput("note: the files of db4 are not compared with this directory: db4: peek does not answer")
		d.machine("db4").isDead = false
		d.must(push())
		d.wantRefusal(status, "only 2 of the 3 machines in cluster.join have joined: run 'sierradb cluster start'")
		d.must(start, status)
	})
}

func TestRoll_SaysWhatItDoes(t *testing.T) {
	inVirtualTime(t, "a rollback", func(d *fakeCopy) {
		d.refuses = true // it must ask nothing
		d.program = "old"
		d.must(push("db1", "db3"), roll)
		d.wantOutput("db1: the release old replaces new\ndb2: keeps the release new\n" +
			"db3: the release old replaces new\ndb1: restarting")
	})
	inVirtualTime(t, "a release that would refuse clients", func(d *fakeCopy) {
		d.program = "newer"
		d.must(push())
		d.machine("db3").failsCheck = true
		d.wantRefusal(roll, "db3: config has failed. No node has been restarted")
	})
	inVirtualTime(t, "the node of a replaced disk", func(d *fakeCopy) {
		clear(d.machine("db1").dirs)
		d.reboot()
		d.wantRefusal(roll, "after waiting for 2s")
		d.wantOutput("waiting up to 2s: db1 does not find the cluster healthy: degraded; if node 0 is lost for good")
	})
	inVirtualTime(t, "a dead machine", func(d *fakeCopy) {
		d.machine("db2").isDead = true
		d.wantRefusal(roll, "run 'sierradb cluster retire db2'")
		d.leaveOut("db2")
		d.add("db4")
		d.must(push())
		d.check(d.run(start) != nil, "start does not wait for the dead node")
		d.must(retire("db2"), roll, status)
	})
}

func TestClean_WaitsForAHandover(t *testing.T) {
	inVirtualTime(t, "after a restore", func(d *fakeCopy) {
		d.must(split)
		d.handoverEnds = time.Now().Add(time.Second)
		d.must(clean(dir1))
		d.wantOutput(dir1 + " is deleted")
	})
	inVirtualTime(t, "a node is down", func(d *fakeCopy) {
		d.must(split)
		d.machine("db3").isRunning = false
		began := time.Now()
		err := d.run(func(o *Operator) error {
			o.Patience = time.Hour
			return o.Clean(dir1)
		})
		d.check(err != nil && time.Since(began) < time.Minute, "after %v, the error is %v", time.Since(began), err)
	})
}

func TestRetire_ANodeWithoutAnAddress(t *testing.T) {
	inVirtualTime(t, "node 0", func(d *fakeCopy) {
		d.refuses = true
		err := d.run(func(o *Operator) error { return o.retireIndex(0, State{Members: []Member{{}}}, nil) })
		d.check(errors.Is(err, errNotConfirmed), "the error is %v", err)
		d.wantOutput("Node 0 is down. Its replicas")
	})
}

func TestRestore_Room(t *testing.T) {
	const lack = "LACK ROOM: db3 has 110 MiB free, and needs about 155 MiB. Without"
	fill := func(d *fakeCopy) {
		d.machine("db1").isFull = true // that is enough for the machine that restores
		d.machine("db3").isFull = true
	}
	inVirtualTime(t, "enough", func(d *fakeCopy) {
		d.must(split, status)
		d.check(!strings.Contains(d.output.String(), "ROOM"), "the question speaks of room")
		d.wantOutput("follow After any restore")
	})
	inVirtualTime(t, "too little", func(d *fakeCopy) {
		fill(d)
		d.refuses = true
		d.wantRefusal(split, "not confirmed")
		d.wantOutput(lack)
		d.refuses = false
		d.must(split, roll, clean(dir1))
		d.wantOutput("warning: 8 buckets lack replicas")
		d.wantRefusal(status, "still wait for replicas")
	})
	// f restores an archive that is larger than the first machine's free space, although the old directories are not.
	f := func(name string, r Restore, questions int) {
		inVirtualTime(t, name, func(d *fakeCopy) {
			d.machine("db1").isFull = true
			d.trimmedKiB = fakeStoreKiB
			d.must(restore(r))
			got := strings.Count(d.output.String(), "LACK ROOM: db1 has 110 MiB free, and needs about 200 MiB. Without")
			d.check(got == questions, "%d questions name db1, want %d", got, questions)
		})
	}
	f("trimmed events", Restore{Dir: dir2}, 1)
	f("trimmed events with --compact", Restore{Dir: dir2, Flags: []string{"--compact=true"}}, 0)
	f("trimmed events in a split", Restore{Dir: dir2, Flags: []string{"--set=bucket.count=8"}, Buckets: 8}, 0)
	inVirtualTime(t, "after a lost site", func(d *fakeCopy) {
		for _, m := range d.machines {
			*m = fakeMachine{host: m.host, dirs: make(map[string]*fakeDir)}
		}
		fill(d)
		d.mayLose = true
		d.Settings["replication.factor"] = "3"
		d.must(restore(Restore{Dir: dir2, From: d.archiveOf(d.current), NoProof: true}))
		d.wantOutput(lack)
	})
}
