package clients

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

// TestPackages runs the tests of the packages for other languages and frameworks, which start servers of their own:
// lost replies, a server that is killed while a projection reads, and the lines of their READMEs.
func TestPackages(t *testing.T) {
	pytest := []string{os.Getenv("SIERRADB_E2E_PYTHON"), "-m", "pytest", "-q", "-p", "no:cacheprovider"}
	typescript := os.Getenv("SIERRADB_E2E_TYPESCRIPT")
	for _, pkg := range []struct {
		name, dir string
		command   []string
	}{
		{"python", "../../../../clients/python", pytest},
		{"eventsourcing", "../../../../clients/eventsourcing", pytest},
		{"typescript", typescript, []string{"npm", "test"}},
		{"emmett", filepath.Join(typescript, "../emmett"), []string{"npm", "test"}},
	} {
		t.Run(pkg.name, func(t *testing.T) {
			e2e.NeedClients(t)
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 35*e2e.Patience)
			defer cancel()
			cmd := exec.CommandContext(ctx, pkg.command[0], pkg.command[1:]...)
			cmd.Dir, cmd.Env = pkg.dir, append(servertest.Environ(), "SIERRADB="+e2e.Binary(t))
			cmd.WaitDelay = time.Second // children of npm may live on and keep its output open
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v: %v\n%s", pkg.command, err, out)
			}
		})
	}
}
