package e2e

import (
	"bytes"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/internal/testkit/servertest"
)

// WantToolIn is WantTool with keys, which the tool must not print. It returns the standard output.
func WantToolIn(t *testing.T, keys []string, want int, text string, args ...string) string {
	t.Helper()
	code, stdout, stderr := RunToolIn(t, keys, args...)
	if code != want || !strings.Contains(stdout+stderr, text) || strings.Contains(stdout+stderr, S3Secret) {
		t.Fatalf("%v: exit code %d, want %d and %q, and no key\n%s%s", args, code, want, text, stdout, stderr)
	}
	return stdout
}

func AwaitStatus(t *testing.T, s *Server, code int, text string) {
	t.Helper()
	Eventually(t, "status says "+text, func() bool {
		got, out, _ := RunTool(t, "status", "--address", s.Addr)
		return got == code && strings.Contains(out, text)
	})
}

// SplitInPlace gives a server 32 buckets, and starts it again at its address.
func SplitInPlace(t *testing.T, old *Server) *Server {
	old.Stop(t)
	to := filepath.Join(t.TempDir(), "split")
	WantTool(t, 0, "", "restore", "--set", "bucket.count=32", old.Dir, to)
	s := LaunchAt(t, old.Addr, to, old.Args...)
	s.AwaitPing(t)
	return s
}

// RunTool runs a subcommand of the binary and returns its exit code and output.
func RunTool(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	return RunToolIn(t, nil, args...)
}

// RunToolIn runs a subcommand through another command: see LaunchIn.
func RunToolIn(t *testing.T, wrapper []string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, text bytes.Buffer
	line := slices.Concat(wrapper, []string{Binary(t)}, args)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = servertest.Environ(), t.TempDir(), &out, &text
	var exit *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
		t.Fatalf("%v: %v", args, err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), text.String()
}

// WantTool runs a subcommand and wants an exit code, and a text in its output.
func WantTool(t *testing.T, want int, text string, args ...string) {
	t.Helper()
	code, stdout, stderr := RunTool(t, args...)
	if code != want || !strings.Contains(stdout+stderr, text) {
		t.Errorf("%v: exit code %d, want %d and %q\n%s%s", args, code, want, text, stdout, stderr)
	}
}
