package tools

import (
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/backup"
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
