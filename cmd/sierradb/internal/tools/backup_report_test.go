package tools

import (
	"bytes"
	"crypto/rand"
	"os"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/node"
)

func TestBackup_ReportsDifferentMoments(t *testing.T) {
	for _, isUncut := range []bool{false, true} {
		var stdout, stderr strings.Builder
		tool := &toolCall{name: "backup", json: true, stdout: &cmdline.Output{To: &stdout}, stderr: &stderr,
			meter: newMeter(&stderr, "backup")}
		call := backupCall{dirCall{toolCall: tool}}
		code, err := call.reportBackup(&backup.Copy{Uncut: isUncut}, "out")
		must(t, err)
		if strings.Contains(stdout.String(), `"different_moments"`) != isUncut || code != corruptionUnless(!isUncut) {
			t.Errorf("if Uncut is %t, the exit code is %d, and the output is %q", isUncut, code, stdout.String())
		}
	}
}

func TestBackup_RefusesAnEmptyArgument(t *testing.T) {
	t.Chdir(t.TempDir())
	if got := runTool("backup", "--dir", "data", ""); got.code != cmdline.ExitUsage {
		t.Errorf("an empty argument gives %+v", got)
	}
}

// Nothing in the backup of a running server proves that its last entries are committed.
func TestRepair_RefusesToLeaveOutTheEndOfABackup(t *testing.T) {
	t.Chdir(t.TempDir())
	withBuckets(t, "data", 1, func(c *client.Client) {
		appendToStreams(t, c, 3)
		succeeds(t, "backup --dir data out")
		appendToStreams(t, c, 3)
	})
	const name = "data/buckets/00000/0000000001.seg"
	data, err := os.ReadFile(name)
	must(t, err)
	clear(data[bytes.Index(data, []byte("order-1")):])
	must(t, os.WriteFile(name, data, 0o600))
	out, err := openDir("out")
	must(t, err)
	id, _, err := core.ReadIdentity(out)
	must(t, err)
	state := segment.EncodeState(segment.Seed(id.Salt, 0, 0), segment.State{Term: 1})
	must(t, os.WriteFile("out/buckets/00000/raft.state", state, 0o600))
	wantRun(t, "repair --dir data --from out --yes", cmdline.ExitError, "does not copy the last", "--accept-loss")
	wantRun(t, "repair --dir data --from out --accept-loss --yes", cmdline.ExitOK, "does not copy the last")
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
