package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"sierradb/internal/testkit/servertest"
)

// Syncs of a running server that fail, hang or are slow. strace attaches to the process, and changes its system calls.

const (
	// attachMax is how long strace may take to attach to all threads of a server.
	attachMax = 20 * time.Second
	// hangNoticed is after how long other nodes serve the clients of a node whose syncs hang.
	hangNoticed = 3 * time.Second
	// serviceMax is how long new appends are tried through that node afterwards.
	serviceMax = 20 * time.Second
)

// errNoPtrace is the remedy if strace is there and does not work.
var errNoPtrace = errors.New("ptrace is not permitted here: a container needs --cap-add SYS_PTRACE, and the setting " +
	"kernel.yama.ptrace_scope must allow it")

// checkStrace returns an error unless strace can trace a program that it starts.
func checkStrace(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, "strace", "-qq", "-e", "trace=none", "true").CombinedOutput()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("strace is not installed: apt-get install strace")
	case err != nil:
		return straceFailure(string(out))
	}
	return nil
}

// straceFailure explains the output of a strace that has failed.
func straceFailure(output string) error {
	if strings.Contains(strings.ToLower(output), "ptrace") {
		return fmt.Errorf("%w; strace says: %s", errNoPtrace, strings.TrimSpace(output))
	}
	return fmt.Errorf("strace has failed: %s", strings.TrimSpace(output))
}

// tamper changes each sync of the server as an injection of strace says, until the server is killed or released.
func (s *server) tamper(ctx context.Context, injection string) error {
	pid := strconv.Itoa(s.life.Cmd.Process.Pid)
	tracer, err := servertest.Start(exec.Command("strace", "-f", "-qq", "-o", "/dev/null", "-p", pid,
		"-e", "trace=fdatasync,fsync", "-e", "inject=fdatasync,fsync:"+injection), s.log+".strace")
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.tracer = tracer
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, attachMax)
	defer cancel()
	if err := tracer.Await(ctx, func() error { return allTraced(pid) }); err != nil {
		s.release()
		return errors.Join(straceFailure(tracer.LastWords()), ctx.Err())
	}
	return nil
}

// allTraced returns an error unless each thread of a process has a tracer.
func allTraced(pid string) error {
	threads, err := filepath.Glob(filepath.Join("/proc", pid, "task", "*", "status"))
	if err != nil || len(threads) == 0 {
		return errors.Join(err, fmt.Errorf("process %s has no threads", pid))
	}
	for _, thread := range threads {
		status, err := os.ReadFile(thread)
		if err != nil || strings.Contains(string(status), "TracerPid:\t0\n") {
			return errors.Join(err, fmt.Errorf("%s shows no tracer", thread))
		}
	}
	return nil
}

// release ends the tracer of the server, if it has one. Syncs that hang go on.
func (s *server) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tracer != nil {
		s.tracer.Kill()
		s.tracer = nil
	}
}

// tamper changes the syncs of a node, once all replicas do their part: a server rightly refuses to start on a disk
// whose syncs fail.
func (r *round) tamper(node int, injection string) error {
	if r.fragile {
		return errSkipped
	}
	if err := r.cluster.whole(r.ctx); err != nil {
		return err
	}
	err := r.cluster.servers[node].tamper(r.ctx, injection)
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, errNoPtrace) {
		r.once("no sync fails or hangs: " + err.Error())
		return errSkipped
	}
	return err
}

// failSyncs lets all syncs of a node fail. The others must keep serving, and the node must forward the requests of its
// clients to them. Its replicas rejoin when it restarts.
func failSyncs(r *round, node int) ([]int, error) {
	if err := r.tamper(node, "error=EIO"); err != nil {
		return nil, err
	}
	r.cluster.servers[node].broken = true
	return nil, r.awaitRecovery("sync-fails", time.Now(), r.cluster.others())
}

// hangSyncs lets all syncs of a node hang. The others must go on, and after a while also serve the clients of the node.
func hangSyncs(r *round, node int) ([]int, error) {
	if err := r.tamper(node, fmt.Sprint("delay_enter=", (10*time.Minute).Microseconds())); err != nil {
		return nil, err
	}
	if err := r.awaitRecovery("sync-hangs", time.Now(), r.cluster.others(node)); err != nil {
		return nil, err
	}
	rest(r.ctx, hangNoticed) // by now a sync of each bucket hangs
	// The node counts that time in ticks, which strace stretches, and an append that comes too early may time out.
	return nil, r.insistOnAppends(serviceMax, []int{node})
}
