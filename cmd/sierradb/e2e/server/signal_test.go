package server

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// drainedInVain is what a server logs that has waited for its clients as long as it may.
const drainedInVain = "connections were closed before they took all replies"

// TestSIGTERM_Idle wants a server with idle clients to leave at once.
func TestSIGTERM_Idle(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	c.Must(t, "PING")
	s.Stop(t)
	if strings.Contains(s.Log.String(), drainedInVain) {
		t.Error("the server has waited for an idle client")
	}
	if _, err := c.Next(); err == nil {
		t.Error("the connection of an idle client is still open")
	}
}

// TestSIGTERM_Twice wants a second signal to end a server whose clients won't
// take their answers.
func TestSIGTERM_Twice(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	for range 50 {
		c.Must(t, "EAPPEND", "big", "Filled", "PAYLOAD", strings.Repeat("p", 64<<10))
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
	e2e.Eventually(t, "the signal is heard", func() bool {
		return strings.Contains(s.Log.String(), "stopping; another")
	})
	<-time.After(600 * time.Millisecond) // sooner, it is taken for the first again
	s.Signal(syscall.SIGTERM)
	isInTime := time.Since(began) < 2*time.Second // on a stalled machine, the server may end its wait first
	if code := s.ExitCode(t); isInTime && (code != 1 || strings.Contains(s.Log.String(), drainedInVain)) {
		t.Errorf("exit code %d, want 1 without a wait for the client:\n%s", code, s.Log.String())
	}
	again := s.Restart(t)
	if v := e2e.Dial(t, again.Addr).Must(t, "ESVER", "big"); v.Int != 49 {
		t.Errorf("ESVER big = %v after 50 acknowledged events, want 49", v)
	}
}

// TestSIGTERM_Repeated wants a signal that is sent twice, as timeout(1) does, to
// end the server in order.
func TestSIGTERM_Repeated(t *testing.T) {
	slowtest.Skip(t)
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	for range 50 {
		c.Must(t, "EAPPEND", "big", "Filled", "PAYLOAD", strings.Repeat("p", 64<<10))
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
	if code := s.ExitCode(t); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

// TestSecondProcess wants a directory to have one server, and the other to say
// who has it.
func TestSecondProcess(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	c.Must(t, "EAPPEND", "s", "First")
	second := e2e.Launch(t, s.Dir)
	if code := second.ExitCode(t); code != 1 {
		t.Errorf("exit code of the second server %d, want 1", code)
	}
	log, pid := second.Log.String(), strconv.Itoa(s.Cmd.Process.Pid)
	if !strings.Contains(log, pid) || !strings.Contains(log, s.Dir) {
		t.Errorf("the second server says %q, want directory %s and pid %s in it", log, s.Dir, pid)
	}
	if v := c.Must(t, "ESVER", "s"); v.Int != 0 {
		t.Errorf("ESVER s = %v after the second server left, want 0", v)
	}
	s.Kill()
	s.Restart(t).Stop(t) // the lock died with its process
}

// TestAddressInUse wants a clear refusal, and nothing left behind.
func TestAddressInUse(t *testing.T) {
	s := e2e.Start(t, "")
	dir := filepath.Join(t.TempDir(), "data")
	second := e2e.LaunchAt(t, s.Addr, dir)
	if code := second.ExitCode(t); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	if log := second.Log.String(); !strings.Contains(log, "address already in use") || !strings.Contains(log, s.Addr) {
		t.Errorf("the second server says %q, want the address %s and that it is in use", log, s.Addr)
	}
	e2e.Start(t, dir).Stop(t)
}

// TestClusterAddressInUse wants the setting to be named that is wrong, and no other.
func TestClusterAddressInUse(t *testing.T) {
	s := e2e.Start(t, "")
	second := e2e.Launch(t, filepath.Join(t.TempDir(), "data"), "--node-count", "3", "--cluster-address", s.Addr)
	if code := second.ExitCode(t); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	log := second.Log.String()
	if !strings.Contains(log, "listen on "+s.Addr+": address already in use") ||
		!strings.Contains(log, "choose another with --cluster-address") || strings.Contains(log, "--client-address") {
		t.Errorf("the second server says\n%s\nwant its address, and --cluster-address as the only advice", log)
	}
}

// TestClientPort_Free: a node of a cluster may serve its clients at any free port, and tells the others which.
func TestClientPort_Free(t *testing.T) {
	s := e2e.LaunchAt(t, "127.0.0.1:0", filepath.Join(t.TempDir(), "data"), "--node-count", "3",
		"--cluster-address", "127.0.0.1:0")
	s.AwaitLog(t, "waiting for the other nodes of a new cluster")
	s.Stop(t)
}

// TestConfiguration_Refused wants a wrong configuration to be told in full
// before anything is touched.
func TestConfiguration_Refused(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		dir := filepath.Join(t.TempDir(), "data")
		s := e2e.Launch(t, dir, args...)
		if code := s.ExitCode(t); code == 0 {
			t.Errorf("%q: exit code 0", args)
		}
		if !strings.Contains(s.Log.String(), want) {
			t.Errorf("%q: the server says %q, want %q in it", args, s.Log.String(), want)
		}
		if entries, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(entries) > 0 {
			t.Errorf("%q: the server left %v behind, %v", args, entries, err)
		}
	}
	f("no-such-flag", "--no-such-flag")
	f("buckt", "--config", e2e.WriteConfig(t, "[buckt]\ncount = 4\n"))
	f("bucket.count", "--config", e2e.WriteConfig(t, "[bucket]\ncount = \"four\"\n"))
	f("nowhere.toml", "--config", filepath.Join(t.TempDir(), "nowhere.toml"))
}

// TestCounts_Fixed wants bucket and partition counts to stay what they were
// when the directory was made.
func TestCounts_Fixed(t *testing.T) {
	s := e2e.Start(t, "", "--config", e2e.WriteConfig(t, "[partition]\ncount = 64\n"))
	e2e.Dial(t, s.Addr).Must(t, "EAPPEND", "s", "First")
	s.Stop(t)
	e2e.Start(t, s.Dir).Stop(t) // who says nothing gets what the directory has
	other := e2e.Launch(t, s.Dir, "--set", "partition.count=32")
	if code := other.ExitCode(t); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	for _, want := range []string{"partition", "32", "64"} {
		if log := other.Log.String(); !strings.Contains(log, want) {
			t.Errorf("the server says %q, want %q in it", log, want)
		}
	}
	if v := e2e.Dial(t, s.Restart(t).Addr).Must(t, "ESVER", "s"); fmt.Sprint(v.Int) != "0" {
		t.Errorf("ESVER s = %v, want 0", v)
	}
}
