package upgrade

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// lastRelease is the commit of version 0.11.0.
const lastRelease = "482eb942"

// A program is a command that runs a release in place of the program that follows it on the command line.
type program = []string

// thisRelease runs the program under test.
var thisRelease program

// buildLastRelease builds that release from the history of this repository, unless it is cached.
func buildLastRelease(t *testing.T) program {
	t.Helper()
	if os.Getenv("SIERRADB_UPGRADE") == "" {
		t.Skip("needs the last release, which takes a minute to build: set SIERRADB_UPGRADE=1, as CI does")
	}
	var problems strings.Builder
	build := exec.Command("../../../../.ci/released", lastRelease)
	build.Stderr = &problems
	out, err := build.Output()
	if err != nil {
		t.Fatalf("build %s: %v\n%s", lastRelease, err, &problems)
	}
	return programAt(strings.TrimSpace(string(out)))
}

func programAt(path string) program { return program{"sh", "-c", `shift; exec "$0" "$@"`, path} }
