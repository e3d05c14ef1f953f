package e2e

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"sierradb/internal/testkit/testenv"
)

// NamespacesVariable is set only for the run of a test that has namespaces of its own. It names a directory for the
// process ids and logs of that run's machines.
const NamespacesVariable = "SIERRA_MACHINES"

// RerunInNamespaces runs the test again as root, with a network, mounts and process ids of its own. That network
// reaches nothing else, and all processes and files of the run end with it. The run gets some variables,
// each as NAME=VALUE.
func RerunInNamespaces(t *testing.T, variables ...string) {
	isolate := []string{"unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if os.Geteuid() != 0 && os.Getenv("SIERRADB_E2E_SUDO") == "1" {
		isolate = append([]string{"sudo", "--non-interactive"}, isolate...)
	}
	if out, err := exec.Command(isolate[0], append(isolate[1:], "true")...).CombinedOutput(); err != nil {
		testenv.Missing(t, "this test needs root and namespaces: %v: %s", err, out)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	// The shell stays as the first process, which has to collect the servers that have ended.
	args := slices.Concat(isolate[1:], []string{
		"env", "-i", "PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir, NamespacesVariable + "=" + dir,
		"CI=" + os.Getenv("CI"), "LONG_TESTS=" + os.Getenv("LONG_TESTS"), "SIERRADB_E2E_BINARY=" + Binary(t),
	}, variables, []string{
		"bash", "-c", `mount -t tmpfs tmpfs "$HOME" && "$@"; exit`, "bash",
		self, "-test.run=^" + t.Name() + "$", "-test.timeout=30m", "-test.v",
	})
	out, err := exec.Command(isolate[0], args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("the test has not passed in its namespaces (%v):\n%s", err, out)
	}
	t.Logf("%s", out)
}
