package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestLockedLastBy_ReadsNoHugeFile(t *testing.T) {
	for padding, want := range map[int]string{0: "backup", lockMax: ""} {
		dir := t.TempDir()
		text := ToolOwner("backup", time.Now()) + strings.Repeat("\n", padding)
		if err := os.WriteFile(filepath.Join(dir, "LOCK"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := LockedLastBy(dir); got != want {
			t.Errorf("a lock of %d bytes is that of %q, want %q", len(text), got, want)
		}
	}
}
