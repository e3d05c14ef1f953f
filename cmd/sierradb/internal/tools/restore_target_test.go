package tools

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/vfs"
)

func TestRestore_MarksTargetFirst(t *testing.T) {
	c, write := layOut(t, []int{0})
	write("saved", c.Nodes[0])
	must(t, os.Mkdir("empty", 0o700))
	refused := errors.New("refused")
	var mark []byte
	for _, to := range []string{"new/db", "empty"} {
		call := toolCall{name: "restore", stderr: io.Discard}
		err := call.withTarget(to, "saved", func(vfs.FS) error {
			if text := datadir.Unfinished(to); !strings.Contains(text, "interrupted") {
				t.Errorf("a server would start in %s before the first file is copied: %q", to, text)
			}
			mark, _ = os.ReadFile(to + "/LOCK")
			return refused
		})
		if !errors.Is(err, refused) {
			t.Fatal(err)
		}
	}
	left, err := os.ReadDir("empty")
	if _, statErr := os.Stat("new"); err != nil || len(left) > 0 || statErr == nil {
		t.Errorf("a refused restore has left %v (%v), or the directory that it made", left, err)
	}
	must(t, os.WriteFile("empty/LOCK", mark, 0o600))
	wantStderr(t, cmdline.ExitOK, "", "restore", "saved", "empty")
}
