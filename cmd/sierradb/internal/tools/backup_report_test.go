package tools

import (
	"crypto/rand"
	"os"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/recovery/backup"
	"sierradb/node"
)

func TestBackup_ReportsDifferentMoments(t *testing.T) {
	for _, isUncut := range []bool{false, true} {
		var stdout, stderr strings.Builder
		tool := &toolCall{name: "backup", json: true, stdout: &cmdline.Output{To: &stdout}, stderr: &stderr,
			meter: newMeter(&stderr, "backup")}
		call := backupCall{dirCall{toolCall: tool}}
		if code, err := call.reportBackup(&backup.Copy{Uncut: isUncut}, "out"); code != 0 || err != nil {
			t.Fatalf("the exit code is %d; %v", code, err)
		}
		hasField := strings.Contains(stdout.String(), `"different_moments"`)
		hasWarning := strings.Contains(stderr.String(), "different moments")
		if hasField != isUncut || hasWarning != isUncut {
			t.Errorf("if Uncut is %t, the output is %q and %q", isUncut, stdout.String(), stderr.String())
		}
	}
}

// A backup passes over the full segments that it has already, so verify has to say how to mend one.
func TestBackup_VerifyNamesTheRemedy(t *testing.T) {
	t.Chdir(t.TempDir())
	withOptions(t, "data", node.Options{Buckets: 1, SegmentSize: 4 << 10}, func(_ string, _ *node.DB, c *client.Client) {
		for range 20 {
			ask(t, c, "EAPPEND", "order-1", "Noted", "PAYLOAD", rand.Text()+strings.Repeat("x", 500))
		}
	})
	succeeds(t, "backup --dir data out")
	const segment, list = "out/buckets/00000/0000000001.seg", "buckets/00000/reread"
	data, err := os.ReadFile(segment)
	must(t, err)
	copy(data[len(data)/3:], "spoiled")
	must(t, os.WriteFile(segment, data, 0o600))
	wantRun(t, "verify --dir out", cmdline.ExitCorruption, "delete its file "+list+", and repeat")
	must(t, os.Remove("out/"+list))
	succeeds(t, "backup --dir data out")
	wantRun(t, "verify --dir out", cmdline.ExitOK, "no corruption")
}
