package e2e

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"sierradb/internal/testkit/slowtest"
)

// TestSIGTERM_Drains ends a server while it is written to. What it answered is
// stored, and it leaves with exit code 0.
func TestSIGTERM_Drains(t *testing.T) {
	s := start(t, "", "--config", writeConfig(t, smallSegments))
	l := newLedger()
	var counter atomic.Int64
	var writers []*writer
	var wg sync.WaitGroup
	for i := range 3 {
		w := &writer{number: i, c: dial(t, s.addr), next: make(map[streamName]int64),
			counter: func() int { return int(counter.Add(1)) }}
		writers = append(writers, w)
		wg.Go(func() { w.run(func() bool { return true }) })
	}
	// A writer sends its next pipeline only when the last one is answered. That has fewer than 8 numbers for each command.
	eventually(t, "a pipeline is answered", func() bool { return counter.Load() > 3*8*pipelineMax })
	s.Signal(syscall.SIGTERM)
	if code := s.exitCode(t); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
	wg.Wait()
	for _, w := range writers {
		if w.err != nil {
			t.Errorf("writer %d: %v", w.number, w.err)
		}
		l.add(w.sent)
	}
	if l.acked() == 0 {
		t.Fatal("nothing was acknowledged before the signal")
	}
	again := s.restart(t)
	d, err := dumpStore(dial(t, again.addr), defaultPartitions)
	if err != nil {
		t.Fatal(err)
	}
	if faults := l.check(d); len(faults) > 0 {
		t.Errorf("%d faults\n%s", len(faults), first(faults))
	}
	t.Logf("%d events acknowledged, %d of unknown fate", l.acked(), len(l.byID)-l.acked())
}

// drainedInVain is what a server logs that has waited for its clients as long as it may.
const drainedInVain = "connections were closed before they took all replies"

// TestSIGTERM_Idle wants a server with idle clients to leave at once.
func TestSIGTERM_Idle(t *testing.T) {
	s := start(t, "")
	c := dial(t, s.addr)
	c.must(t, "PING")
	s.stop(t)
	if strings.Contains(s.log.String(), drainedInVain) {
		t.Error("the server has waited for an idle client")
	}
	if _, err := c.Next(); err == nil {
		t.Error("the connection of an idle client is still open")
	}
}

// TestSIGTERM_Twice wants a second signal to end a server whose clients won't
// take their answers.
func TestSIGTERM_Twice(t *testing.T) {
	s := start(t, "")
	c := dial(t, s.addr)
	for range 50 {
		c.must(t, "EAPPEND", "big", "Filled", "PAYLOAD", strings.Repeat("p", 64<<10))
	}
	for range 20 {
		c.Add("ESCAN", "big", "-", "+")
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Next(); err != nil { // the server has the pipeline, and no socket buffer holds the other replies
		t.Fatal(err)
	}
	began := time.Now()
	s.Signal(syscall.SIGTERM)
	eventually(t, "the signal is heard", func() bool { return strings.Contains(s.log.String(), "stopping; another") })
	<-time.After(600 * time.Millisecond) // sooner, it is taken for the first again
	s.Signal(syscall.SIGTERM)
	isInTime := time.Since(began) < 2*time.Second // on a stalled machine, the server may end its wait first
	if code := s.exitCode(t); isInTime && (code != 1 || strings.Contains(s.log.String(), drainedInVain)) {
		t.Errorf("exit code %d, want 1 without a wait for the client:\n%s", code, s.log.String())
	}
	again := s.restart(t)
	if v := dial(t, again.addr).must(t, "ESVER", "big"); v.Int != 49 {
		t.Errorf("ESVER big = %v after 50 acknowledged events, want 49", v)
	}
}

// TestSIGTERM_Repeated wants a signal that is sent twice, as timeout(1) does, to
// end the server in order.
func TestSIGTERM_Repeated(t *testing.T) {
	slowtest.Skip(t)
	s := start(t, "")
	c := dial(t, s.addr)
	for range 50 {
		c.must(t, "EAPPEND", "big", "Filled", "PAYLOAD", strings.Repeat("p", 64<<10))
	}
	for range 20 { // what no socket buffer holds
		c.Add("ESCAN", "big", "-", "+")
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		if _, err := c.Next(); err != nil {
			t.Fatalf("reply %d: %v", i, err)
		}
		if i == 0 { // the server has the pipeline: what it has not read when it stops gets no reply
			s.Signal(syscall.SIGTERM)
			s.Signal(syscall.SIGTERM)
		}
	}
	if code := s.exitCode(t); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

// TestSecondProcess wants a directory to have one server, and the other to say
// who has it.
func TestSecondProcess(t *testing.T) {
	s := start(t, "")
	c := dial(t, s.addr)
	c.must(t, "EAPPEND", "s", "First")
	second := launch(t, s.dir)
	if code := second.exitCode(t); code != 1 {
		t.Errorf("exit code of the second server %d, want 1", code)
	}
	log, pid := second.log.String(), strconv.Itoa(s.Cmd.Process.Pid)
	if !strings.Contains(log, pid) || !strings.Contains(log, s.dir) {
		t.Errorf("the second server says %q, want directory %s and pid %s in it", log, s.dir, pid)
	}
	if v := c.must(t, "ESVER", "s"); v.Int != 0 {
		t.Errorf("ESVER s = %v after the second server left, want 0", v)
	}
	s.Kill()
	s.restart(t).stop(t) // the lock died with its process
}

// TestAddressInUse wants a clear refusal, and nothing left behind.
func TestAddressInUse(t *testing.T) {
	s := start(t, "")
	dir := filepath.Join(t.TempDir(), "data")
	second := launchAt(t, s.addr, dir)
	if code := second.exitCode(t); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	if log := second.log.String(); !strings.Contains(log, "address already in use") || !strings.Contains(log, s.addr) {
		t.Errorf("the second server says %q, want the address %s and that it is in use", log, s.addr)
	}
	start(t, dir).stop(t)
}

// TestClusterAddressInUse wants the setting to be named that is wrong, and no other.
func TestClusterAddressInUse(t *testing.T) {
	s := start(t, "")
	second := launch(t, filepath.Join(t.TempDir(), "data"), "--node-count", "3", "--cluster-address", s.addr)
	if code := second.exitCode(t); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	log := second.log.String()
	if !strings.Contains(log, "listen on "+s.addr+": address already in use") ||
		!strings.Contains(log, "choose another with --cluster-address") || strings.Contains(log, "--client-address") {
		t.Errorf("the second server says\n%s\nwant its address, and --cluster-address as the only advice", log)
	}
}

// TestClientPort_Free: a node of a cluster may serve its clients at any free port, and tells the others which.
func TestClientPort_Free(t *testing.T) {
	s := launchAt(t, "127.0.0.1:0", filepath.Join(t.TempDir(), "data"), "--node-count", "3",
		"--cluster-address", "127.0.0.1:0")
	s.awaitLog(t, "waiting for the other nodes of a new cluster")
	s.stop(t)
}

// TestConfiguration_Refused wants a wrong configuration to be told in full
// before anything is touched.
func TestConfiguration_Refused(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		dir := filepath.Join(t.TempDir(), "data")
		s := launch(t, dir, args...)
		if code := s.exitCode(t); code == 0 {
			t.Errorf("%q: exit code 0", args)
		}
		if !strings.Contains(s.log.String(), want) {
			t.Errorf("%q: the server says %q, want %q in it", args, s.log.String(), want)
		}
		if entries, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(entries) > 0 {
			t.Errorf("%q: the server left %v behind, %v", args, entries, err)
		}
	}
	f("no-such-flag", "--no-such-flag")
	f("buckt", "--config", writeConfig(t, "[buckt]\ncount = 4\n"))
	f("bucket.count", "--config", writeConfig(t, "[bucket]\ncount = \"four\"\n"))
	f("nowhere.toml", "--config", filepath.Join(t.TempDir(), "nowhere.toml"))
}

// TestCounts_Fixed wants bucket and partition counts to stay what they were
// when the directory was made.
func TestCounts_Fixed(t *testing.T) {
	s := start(t, "", "--config", writeConfig(t, "[partition]\ncount = 64\n"))
	dial(t, s.addr).must(t, "EAPPEND", "s", "First")
	s.stop(t)
	start(t, s.dir).stop(t) // who says nothing gets what the directory has
	other := launch(t, s.dir, "--set", "partition.count=32")
	if code := other.exitCode(t); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	for _, want := range []string{"partition", "32", "64"} {
		if log := other.log.String(); !strings.Contains(log, want) {
			t.Errorf("the server says %q, want %q in it", log, want)
		}
	}
	if v := dial(t, s.restart(t).addr).must(t, "ESVER", "s"); fmt.Sprint(v.Int) != "0" {
		t.Errorf("ESVER s = %v, want 0", v)
	}
}
