// Package servertest starts real servers and talks to them as clients do. Measurements and tests of the whole program
// share it.
package servertest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Server is the import path of the server.
const Server = "sierradb/cmd/sierradb"

// Build builds a program of the module that the working directory is in, with more options of go build if there are
// any.
func Build(ctx context.Context, to, path string, options ...string) error {
	args := append([]string{"build", "-o", to}, options...)
	if out, err := exec.CommandContext(ctx, "go", append(args, path)...).CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", path, err, out)
	}
	return nil
}

// Environ returns the environment of this process without settings of a server.
func Environ() []string {
	var env []string
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "SIERRADB_") {
			env = append(env, v)
		}
	}
	return env
}

// A Process is a program that was started.
type Process struct {
	Cmd    *exec.Cmd     // its ProcessState says how the process ended, once Exited is closed
	Exited chan struct{} // closed when the process has ended
	log    string
}

// Start starts a program, which ends with this one at the latest. Without an environment the program gets that of
// [Environ]. Its output is added to the file log, and it runs in the folder of that file, where no configuration lies.
// If log is "", cmd says what to do with the output and where to run.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	if cmd.Env == nil {
		cmd.Env = Environ()
	}
	if log != "" {
		cmd.Dir = filepath.Dir(log)
		if err := os.MkdirAll(cmd.Dir, 0o700); err != nil {
			return nil, fmt.Errorf("make the folder of a process: %w", err)
		}
		out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, fmt.Errorf("open the log of a process: %w", err)
		}
		defer out.Close() // the process has its own handle
		cmd.Stdout, cmd.Stderr = out, out
	}
	endWithParent(cmd)
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", cmd.Path, err)
	}
	p := &Process{Cmd: cmd, Exited: make(chan struct{}), log: log}
	go func() {
		cmd.Wait() // how it ended stands in ProcessState
		close(p.Exited)
	}()
	return p, nil
}

// Await calls ask, which asks the server for something, until that returns no error. It gives up when the process or
// ctx ends.
func (p *Process) Await(ctx context.Context, ask func() error) error {
	for {
		err := ask()
		if err == nil {
			return nil
		}
		select {
		case <-p.Exited:
			return fmt.Errorf("%s ended: %s", p.Cmd.Path, p.LastWords())
		case <-ctx.Done():
			return fmt.Errorf("%s does not answer (%w): %s", p.Cmd.Path, err, p.LastWords())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Ended reports whether the process has ended, for which it waits so long at most.
func (p *Process) Ended(within time.Duration) bool {
	select {
	case <-p.Exited:
		return true
	default:
	}
	select {
	case <-p.Exited:
		return true
	case <-time.After(within):
		return false
	}
}

// Signal sends a signal. A process that has ended gets none.
func (p *Process) Signal(sig os.Signal) {
	p.Cmd.Process.Signal(sig) // an error means that the process has ended
}

// Kill ends the process without warning, and waits until it is gone.
func (p *Process) Kill() {
	p.Signal(os.Kill)
	<-p.Exited
}

// LastWords returns the end of the log, from the last panic on if there is one.
func (p *Process) LastWords() string {
	if p.log == "" {
		return ""
	}
	b, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	if at := bytes.LastIndex(b, []byte("panic: ")); at >= 0 {
		return string(b[at:min(len(b), at+3000)])
	}
	return strings.TrimSpace(string(b[max(0, len(b)-2000):]))
}

// Memory returns a field of the process's status in bytes: VmRSS is the memory that it has now, VmHWM the most that it
// ever had.
func (p *Process) Memory(field string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	return parseMemory(string(status), field+":")
}

// parseMemory parses a line of proc_pid_status(5), whose sizes are in KiB.
func parseMemory(status, name string) (int64, error) {
	for line := range strings.Lines(status) {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == name && fields[2] == "kB" {
			kib, err := strconv.ParseInt(fields[1], 10, 64)
			return kib << 10, err
		}
	}
	return 0, fmt.Errorf("no %s in the status of the process", name)
}
