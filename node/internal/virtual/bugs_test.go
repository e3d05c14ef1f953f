package virtual

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"sierradb/sim/mutants"
)

// TestPlantedBugs runs a test with each bug in a child process, where that test has to fail.
func TestPlantedBugs(t *testing.T) {
	const isChild = "SIERRADB_TEST_CHILD"
	for _, bug := range []struct {
		name    string
		test    func(*run)
		failure string
	}{
		{"copy-evicts-original", copyNeverRejoins, "was not refused as a copy"},
		{"copy-asks-nobody", copyNeverRejoins, "was not refused as a copy"},
		{"copy-is-not-marked", copyNeverRejoins, "was not refused as a copy"},
		{"restart-is-a-copy", restartIsNoCopy, "is marked as a copy"},
		{"copies-refuse-original", oldMachinesReturn, "is marked as a copy"},
		{"restart-believes-stranger", restartBesideStaging, "is a copy"},
		{"common-peer-counts-for-nothing", copyGetsInThroughOneNode, "still runs"},
		{"restart-hides-copy", majorityIsRolledBack, "has taken a report"},
	} {
		t.Run(bug.name, func(t *testing.T) {
			mutants.Plant(t, bug.name)
			if os.Getenv(isChild) != "" {
				eachSeed(t, bug.test)
				return
			}
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name(), "-test.failfast", "-runs", "100")
			child.Env = append(os.Environ(), isChild+"=1")
			if out, err := child.CombinedOutput(); err == nil || !strings.Contains(string(out), bug.failure) {
				t.Errorf("no run has failed with %q:\n%s", bug.failure, out)
			}
		})
	}
}
