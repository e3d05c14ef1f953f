//go:build unix

package cli

import (
	"os"
	"syscall"
	"testing"

	"sierradb/internal/testkit/testenv"
)

func TestGiveIfEmpty(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Missing(t, "only root can give files to others")
	}
	const service = 1 << 20
	t.Chdir(t.TempDir())
	for _, err := range []error{
		os.MkdirAll("disk/lost+found", 0o700), os.MkdirAll("used/buckets", 0o700),
		os.Mkdir("target", 0o700), os.Symlink("target", "link"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"new/data", "disk", "used", "link"} {
		if err := giveIfEmpty(dir, service); (err != nil) != (dir == "link") {
			t.Errorf("%s: %v", dir, err)
		}
	}
	for name, want := range map[string]int{
		"new/data": service, "disk": service, "new": 0, "disk/lost+found": 0, "used": 0, "used/buckets": 0, "target": 0,
	} {
		var st syscall.Stat_t
		if err := syscall.Stat(name, &st); int(st.Uid) != want || int(st.Gid) != want || err != nil {
			t.Errorf("%s belongs to %d:%d, want %d; error: %v", name, st.Uid, st.Gid, want, err)
		}
	}
}
