package tools

import (
	"os"
	"testing"
	"time"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
)

func TestRestore_OlderSource(t *testing.T) {
	c, write := layOut(t, []int{0, 1}, []int{0, 1}, []int{0, 2}, []int{1})
	write("data0", c.Nodes[0])
	write("data1", c.Nodes[1])
	write("data2", c.Nodes[2])
	must(t, c.Nodes[0].Get(0, c.Logs[0][:5], 5))
	write("behind0", c.Nodes[0])
	for out, dir := range map[string]string{"idle": "data0", "old": "behind0", "new": "data1", "apart": "data2"} {
		succeeds(t, "backup --dir "+dir+" "+out)
	}
	began := datadir.BackupTime("new")
	if began.IsZero() {
		t.Fatal("the backup has not recorded its time")
	}
	f := func(source string, age time.Duration, want string) {
		t.Helper()
		if age > 0 {
			must(t, os.WriteFile(source+"/LOCK", []byte(datadir.ToolOwner("backup", began.Add(-age))), 0o600))
		}
		if want != "" && age > 0 {
			wantStderr(t, cmdline.ExitError, want, "restore", source, "new", t.TempDir())
		}
		wantStderr(t, cmdline.ExitOK, want, "restore", "--accept-loss", source, "new", t.TempDir())
	}
	f("old", 4*time.Minute, "bucket 2 comes from old, which was backed up 4m0s before new")
	f("old", 4*time.Minute, "check EKEEP LIST")
	f("old", 10*time.Second, "")
	f("idle", time.Hour, "")
	f("apart", time.Hour, "bucket 2 comes from apart, which was backed up 1h0m0s before new")
	f("behind0", 0, "bucket 2 comes from behind0, which lacks committed entries that new has")
	f("data0", 0, "")
}
