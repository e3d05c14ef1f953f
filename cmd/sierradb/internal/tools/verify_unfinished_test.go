package tools

import (
	"os"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
)

// A compaction for a retention policy may be running long after an erasure has left the files.
func TestVerify_UnfinishedFileAsksForAnotherRun(t *testing.T) {
	const advice = "only unfinished files are in doubt: verify again"
	t.Chdir(t.TempDir())
	var position client.Value
	withArchive(t, "data", func(c *client.Client) {
		appendShipped(t, c, 10, "to", 10)
		position, _ = ask(t, c, "ETRIM", "order-1", "MAXLEN", 5, "ERASE").Get("position")
		awaitCompaction(t, c)
	})
	verify := "verify --dir data --erased " + position.Text()
	wantNoAdvice := func(code int) {
		t.Helper()
		if got := runTool(strings.Fields(verify)...); got.code != code || strings.Contains(got.stdout, advice) {
			t.Errorf("exit code %d, want %d and no advice\n%s%s", got.code, code, got.stdout, got.stderr)
		}
	}
	segment := glob(t, "data/buckets/*/*.seg")[0]
	must(t, os.WriteFile(segment+".swept.tmp", nil, 0o600))
	wantRun(t, verify, cmdline.ExitCorruption, advice)

	must(t, os.WriteFile(segment+".misfiled", nil, 0o600))
	wantNoAdvice(cmdline.ExitCorruption)
	must(t, os.Remove(segment+".misfiled"))

	must(t, os.MkdirAll("data/replaced/1", 0o700), os.WriteFile("data/replaced/1/0000000001.seg.tmp", nil, 0o600))
	wantNoAdvice(cmdline.ExitCorruption)
	wantRun(t, verify, cmdline.ExitCorruption, "a repair has left the folder replaced")
	must(t, os.RemoveAll("data/replaced"))

	state, err := os.ReadFile("data/store.state")
	must(t, err)
	must(t, os.WriteFile("data/store.state", append([]byte("junk"), state[4:]...), 0o600))
	wantNoAdvice(cmdline.ExitCorruption)
	must(t, os.WriteFile("data/store.state", state, 0o600))

	withArchive(t, "data", func(c *client.Client) { awaitCompaction(t, c) })
	wantNoAdvice(cmdline.ExitOK)
}
