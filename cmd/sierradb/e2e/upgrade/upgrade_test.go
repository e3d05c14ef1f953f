package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/node"
)

// oldRelease is a commit whose program is in use: its nodes speak version 1 of the protocol between nodes, and it made
// directories that every later one must open.
const oldRelease = "4894c51"

// format4Release is the last commit with the version 0.1.0. It writes formats 1 to 4.
const format4Release = "1d05653"

// format5Release is version 0.2.0, whose new stores have format 5.
const format5Release = "64b30dc"

// format6Release is version 0.5.0, whose new stores have format 6.
const format6Release = "216da98e"

// format7Release is version 0.6.0, whose new stores have format 7.
const format7Release = "9069af78"

// unfencedRelease is version 0.7.0, the last one whose nodes do not refuse a copy.
const unfencedRelease = "3a5444dd"

// protocol11Release is version 0.9.0, the last one with peer protocol 11.
const protocol11Release = "539d97ad"

// lastRelease is the latest commit whose program is in use: version 0.10.0.
const lastRelease = "3deb5730"

// TestUpgrade upgrades a cluster of an old release node by node, takes nodes back before and after all are new, but
// not once the cluster was changed, and appends and reads all the time.
func TestUpgrade(t *testing.T) {
	old := buildRelease(t, oldRelease)
	t.Run("forget", func(t *testing.T) { deleteAfterUpgrade(t, old) })

	alone := e2e.LaunchIn(t, old, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	alone.AwaitPing(t)
	for i := range 3 {
		e2e.TellNext(t, alone, i)
	}
	alone.Stop(t)
	alone = alone.Restart(t)
	e2e.TellNext(t, alone, 3)
	alone.Stop(t)
	// A store of that release goes on serving public addresses, also when it is restored, and a new one never does.
	fresh := e2e.Start(t, "")
	fresh.Stop(t)
	for dir, want := range map[string]bool{alone.Dir: false, fresh.Dir: true} {
		e2e.WantTool(t, 0, "", "restore", dir, dir+".restored")
		for _, dir := range []string{dir, dir + ".restored"} {
			db, err := node.Open(dir, node.Options{})
			if err != nil {
				t.Fatal(err)
			}
			db.Close()
			if db.Report().Protected != want {
				t.Errorf("%s is protected: %t", dir, !want)
			}
		}
	}

	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.LaunchBy(t, old, i, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	l := e2e.StartAppends(t, c)
	change := changer(t, l, c)
	change("node 0 is restarted", 0, old)
	change("node 0 gets the new program", 0, nil)
	awaitStatusText(t, c.Nodes[0], "an upgrade is in progress")
	c.Nodes[0].WantRefusal(t, "FACTOR 5",
		"runs an older program, with which each node has all buckets: upgrade it first")
	change("node 0 is taken back", 0, old)
	change("node 0 gets the new program again", 0, nil)
	c.Nodes[0].Kill() // it has no journal, which the old program would refuse
	c.LaunchBy(t, old, 0, c.Nodes[0].Addr, c.Nodes[0].Dir)
	c.AwaitWell(t)
	for i := range c.Nodes {
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
	}
	for _, n := range c.Nodes {
		n.AwaitLog(t, "buckets share a journal")
	}
	change("node 2 is taken back though all were new", 2, old)
	c.Nodes[2].Kill()
	c.LaunchBy(t, nil, 2, c.Nodes[2].Addr, c.Nodes[2].Dir)
	c.AwaitWell(t)

	// The first change of the cluster writes its map, and from then on there is no way back.
	e2e.Dial(t, c.Nodes[2].Addr).Must(t, "ECLUSTER", "FACTOR", "5")
	c.AwaitWell(t)
	c.Nodes[2].Stop(t)
	c.LaunchBy(t, old, 2, c.Nodes[2].Addr, c.Nodes[2].Dir)
	c.Nodes[2].WantEnd(t, 1, "the format is not known to this version: it is 2, expected 1")
	c.LaunchBy(t, nil, 2, c.Nodes[2].Addr, c.Nodes[2].Dir)
	c.AwaitWell(t)
	l.Stop()
	for _, n := range c.Nodes {
		l.Check(t, n)
	}
}

// TestUpgrade_Format4Release upgrades a cluster that uses all formats of that release node by node, takes a node back
// while the others are old, and appends all the time. Each program opens the journal that the other one has left.
// A follower runs meanwhile, and its positions stay valid. After ECLUSTER UPGRADE, causes come before their effects.
func TestUpgrade_Format4Release(t *testing.T) {
	last := buildRelease(t, format4Release)
	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.LaunchBy(t, last, i, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	db := e2e.Dial(t, c.Nodes[0].Addr)
	db.Must(t, "ECLUSTER", "FACTOR", "5") // writes the map
	for range 3 {
		db.Must(t, "EAPPEND", "trimmed", "Happened")
	}
	db.Must(t, "ETRIM", "trimmed", "MAXLEN", "1")
	db.Must(t, "EGROUP", "CREATE", "billing", "PREFIX", "trimmed")
	l, f := e2e.StartAppends(t, c), startFollower(t, c)
	underOld := f.await(t, 100)
	kill := func(node int, next []string) {
		t.Helper()
		e2e.Eventually(t, "the node has a journal", func() bool {
			_, err := os.Stat(filepath.Join(c.Nodes[node].Dir, "journal"))
			return err == nil
		})
		c.Nodes[node].Kill()
		c.LaunchBy(t, next, node, c.Nodes[node].Addr, c.Nodes[node].Dir)
		c.AwaitWell(t)
	}
	kill(0, nil)
	kill(0, last)
	change := changer(t, l, c)
	change("node 0 gets the new program", 0, nil)
	change("node 0 is taken back", 0, last)
	var underMixed []client.Event
	for i := range c.Nodes {
		underMixed = f.await(t, l.Total())
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
		c.Nodes[i].AwaitLog(t, "which is normal after an upgrade")
		if strings.Contains(c.Nodes[i].Log.String(), "lost power") {
			t.Errorf("node %d takes a graceful shutdown of the release for a loss of power", i)
		}
	}
	e2e.Dial(t, c.Nodes[0].Addr).Must(t, "ECLUSTER", "UPGRADE")
	f.await(t, l.Total()+100)
	l.Stop()
	wantEachOnce(t, l, "the follower", f.await(t, l.Total()))
	wantResumed(t, l, c.Nodes[0], underOld)
	wantResumed(t, l, c.Nodes[1], underMixed)
	e2e.WantChainInOrder(t, 100, c.Nodes[2:], c.Nodes[:])
	for _, n := range c.Nodes {
		l.Check(t, n)
		if events, err := e2e.Dial(t, n.Addr).ScanStream("trimmed", ""); err != nil || len(events) != 1 {
			t.Errorf("the trimmed stream has %d events at %s, want 1: %v", len(events), n.Addr, err)
		}
	}
	dealt, _ := e2e.Dial(t, c.Nodes[1].Addr).Must(t, "EGREAD", "billing", "worker", "BLOCK", "0").Get("events")
	if len(dealt.Elems) != 1 {
		t.Errorf("the group hands out %v, want the event that is not trimmed", dealt)
	}
}

// TestUpgrade_Format5Release upgrades a cluster of that release node by node, takes a node back after all were new,
// and appends all the time. Tags and conditions work across the releases. Only ECLUSTER UPGRADE, once all nodes are
// new, brings the features of format 6 and closes the way back.
func TestUpgrade_Format5Release(t *testing.T) {
	last := buildRelease(t, format5Release)
	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.LaunchBy(t, last, i, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	claim := strings.Fields("ETAPPEND UNLESS TAG seat:1 {hall} {hall}seats Sold TAG seat:1")
	keep := strings.Fields("EKEEP STREAM story MAXLEN 1")
	erase := strings.Fields("ETRIM story MAXLEN 1 ERASE")
	e2e.Dial(t, c.Nodes[0].Addr).Must(t, claim...)
	c.WantEvents(t, 0)
	l := e2e.StartAppends(t, c)
	change := changer(t, l, c)
	for i := range c.Nodes {
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
		for _, n := range c.Nodes {
			wantError(t, n, claim, "MATCHED")
		}
		if i < len(c.Nodes)-1 { // too early: a node is still old
			c.Nodes[i].WantReply(t, "UPGRADE", "OK")
			wantError(t, c.Nodes[i], keep, "UNAVAILABLE", "needs format 6", fmt.Sprint("node ", i+1))
			wantError(t, c.Nodes[i], erase, "UNAVAILABLE", "needs format 7", fmt.Sprint("node ", i+1))
		}
	}
	for _, n := range c.Nodes {
		wantError(t, n, keep, "UNAVAILABLE", "needs format 6", "ECLUSTER UPGRADE")
	}
	awaitStatusText(t, c.Nodes[0], "ECLUSTER UPGRADE moves it to format 7")
	change("node 2 is taken back though all were new", 2, last)
	change("node 2 gets the new program again", 2, nil)

	upgradeFormat(t, c)
	db := e2e.Dial(t, c.Nodes[2].Addr)
	db.Must(t, keep...)
	db.Must(t, erase...)
	e2e.Eventually(t, "the policy has trimmed the stream", func() bool {
		events, err := db.ScanStream("story", "")
		return err == nil && len(events) == 1
	})
	c.Nodes[2].Stop(t)
	c.LaunchBy(t, last, 2, c.Nodes[2].Addr, c.Nodes[2].Dir)
	c.Nodes[2].WantEnd(t, 1, "the format is not known to this version: it is 7, expected 1 to 5")
	c.LaunchBy(t, nil, 2, c.Nodes[2].Addr, c.Nodes[2].Dir)
	c.AwaitWell(t)
	l.Stop()
	for _, n := range c.Nodes {
		l.Check(t, n)
	}
}

// TestUpgrade_Format6Release upgrades a cluster of that release and its archive. The features of format 6 work all the
// time. That release opens the store and restores the archive until ECLUSTER UPGRADE, and refuses both afterwards.
func TestUpgrade_Format6Release(t *testing.T) {
	last := buildRelease(t, format6Release)
	c, archive := e2e.NewCluster(t), t.TempDir()
	c.Args = []string{"--set", "backup.to=" + archive, "--set", "backup.interval_ms=200"}
	for i := range c.Nodes {
		c.LaunchBy(t, last, i, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	l := e2e.StartAppends(t, c)
	change := changer(t, l, c)
	// useFormat6 returns once the archive has a point behind all that it has done.
	useFormat6 := func(n *e2e.Server, stream string) {
		t.Helper()
		db := e2e.Dial(t, n.Addr)
		db.Must(t, "EAPPEND", stream, "Happened")
		db.Must(t, "EAPPEND", stream, "Happened")
		db.Must(t, "EGROUP", "CREATE", stream, "PREFIX", stream, "TAG", "seat:1")
		db.Must(t, "EKEEP", "STREAM", stream, "MAXLEN", "1")
		e2e.Eventually(t, "the policy has trimmed the stream", func() bool {
			events, err := db.ScanStream(stream, "")
			return err == nil && len(events) == 1
		})
		used := time.Now()
		e2e.Eventually(t, "the archive has that", func() bool {
			waited := time.Since(used)
			state, _ := db.Must(t, "ECLUSTER", "STATE").Get("backup")
			age, _ := state.Get("age_ms")
			return time.Duration(age.Int)*time.Millisecond < waited-e2e.ClocksApart
		})
	}
	// A group acknowledges one event at each stage, and must go on behind it, whichever release has stored that.
	e2e.Dial(t, c.Nodes[0].Addr).Must(t, "EGROUP", "CREATE", "worker", "PREFIX", "job")
	jobs := 0
	work := func(n *e2e.Server) {
		t.Helper()
		db := e2e.Dial(t, n.Addr)
		db.Must(t, "EAPPEND", "job", "Queued")
		isRead := false
		e2e.Eventually(t, "the group has stored that the job is done", func() bool {
			// a new leader may deliver it agai
			// a new leader may deliver it again
			events, _ := db.Must(t, "EGREAD", "worker", "w").Get("events")
			for _, ev := range events.Elems {
				if version, _ := ev.Get("stream_version"); version.Int != int64(jobs) {
					t.Fatalf("the group gets job %d, want %d", version.Int, jobs)
				}
				receipt, _ := ev.Get("receipt")
				db.Must(t, "EGACK", "worker", receipt.Text())
				isRead = true
			}
			db.Must(t, "EGROUP", "REPLAY", "worker") // answered once the progress is stored
			lag, _ := db.Must(t, "EGROUP", "STATE", "worker").Get("lag")
			return isRead && lag.Int == 0
		})
		jobs++
	}
	work(c.Nodes[0])
	restore := func(program []string, code int, text string) string {
		t.Helper()
		dir := filepath.Join(t.TempDir(), "restored")
		e2e.WantToolIn(t, program, code, text, "restore", archive, dir)
		return dir
	}
	for i := range c.Nodes {
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
		if i < len(c.Nodes)-1 { // too early: a node is still old
			c.Nodes[i].WantReply(t, "UPGRADE", "OK")
		}
		useFormat6(c.Nodes[(i+1)%len(c.Nodes)], fmt.Sprint("mixed-", i))
		work(c.Nodes[i])
	}
	e2e.AwaitStatus(t, c.Nodes[0], 0, "ECLUSTER UPGRADE moves it to format 7")
	e2e.Eventually(t, "status of that release says that all is well", func() bool {
		code, out, _ := e2e.RunToolIn(t, last, "status", "--address", c.Nodes[0].Addr)
		return code == 0 && strings.Contains(out, "store format 6")
	})
	e2e.WantToolIn(t, last, 0, "no corruption", "verify", "--dir", restore(last, 0, "copied"))
	change("node 2 is taken back though all were new", 2, last)
	work(c.Nodes[2])
	change("node 2 gets the new program again", 2, nil)

	upgradeFormat(t, c)
	work(c.Nodes[0])
	for i := range c.Nodes {
		change(fmt.Sprintf("node %d is restarted in format 7", i), i, nil)
		work(c.Nodes[i])
	}
	useFormat6(c.Nodes[0], "upgraded")
	restore(last, 1, "the archive was written by a newer version")
	e2e.WantTool(t, 0, "format 7", "dump", filepath.Join(restore(nil, 0, "copied"), "store.state"))
	c.Nodes[2].Stop(t)
	c.LaunchBy(t, last, 2, c.Nodes[2].Addr, c.Nodes[2].Dir)
	c.Nodes[2].WantEnd(t, 1, "the format is not known to this version: it is 7, expected 1 to 6")
	c.LaunchBy(t, nil, 2, c.Nodes[2].Addr, c.Nodes[2].Dir)
	c.AwaitWell(t)
	l.Stop()
	for _, n := range c.Nodes {
		l.Check(t, n)
	}
}

func TestUpgrade_Format7Release(t *testing.T) { upgradeInNewestFormat(t, format7Release) }

func TestUpgrade_UnfencedRelease(t *testing.T) { upgradeInNewestFormat(t, unfencedRelease) }

func TestUpgrade_FirstFencedRelease(t *testing.T) { upgradeInNewestFormat(t, firstFencedRelease) }

func TestUpgrade_Protocol11Release(t *testing.T) { upgradeInNewestFormat(t, protocol11Release) }

func TestUpgrade_LastRelease(t *testing.T) { upgradeInNewestFormat(t, lastRelease) }

// upgradeInNewestFormat upgrades a cluster of a release that has the newest format already. Timeouts and erasures work
// across the releases, a node can go back at any time, and both releases restore the archive.
func upgradeInNewestFormat(t *testing.T, release string) {
	last := buildRelease(t, release)
	c, archive := e2e.NewCluster(t), t.TempDir()
	c.Args = []string{"--set", "backup.to=" + archive, "--set", "backup.interval_ms=200"}
	for i := range c.Nodes {
		c.LaunchBy(t, last, i, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	e2e.Dial(t, c.Nodes[0].Addr).Must(t, "EGROUP", "CREATE", "timeouts", "PREFIX", "order-", "AFTER", "100")
	l := e2e.StartAppends(t, c)
	change := changer(t, l, c)
	for i := range c.Nodes {
		order := fmt.Sprint("order-", i)
		e2e.Dial(t, c.Nodes[i].Addr).Must(t, "EAPPEND", order, "Placed")
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
		db := e2e.Dial(t, c.Nodes[(i+1)%len(c.Nodes)].Addr)
		e2e.Eventually(t, "the timeout of "+order+" comes", func() bool {
			events, _ := db.Must(t, "EGREAD", "timeouts", "w", "COUNT", "1").Get("events")
			if len(events.Elems) == 0 {
				return false
			}
			receipt, _ := events.Elems[0].Get("receipt")
			db.Must(t, "EGACK", "timeouts", receipt.Text())
			stream, _ := events.Elems[0].Get("stream_id")
			return stream.Text() == order
		})
		position, _ := db.Must(t, "ETRIM", order, "MAXLEN", "0", "ERASE").Get("position")
		e2e.AwaitDeleted(t, db, position.Text(), "NOW")
	}
	e2e.Eventually(t, "status of the last release says that all is well", func() bool {
		code, _, _ := e2e.RunToolIn(t, last, "status", "--address", c.Nodes[0].Addr)
		return code == 0
	})
	change("node 2 is taken back though all were new", 2, last)
	awaitStatusText(t, c.Nodes[2], "store format 7")
	l.Stop()
	for _, n := range c.Nodes {
		l.Check(t, n)
	}
	for _, program := range [][]string{last, nil} {
		dir := filepath.Join(t.TempDir(), "restored")
		e2e.WantToolIn(t, program, 0, "copied", "restore", archive, dir)
		e2e.WantToolIn(t, program, 0, "no corruption", "verify", "--dir", dir)
	}
}

// upgradeFormat sends ECLUSTER UPGRADE until the store has the newest format, and node 2 knows that.
func upgradeFormat(t *testing.T, c *e2e.Cluster) {
	t.Helper()
	e2e.Eventually(t, "the store has format 7", func() bool {
		c.Nodes[0].ECluster(t, "UPGRADE") // a leader may not have heard from node 2 yet
		return strings.Contains(c.Nodes[0].ECluster(t, ""), "store format 7")
	})
	c.Nodes[2].AwaitLine(t, "store format 7")
}

// wantError sends a command, and wants an error that contains some texts.
func wantError(t *testing.T, s *e2e.Server, command []string, parts ...string) {
	t.Helper()
	reply, err := e2e.Dial(t, s.Addr).Do(command...)
	for _, part := range parts {
		if err != nil || !reply.IsError() || !strings.Contains(reply.Text(), part) {
			t.Fatalf("%q at %s is answered %v, want an error with %q: %v", command, s.Addr, reply, part, err)
		}
	}
}

// changer returns a function that stops a node, starts it with a program (nil: the new one), and logs the longest
// request meanwhile.
func changer(t *testing.T, l *e2e.Appends, c *e2e.Cluster) func(what string, node int, program []string) {
	return func(what string, node int, program []string) {
		t.Helper()
		l.Longest()
		c.Nodes[node].Stop(t)
		c.LaunchBy(t, program, node, c.Nodes[node].Addr, c.Nodes[node].Dir)
		c.AwaitWell(t)
		t.Logf("%s: the longest request took %v", what, l.Longest())
	}
}

// buildRelease builds a release from the history of this repository unless that is cached, and lets the test run in
// parallel. It returns a command that runs the release with the arguments of the command line that follows, whose
// program it leaves out.
func buildRelease(t *testing.T, commit string) []string {
	t.Helper()
	if os.Getenv("SIERRADB_UPGRADE") == "" {
		t.Skip("needs an old release, which takes a minute to build: set SIERRADB_UPGRADE=1, as CI does")
	}
	t.Parallel()
	var problems strings.Builder
	build := exec.Command("../../../../.ci/released", commit)
	build.Stderr = &problems
	out, err := build.Output()
	if err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, &problems)
	}
	binary := strings.TrimSpace(string(out))
	return []string{"sh", "-c", `shift; exec "$0" "$@"`, binary}
}

// awaitStatusText waits until status exits with 0 and prints a text. After a restart, a single call may meet a
// hand-over, during which a bucket has no leader.
func awaitStatusText(t *testing.T, s *e2e.Server, text string) {
	t.Helper()
	e2e.Eventually(t, "status succeeds and says: "+text, func() bool {
		code, stdout, _ := e2e.RunTool(t, "status", "--address", s.Addr)
		return code == 0 && strings.Contains(stdout, text)
	})
}
