package clients

import (
	"flag"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

var procedureTrials = flag.String("procedures", "selection",
	`the trials of TestProcedures, such as "all planted" or "wrong_trim/forget+behind"`)

// TestProcedures follows the manual's procedures beside a running application, alone and in the middle of each other.
// testdata/procedures has the program, which runs the blocks that the pages print, and the expected effects.
func TestProcedures(t *testing.T) {
	slowtest.Long(t)
	python := e2e.ClientTool(t, "PYTHON")
	e2e.NeedPrograms(t, "bash", "jq")
	t.Parallel()
	client, err := filepath.Abs("../../../../clients/python/src")
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"-B", "../testdata/procedures/run.py", e2e.Binary(t), startPostgres(t).url("postgres")}
	cmd := exec.CommandContext(t.Context(), python, append(args, strings.Fields(*procedureTrials)...)...)
	cmd.Env = append(servertest.Environ(), "PYTHONPATH="+client, "TMPDIR="+t.TempDir(),
		"XDG_RUNTIME_DIR="+e2e.RuntimeDir(t))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v: the flag -procedures repeats a trial", err)
	}
}
