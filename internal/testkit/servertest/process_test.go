package servertest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// patience is how long a test waits for what should take milliseconds.
const patience = 30 * time.Second

func TestProcess(t *testing.T) {
	t.Setenv("SIERRADB_DIR", "must not reach the process")
	log := filepath.Join(t.TempDir(), "new", "log")
	start := func(script string) *Process {
		t.Helper()
		p, err := Start(exec.Command("sh", "-c", script), log)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		return p
	}
	p := start(`echo "first in $PWD$SIERRADB_DIR"; exec sleep 1000`)
	want := "first in " + filepath.Dir(log)
	if err := p.Await(t.Context(), func() error {
		if p.LastWords() != want {
			return errors.New("no first word")
		}
		return nil
	}); err != nil {
		t.Fatalf("%v, want %q", err, want)
	}
	if p.Ended(0) {
		t.Error("a process that runs has ended")
	}
	if n, err := p.Memory("VmHWM"); runtime.GOOS == "linux" && (err != nil || n < 1<<10) {
		t.Errorf("the process had %d bytes at most, %v", n, err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.Await(ended, func() error { return errors.New("not yet") }); err == nil ||
		!strings.Contains(err.Error(), "does not answer (not yet): first") {
		t.Errorf("Await = %v, want the last answer and the log", err)
	}
	p.Signal(syscall.SIGTERM)
	if !p.Ended(patience) || p.Cmd.ProcessState.Success() {
		t.Errorf("after SIGTERM: %v", p.Cmd.ProcessState)
	}

	p = start(`echo "panic: second"; exit 3`)
	err := p.Await(t.Context(), func() error { return errors.New("not yet") })
	if err == nil || !strings.HasSuffix(err.Error(), "ended: panic: second\n") || !p.Ended(0) ||
		p.Cmd.ProcessState.ExitCode() != 3 {
		t.Errorf("Await = %v, %v; want the panic and exit code 3", err, p.Cmd.ProcessState)
	}
	if b, err := os.ReadFile(log); err != nil || !strings.HasPrefix(string(b), want) {
		t.Errorf("the log of the first process is gone: %q, %v", b, err)
	}
}

func TestFreeAddresses_DifferBetweenProcesses(t *testing.T) {
	var all []string
	pools := make([]portPool, 2) // both begin at the same block
	for i := range 4 {
		free, err := pools[i%2].take(60)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, free...)
	}
	slices.Sort(all)
	if n := len(slices.Compact(all)); n != 240 {
		t.Errorf("%d of 240 addresses differ", n)
	}
}

func TestParseMemory(t *testing.T) {
	f := func(status, name string, want int64) {
		t.Helper()
		if got, err := parseMemory(status, name); got != want || (err != nil) != (want == 0) {
			t.Errorf("parseMemory(%q, %s) = %d, %v, want %d", status, name, got, err, want)
		}
	}
	const status = "Name:\tVmRSS: 5 kB\nVmHWM:\t    2048 kB\nVmRSS:\t       3 kB\n"
	f(status, "VmRSS:", 3<<10)
	f(status, "VmHWM:", 2<<20)
	f(status, "VmSwap:", 0)
	f("VmRSS: many kB\n", "VmRSS:", 0)
}
