package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

// TestWriteACommand does what docs/internals/add-a-command.md says, in a copy of the files that it names, and lets the
// simulator use the new command.
func TestWriteACommand(t *testing.T) {
	slowtest.Long(t)
	page, err := os.ReadFile("../../docs/internals/add-a-command.md")
	if err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir, replace := t.TempDir(), make(map[string]string)
	put := func(name, text string) {
		copied := filepath.Join(dir, strings.ReplaceAll(name, "/", "-"))
		if err := os.WriteFile(copied, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		replace[filepath.Join(root, name)] = copied
	}
	between := func(text, begin, end string) string {
		_, text, found := strings.Cut(text, begin)
		text, _, closed := strings.Cut(text, end)
		if !found || !closed {
			t.Fatalf("the page has no %q with a %q behind it", begin, end)
		}
		return text
	}
	for _, file := range []string{"commands/elast.go", "sim/internal/workload/elast.go"} {
		put(file, between(between(string(page)+"\n#", file+"\n", "\n#"), "```go\n", "```\n"))
	}
	// The page shows these lines as they are with the new command.
	additions := map[string]string{"commands/builtin.go": " ELast,", "sim/internal/workload/workload.go": " elastWork,"}
	for file, added := range additions {
		changed := strings.TrimSpace(between(string(page), " in "+file+":\n", "\n\n"))
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		old := strings.Replace(changed, added, "", 1)
		if old == changed || strings.Count(string(text), old) != 1 {
			t.Fatalf("%s does not have the line %q", file, old)
		}
		put(file, strings.Replace(string(text), old, changed, 1))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o644); err != nil {
		t.Fatal(err)
	}
	run := exec.Command("go", "run", "-overlay", filepath.Join(dir, "overlay.json"), "./cmd/simrun",
		"--seeds", "1..20", "--nodes", "1")
	run.Dir = root
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", run, err, out)
	}
	if !strings.Contains(string(out), "ok ELAST") {
		t.Errorf("no ELAST was answered:\n%s", out)
	}
}
