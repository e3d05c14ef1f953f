package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/internal/testkit/servertest"
)

// Program builds a command of this module.
func Program(t *testing.T, path string) string {
	t.Helper()
	out := filepath.Join(t.TempDir(), filepath.Base(path))
	if err := Build(out, path); err != nil {
		t.Fatal(err)
	}
	return out
}

// A Command is a process that a test started beside its server; it ends with the test.
type Command struct {
	*servertest.Process
	t      *testing.T
	Stdout LogBuffer
	Stderr LogBuffer
}

func Run(t *testing.T, path string, args ...string) *Command {
	t.Helper()
	p := &Command{t: t}
	cmd := exec.Command(path, args...)
	cmd.Stdout, cmd.Stderr = &p.Stdout, &p.Stderr
	var err error
	if p.Process, err = servertest.Start(cmd, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.End(os.Kill)
		if strings.Contains(p.Stderr.String(), "WARNING: DATA RACE") {
			t.Error("the race detector found something in", p.Cmd)
		}
		if t.Failed() {
			t.Logf("%s wrote\n%s%s", p.Cmd, p.Stdout.String(), p.Stderr.String())
		}
	})
	return p
}

// End sends a signal and returns the exit code.
func (p *Command) End(sig os.Signal) int {
	p.Signal(sig)
	return p.Code()
}

func (p *Command) Code() int {
	p.t.Helper()
	if !p.Ended(Patience) {
		p.Kill()
		p.t.Errorf("%s did not end", p.Cmd)
	}
	return p.Cmd.ProcessState.ExitCode()
}
