//go:build unix

package server

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/testenv"
)

// logTo returns the wrapper for [launchIn] with which a server logs to a file.
func logTo(file string) []string {
	return []string{"sh", "-c", `log=$1; shift; exec "$@" 2>"$log"`, "sh", file}
}

// pipeForLog makes a named pipe and opens both of its ends. Reading it never waits.
func pipeForLog(t *testing.T) *os.File {
	t.Helper()
	name := filepath.Join(t.TempDir(), "log")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.OpenFile(name, os.O_RDWR|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pipe.Close() })
	return pipe
}

// fillPipe writes to a pipe until nothing more fits.
func fillPipe(t *testing.T, pipe *os.File) {
	t.Helper()
	pipe.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
	for _, size := range []int{4096, 1} {
		for err := error(nil); err == nil; {
			if _, err = pipe.Write(bytes.Repeat([]byte{'x'}, size)); err != nil &&
				!errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatal(err)
			}
		}
	}
}

// TestLog_NobodyReads fills the pipe that the server logs to. Clients must not notice, and SIGTERM ends the server in
// order.
func TestLog_NobodyReads(t *testing.T) {
	slowtest.Skip(t)
	pipe := pipeForLog(t)
	s := e2e.LaunchIn(t, logTo(pipe.Name()), e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"), "--set",
		"limits.connections=5")
	s.AwaitPing(t)
	fillPipe(t, pipe)
	var full []*e2e.Conn
	for refused := false; !refused; { // until there is one too many, which the server logs
		c := e2e.Dial(t, s.Addr)
		full = append(full, c)
		v, err := c.Do("PING")
		refused = strings.Contains(v.String(), "max number of clients")
		if err != nil || len(full) > 5 && !refused {
			t.Fatalf("client %d got %v, %v, want a refusal of the sixth", len(full), v, err)
		}
	}
	for _, c := range full[1:] {
		c.Close()
	}
	s.AwaitPing(t)
	full[0].Must(t, "EAPPEND", "s", "E") // a new connection might still find the closed ones counted
	s.Stop(t)
}

// TestSIGTERM_WhileAFileWaits: a signal ends a start that waits for a file, and a tail whose output nobody reads.
func TestSIGTERM_WhileAFileWaits(t *testing.T) {
	pipe := pipeForLog(t)
	waiting := e2e.Launch(t, filepath.Join(t.TempDir(), "data"), "--users", pipe.Name())
	waiting.AwaitLog(t, "sierradb starts")
	waiting.Signal(syscall.SIGTERM)
	waiting.ExitCode(t)

	s := e2e.Start(t, "")
	e2e.Dial(t, s.Addr).Must(t, "EAPPEND", "s", "E", "PAYLOAD", strings.Repeat("x", 256<<10))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	tail := exec.CommandContext(ctx, e2e.Binary(t), "tail", "--address", s.Addr, "--from", "start", "--json", "s")
	out, err := tail.StdoutPipe()
	if err != nil || tail.Start() != nil {
		t.Fatal("tail does not start: ", err)
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(tail.Process.Signal(syscall.SIGTERM), tail.Wait()); err != nil {
		t.Errorf("tail in the middle of a line: %v", err)
	}
}

// TestLog_CrashWithoutReader: a crash ends the process, also if the pipe for its last words is full. SIGQUIT ends a
// program of Go as a panic does.
func TestLog_CrashWithoutReader(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux can open a pipe a second time")
	}
	pipe := pipeForLog(t)
	s := e2e.LaunchIn(t, logTo(pipe.Name()), e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	s.AwaitPing(t)
	fillPipe(t, pipe)
	s.Signal(syscall.SIGQUIT)
	if code := s.ExitCode(t); code != 2 {
		t.Errorf("exit code %d, want 2", code)
	}
}

// TestLog_ReaderIsGone closes the pipe that the server logs to, as the end of a shipper does.
func TestLog_ReaderIsGone(t *testing.T) {
	pipe := pipeForLog(t)
	s := e2e.LaunchIn(t, logTo(pipe.Name()), e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	s.AwaitPing(t)
	pipe.Close()
	s.Signal(syscall.SIGHUP) // is worth a line
	e2e.Dial(t, s.Addr).Must(t, "EAPPEND", "s", "E")
	s.Stop(t)
}

// TestLog_DiskFull logs to a device that is always full.
func TestLog_DiskFull(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		testenv.Missing(t, "there is no /dev/full here")
	}
	s := e2e.LaunchIn(t, logTo("/dev/full"), e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	s.AwaitPing(t)
	e2e.Dial(t, s.Addr).Must(t, "EAPPEND", "s", "E")
	s.Stop(t)
}

// TestLog_LastLines wants the reason in the log of a server that can't start, and the last line in that of one that
// ends.
func TestLog_LastLines(t *testing.T) {
	pipe := pipeForLog(t)
	read := func() string {
		t.Helper()
		if _, err := pipe.Write([]byte{0}); err != nil { // marks the end of what is there
			t.Fatal(err)
		}
		log, err := bufio.NewReader(pipe).ReadString(0)
		if err != nil {
			t.Fatalf("read the log: %v", err)
		}
		return strings.TrimSuffix(log, "\x00")
	}
	s := e2e.LaunchIn(t, logTo(pipe.Name()), e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	s.AwaitPing(t)
	second := e2e.LaunchIn(t, logTo(pipe.Name()), s.Addr, filepath.Join(t.TempDir(), "data"))
	if code := second.ExitCode(t); code != 1 {
		t.Errorf("exit code %d of a server without an address, want 1", code)
	}
	if log := read(); !strings.Contains(log, "address already in use") {
		t.Errorf("the log does not say why the server ended:\n%s", log)
	}
	s.Stop(t)
	if log := read(); !strings.HasSuffix(log, "msg=stopped\n") {
		t.Errorf("the log ends with\n%s\nwant that the server has stopped", log)
	}
}
