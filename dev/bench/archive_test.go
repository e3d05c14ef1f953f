package main

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

// The rows check their own results. Where SeaweedFS is missing, the archive is a directory.
func TestRun_Archive(t *testing.T) {
	slowtest.Long(t)
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"} {
		t.Setenv(name, "must not reach the server")
	}
	dir := t.TempDir()
	status, stdout, stderr := runBench(t, "--rows", "archive-size,archive-loss,archive-latency,archive-restore",
		"--dir", dir, "--pack-streams", "50",
		"--archive-events", "10000", "--archive-interval", "200ms", "--seconds", "0.2", "--warmup", "0", "--rounds", "1")
	if status != 0 {
		t.Fatalf("status %d:\n%s", status, stderr)
	}
	want := []string{
		`\| 1 \| [0-9,]+( \| [0-9.]+){4} \|\n`, `\| 3 \| [0-9,]+( \| [0-9.]+){4} \|\n`,
		`\| p99 \| .* \| [0-9.]+ \|\n`, `10,000 events, \d MB in the archive`,
	}
	if _, err := exec.LookPath("zstd"); err == nil {
		want = append(want, `\| 3\d\d( \| [0-9.]+){3} \|\n`)
	}
	for _, row := range want {
		if !regexp.MustCompile(row).MatchString(stdout) {
			t.Errorf("no %s in\n%s", row, stdout)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}
