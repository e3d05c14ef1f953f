//go:build unix

package server

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

// launchTemporary starts a temporary server that has dir as both its working and its temporary directory.
func launchTemporary(t *testing.T, dir string, args ...string) (s *e2e.Server, stdin io.Closer, stdout *bufio.Reader) {
	t.Helper()
	s = new(e2e.Server)
	cmd := exec.Command(e2e.Binary(t), append([]string{"--temporary"}, args...)...)
	cmd.Dir = dir
	cmd.Env = append(servertest.Environ(), "TMPDIR="+dir)
	cmd.Stderr = &s.Log
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if s.Process, err = servertest.Start(cmd, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Kill() })
	return s, stdin, bufio.NewReader(output)
}

func wantEntries(t *testing.T, dir string, want int) {
	t.Helper()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != want {
		t.Errorf("the directory has %v (%v), want %d entries", entries, err, want)
	}
}

func TestTemporary_LeavesNothing(t *testing.T) {
	for name, stop := range map[string]func(*e2e.Server, io.Closer){
		"end of input": func(_ *e2e.Server, stdin io.Closer) { stdin.Close() },
		"signal":       func(s *e2e.Server, _ io.Closer) { s.Signal(syscall.SIGTERM) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s, stdin, stdout := launchTemporary(t, dir)
			address, err := stdout.ReadString('\n')
			if err != nil || !strings.HasPrefix(address, "127.0.0.1:") {
				t.Fatalf("the server prints %q, %v\n%s", address, err, &s.Log)
			}
			e2e.Dial(t, strings.TrimSpace(address)).Must(t, "EAPPEND", "user-1", "Registered")
			wantEntries(t, dir, 1)
			if group, err := syscall.Getpgid(s.Cmd.Process.Pid); err != nil || group == syscall.Getpgrp() {
				t.Errorf("the server is in the process group of the test: %v", err)
			}
			stop(s, stdin)
			if code := s.ExitCode(t); code != 0 {
				t.Errorf("exit code %d\n%s", code, &s.Log)
			}
			wantEntries(t, dir, 0)
		})
	}
}

func TestTemporary_EndsEarly(t *testing.T) {
	f := func(wantCode int, wantLog string, args ...string) {
		t.Helper()
		dir := t.TempDir()
		s, stdin, _ := launchTemporary(t, dir, args...)
		stdin.Close()
		if code := s.ExitCode(t); code != wantCode || !strings.Contains(s.Log.String(), wantLog) {
			t.Errorf("%v: exit code %d\n%s", args, code, &s.Log)
		}
		wantEntries(t, dir, 0)
	}
	f(0, "end of standard input")
	f(1, "missing.users", "--users", "missing.users")
}
