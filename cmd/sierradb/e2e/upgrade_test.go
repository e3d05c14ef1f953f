package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/route"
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

	alone := launchIn(t, old, freeAddr(t), filepath.Join(t.TempDir(), "data"))
	alone.await(t)
	for i := range 3 {
		tellNext(t, alone, i)
	}
	alone.stop(t)
	alone = alone.restart(t)
	tellNext(t, alone, 3)
	alone.stop(t)
	// A store of that release goes on serving public addresses, also when it is restored, and a new one never does.
	fresh := start(t, "")
	fresh.stop(t)
	for dir, want := range map[string]bool{alone.dir: false, fresh.dir: true} {
		wantTool(t, 0, "", "restore", dir, dir+".restored")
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

	c := newCluster(t)
	for i := range c.nodes {
		c.launchBy(t, old, i, freeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.awaitWell(t)
	l := startAppends(t, c)
	change := l.changer(t, c)
	change("node 0 is restarted", 0, old)
	change("node 0 gets the new program", 0, nil)
	awaitStatusText(t, c.nodes[0], "an upgrade is in progress")
	c.nodes[0].wantRefusal(t, "FACTOR 5", "runs an older program, with which each node has all buckets: upgrade it first")
	change("node 0 is taken back", 0, old)
	change("node 0 gets the new program again", 0, nil)
	c.nodes[0].Kill() // it has no journal, which the old program would refuse
	c.launchBy(t, old, 0, c.nodes[0].addr, c.nodes[0].dir)
	c.awaitWell(t)
	for i := range c.nodes {
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
	}
	for _, n := range c.nodes {
		n.awaitLog(t, "buckets share a journal")
	}
	change("node 2 is taken back though all were new", 2, old)
	c.nodes[2].Kill()
	c.launchBy(t, nil, 2, c.nodes[2].addr, c.nodes[2].dir)
	c.awaitWell(t)

	// The first change of the cluster writes its map, and from then on there is no way back.
	dial(t, c.nodes[2].addr).must(t, "ECLUSTER", "FACTOR", "5")
	c.awaitWell(t)
	c.nodes[2].stop(t)
	c.launchBy(t, old, 2, c.nodes[2].addr, c.nodes[2].dir)
	c.nodes[2].wantEnd(t, 1, "the format is not known to this version: it is 2, expected 1")
	c.launchBy(t, nil, 2, c.nodes[2].addr, c.nodes[2].dir)
	c.awaitWell(t)
	l.stop()
	for _, n := range c.nodes {
		l.check(t, n)
	}
}

// TestUpgrade_Format4Release upgrades a cluster that uses all formats of that release node by node, takes a node back
// while the others are old, and appends all the time. Each program opens the journal that the other one has left.
// A follower runs meanwhile, and its positions stay valid. After ECLUSTER UPGRADE, causes come before their effects.
func TestUpgrade_Format4Release(t *testing.T) {
	last := buildRelease(t, format4Release)
	c := newCluster(t)
	for i := range c.nodes {
		c.launchBy(t, last, i, freeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.awaitWell(t)
	db := dial(t, c.nodes[0].addr)
	db.must(t, "ECLUSTER", "FACTOR", "5") // writes the map
	for range 3 {
		db.must(t, "EAPPEND", "trimmed", "Happened")
	}
	db.must(t, "ETRIM", "trimmed", "MAXLEN", "1")
	db.must(t, "EGROUP", "CREATE", "billing", "PREFIX", "trimmed")
	l, f := startAppends(t, c), startFollower(t, c)
	underOld := f.await(t, 100)
	kill := func(node int, next []string) {
		t.Helper()
		eventually(t, "the node has a journal", func() bool {
			_, err := os.Stat(filepath.Join(c.nodes[node].dir, "journal"))
			return err == nil
		})
		c.nodes[node].Kill()
		c.launchBy(t, next, node, c.nodes[node].addr, c.nodes[node].dir)
		c.awaitWell(t)
	}
	kill(0, nil)
	kill(0, last)
	change := l.changer(t, c)
	change("node 0 gets the new program", 0, nil)
	change("node 0 is taken back", 0, last)
	var underMixed []client.Event
	for i := range c.nodes {
		underMixed = f.await(t, l.total())
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
		c.nodes[i].awaitLog(t, "which is normal after an upgrade")
		if strings.Contains(c.nodes[i].log.String(), "lost power") {
			t.Errorf("node %d takes a graceful shutdown of the release for a loss of power", i)
		}
	}
	dial(t, c.nodes[0].addr).must(t, "ECLUSTER", "UPGRADE")
	f.await(t, l.total()+100)
	l.stop()
	l.wantEachOnce(t, "the follower", f.await(t, l.total()))
	l.wantResumed(t, c.nodes[0], underOld)
	l.wantResumed(t, c.nodes[1], underMixed)
	wantChainInOrder(t, 100, c.nodes[2:], c.nodes[:])
	for _, n := range c.nodes {
		l.check(t, n)
		if events, err := dial(t, n.addr).scanStream("trimmed", ""); err != nil || len(events) != 1 {
			t.Errorf("the trimmed stream has %d events at %s, want 1: %v", len(events), n.addr, err)
		}
	}
	dealt, _ := dial(t, c.nodes[1].addr).must(t, "EGREAD", "billing", "worker", "BLOCK", "0").Get("events")
	if len(dealt.Elems) != 1 {
		t.Errorf("the group hands out %v, want the event that is not trimmed", dealt)
	}
}

// TestUpgrade_Format5Release upgrades a cluster of that release node by node, takes a node back after all were new,
// and appends all the time. Tags and conditions work across the releases. Only ECLUSTER UPGRADE, once all nodes are
// new, brings the features of format 6 and closes the way back.
func TestUpgrade_Format5Release(t *testing.T) {
	last := buildRelease(t, format5Release)
	c := newCluster(t)
	for i := range c.nodes {
		c.launchBy(t, last, i, freeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.awaitWell(t)
	claim := strings.Fields("ETAPPEND UNLESS TAG seat:1 {hall} {hall}seats Sold TAG seat:1")
	keep := strings.Fields("EKEEP STREAM story MAXLEN 1")
	erase := strings.Fields("ETRIM story MAXLEN 1 ERASE")
	dial(t, c.nodes[0].addr).must(t, claim...)
	c.wantEvents(t, 0)
	l := startAppends(t, c)
	change := l.changer(t, c)
	for i := range c.nodes {
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
		for _, n := range c.nodes {
			n.wantError(t, claim, "MATCHED")
		}
		if i < len(c.nodes)-1 { // too early: a node is still old
			c.nodes[i].wantReply(t, "UPGRADE", "OK")
			c.nodes[i].wantError(t, keep, "UNAVAILABLE", "needs format 6", fmt.Sprint("node ", i+1))
			c.nodes[i].wantError(t, erase, "UNAVAILABLE", "needs format 7", fmt.Sprint("node ", i+1))
		}
	}
	for _, n := range c.nodes {
		n.wantError(t, keep, "UNAVAILABLE", "needs format 6", "ECLUSTER UPGRADE")
	}
	awaitStatusText(t, c.nodes[0], "ECLUSTER UPGRADE moves it to format 7")
	change("node 2 is taken back though all were new", 2, last)
	change("node 2 gets the new program again", 2, nil)

	c.upgrade(t)
	db := dial(t, c.nodes[2].addr)
	db.must(t, keep...)
	db.must(t, erase...)
	eventually(t, "the policy has trimmed the stream", func() bool {
		events, err := db.scanStream("story", "")
		return err == nil && len(events) == 1
	})
	c.nodes[2].stop(t)
	c.launchBy(t, last, 2, c.nodes[2].addr, c.nodes[2].dir)
	c.nodes[2].wantEnd(t, 1, "the format is not known to this version: it is 7, expected 1 to 5")
	c.launchBy(t, nil, 2, c.nodes[2].addr, c.nodes[2].dir)
	c.awaitWell(t)
	l.stop()
	for _, n := range c.nodes {
		l.check(t, n)
	}
}

// TestUpgrade_Format6Release upgrades a cluster of that release and its archive. The features of format 6 work all the
// time. That release opens the store and restores the archive until ECLUSTER UPGRADE, and refuses both afterwards.
func TestUpgrade_Format6Release(t *testing.T) {
	last := buildRelease(t, format6Release)
	c, archive := newCluster(t), t.TempDir()
	c.args = []string{"--set", "backup.to=" + archive, "--set", "backup.interval_ms=200"}
	for i := range c.nodes {
		c.launchBy(t, last, i, freeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.awaitWell(t)
	l := startAppends(t, c)
	change := l.changer(t, c)
	// useFormat6 returns once the archive has a point behind all that it has done.
	useFormat6 := func(n *server, stream string) {
		t.Helper()
		db := dial(t, n.addr)
		db.must(t, "EAPPEND", stream, "Happened")
		db.must(t, "EAPPEND", stream, "Happened")
		db.must(t, "EGROUP", "CREATE", stream, "PREFIX", stream, "TAG", "seat:1")
		db.must(t, "EKEEP", "STREAM", stream, "MAXLEN", "1")
		eventually(t, "the policy has trimmed the stream", func() bool {
			events, err := db.scanStream(stream, "")
			return err == nil && len(events) == 1
		})
		used := time.Now()
		eventually(t, "the archive has that", func() bool {
			waited := time.Since(used)
			state, _ := db.must(t, "ECLUSTER", "STATE").Get("backup")
			age, _ := state.Get("age_ms")
			return time.Duration(age.Int)*time.Millisecond < waited-clocksApart
		})
	}
	// A group acknowledges one event at each stage, and must go on behind it, whichever release has stored that.
	dial(t, c.nodes[0].addr).must(t, "EGROUP", "CREATE", "worker", "PREFIX", "job")
	jobs := 0
	work := func(n *server) {
		t.Helper()
		db := dial(t, n.addr)
		db.must(t, "EAPPEND", "job", "Queued")
		isRead := false
		eventually(t, "the group has stored that the job is done", func() bool { // a new leader may deliver it again
			events, _ := db.must(t, "EGREAD", "worker", "w").Get("events")
			for _, ev := range events.Elems {
				if version, _ := ev.Get("stream_version"); version.Int != int64(jobs) {
					t.Fatalf("the group gets job %d, want %d", version.Int, jobs)
				}
				receipt, _ := ev.Get("receipt")
				db.must(t, "EGACK", "worker", receipt.Text())
				isRead = true
			}
			db.must(t, "EGROUP", "REPLAY", "worker") // answered once the progress is stored
			lag, _ := db.must(t, "EGROUP", "STATE", "worker").Get("lag")
			return isRead && lag.Int == 0
		})
		jobs++
	}
	work(c.nodes[0])
	restore := func(program []string, code int, text string) string {
		t.Helper()
		dir := filepath.Join(t.TempDir(), "restored")
		wantToolIn(t, program, code, text, "restore", archive, dir)
		return dir
	}
	for i := range c.nodes {
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
		if i < len(c.nodes)-1 { // too early: a node is still old
			c.nodes[i].wantReply(t, "UPGRADE", "OK")
		}
		useFormat6(c.nodes[(i+1)%len(c.nodes)], fmt.Sprint("mixed-", i))
		work(c.nodes[i])
	}
	awaitStatus(t, c.nodes[0], 0, "ECLUSTER UPGRADE moves it to format 7")
	eventually(t, "status of that release says that all is well", func() bool {
		code, out, _ := runToolIn(t, last, "status", "--address", c.nodes[0].addr)
		return code == 0 && strings.Contains(out, "store format 6")
	})
	wantToolIn(t, last, 0, "no corruption", "verify", "--dir", restore(last, 0, "copied"))
	change("node 2 is taken back though all were new", 2, last)
	work(c.nodes[2])
	change("node 2 gets the new program again", 2, nil)

	c.upgrade(t)
	work(c.nodes[0])
	for i := range c.nodes {
		change(fmt.Sprintf("node %d is restarted in format 7", i), i, nil)
		work(c.nodes[i])
	}
	useFormat6(c.nodes[0], "upgraded")
	restore(last, 1, "the archive was written by a newer version")
	wantTool(t, 0, "format 7", "dump", filepath.Join(restore(nil, 0, "copied"), "store.state"))
	c.nodes[2].stop(t)
	c.launchBy(t, last, 2, c.nodes[2].addr, c.nodes[2].dir)
	c.nodes[2].wantEnd(t, 1, "the format is not known to this version: it is 7, expected 1 to 6")
	c.launchBy(t, nil, 2, c.nodes[2].addr, c.nodes[2].dir)
	c.awaitWell(t)
	l.stop()
	for _, n := range c.nodes {
		l.check(t, n)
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
	c, archive := newCluster(t), t.TempDir()
	c.args = []string{"--set", "backup.to=" + archive, "--set", "backup.interval_ms=200"}
	for i := range c.nodes {
		c.launchBy(t, last, i, freeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.awaitWell(t)
	dial(t, c.nodes[0].addr).must(t, "EGROUP", "CREATE", "timeouts", "PREFIX", "order-", "AFTER", "100")
	l := startAppends(t, c)
	change := l.changer(t, c)
	for i := range c.nodes {
		order := fmt.Sprint("order-", i)
		dial(t, c.nodes[i].addr).must(t, "EAPPEND", order, "Placed")
		change(fmt.Sprintf("node %d gets the new program", i), i, nil)
		db := dial(t, c.nodes[(i+1)%len(c.nodes)].addr)
		eventually(t, "the timeout of "+order+" comes", func() bool {
			events, _ := db.must(t, "EGREAD", "timeouts", "w", "COUNT", "1").Get("events")
			if len(events.Elems) == 0 {
				return false
			}
			receipt, _ := events.Elems[0].Get("receipt")
			db.must(t, "EGACK", "timeouts", receipt.Text())
			stream, _ := events.Elems[0].Get("stream_id")
			return stream.Text() == order
		})
		position, _ := db.must(t, "ETRIM", order, "MAXLEN", "0", "ERASE").Get("position")
		awaitDeleted(t, db, position.Text(), "NOW")
	}
	eventually(t, "status of the last release says that all is well", func() bool {
		code, _, _ := runToolIn(t, last, "status", "--address", c.nodes[0].addr)
		return code == 0
	})
	change("node 2 is taken back though all were new", 2, last)
	awaitStatusText(t, c.nodes[2], "store format 7")
	l.stop()
	for _, n := range c.nodes {
		l.check(t, n)
	}
	for _, program := range [][]string{last, nil} {
		dir := filepath.Join(t.TempDir(), "restored")
		wantToolIn(t, program, 0, "copied", "restore", archive, dir)
		wantToolIn(t, program, 0, "no corruption", "verify", "--dir", dir)
	}
}

// upgrade sends ECLUSTER UPGRADE until the store has the newest format, and node 2 knows that.
func (c *cluster) upgrade(t *testing.T) {
	t.Helper()
	eventually(t, "the store has format 7", func() bool {
		c.nodes[0].ecluster(t, "UPGRADE") // a leader may not have heard from node 2 yet
		return strings.Contains(c.nodes[0].ecluster(t, ""), "store format 7")
	})
	c.nodes[2].awaitLine(t, "store format 7")
}

// wantError sends a command, and wants an error that contains some texts.
func (s *server) wantError(t *testing.T, command []string, parts ...string) {
	t.Helper()
	reply, err := dial(t, s.addr).Do(command...)
	for _, part := range parts {
		if err != nil || !reply.IsError() || !strings.Contains(reply.Text(), part) {
			t.Fatalf("%q at %s is answered %v, want an error with %q: %v", command, s.addr, reply, part, err)
		}
	}
}

// changer returns a function that stops a node, starts it with a program (nil: the new one), and logs the longest
// request meanwhile.
func (l *appends) changer(t *testing.T, c *cluster) func(what string, node int, program []string) {
	return func(what string, node int, program []string) {
		t.Helper()
		l.longest()
		c.nodes[node].stop(t)
		c.launchBy(t, program, node, c.nodes[node].addr, c.nodes[node].dir)
		c.awaitWell(t)
		t.Logf("%s: the longest request took %v", what, l.longest())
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
	build := exec.Command("../../../.ci/released", commit)
	build.Stderr = &problems
	out, err := build.Output()
	if err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, &problems)
	}
	binary := strings.TrimSpace(string(out))
	return []string{"sh", "-c", `shift; exec "$0" "$@"`, binary}
}

// appends are clients that append to streams of their own, each event once the one before it is there.
type appends struct {
	db      *client.Client
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	slow   time.Duration // the longest request since somebody asked
	counts [appenders]int
}

const (
	appenders     = 8
	appendsPrefix = "upgrade-" // of their streams
)

func startAppends(t *testing.T, c *cluster) *appends {
	t.Helper()
	addresses := []string{c.nodes[0].addr, c.nodes[1].addr, c.nodes[2].addr}
	db, err := client.New(client.Options{Addr: strings.Join(addresses, ",")})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &appends{db: db, cancel: cancel}
	t.Cleanup(l.stop)
	for i := range appenders {
		l.running.Go(func() {
			size := 1
			if i == 0 {
				size = 4 // such a transaction is packed for the nodes that know that form
			}
			for n := 0; ctx.Err() == nil; n += size {
				began := time.Now()
				a, err := appendNumbered(db, fmt.Sprint(appendsPrefix, i), n, size)
				if err != nil || a.Version != uint64(n) {
					t.Errorf("event %d of stream %d is appended as version %d: %v", n, i, a.Version, err)
					return
				}
				l.mu.Lock()
				l.slow, l.counts[i] = max(l.slow, time.Since(began)), n+size
				l.mu.Unlock()
			}
		})
	}
	return l
}

// appendNumbered appends events whose payloads count from first, and returns the result of the first one. The client
// repeats what has failed, for 30 seconds.
func appendNumbered(db *client.Client, stream string, first, count int) (client.Appended, error) {
	events := make([]client.NewEvent, count)
	for i := range events {
		events[i] = client.NewEvent{Stream: stream, Name: "Appended", Payload: fmt.Append(nil, first+i)}
	}
	if count == 1 {
		return db.Append(context.Background(), events[0])
	}
	placed, err := db.AppendTransaction(context.Background(), route.HomeOf(stream), events...)
	if err != nil {
		return client.Appended{}, err
	}
	return placed[0], nil
}

// longest returns how long the longest request since the last call took.
func (l *appends) longest() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	slow := l.slow
	l.slow = 0
	return slow.Round(time.Millisecond)
}

func (l *appends) stop() {
	l.cancel()
	l.running.Wait()
	l.db.Close()
}

// check reads all streams at a node: each event that was acknowledged is there once, and no other.
func (l *appends) check(t *testing.T, s *server) {
	t.Helper()
	db, err := client.New(client.Options{Addr: s.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for i, count := range l.counts {
		n := 0
		for ev, err := range db.ScanStream(context.Background(), fmt.Sprint(appendsPrefix, i), client.ScanOptions{}) {
			if err != nil || string(ev.Payload) != fmt.Sprint(n) {
				t.Fatalf("event %d of stream %d at %s is %q, %v", n, i, s.addr, ev.Payload, err)
			}
			n++
		}
		if n != count || n == 0 {
			t.Errorf("stream %d has %d events at %s, want %d", i, n, s.addr, count)
		}
	}
}

// awaitStatusText waits until status exits with 0 and prints a text. After a restart, a single call may meet a
// hand-over, during which a bucket has no leader.
func awaitStatusText(t *testing.T, s *server, text string) {
	t.Helper()
	eventually(t, "status succeeds and says: "+text, func() bool {
		code, stdout, _ := runTool(t, "status", "--address", s.addr)
		return code == 0 && strings.Contains(stdout, text)
	})
}
