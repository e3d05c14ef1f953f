package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestWrite builds all packages that hold a bug through the overlay.
func TestWrite(t *testing.T) {
	name, err := write("../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var list struct{ Replace map[string]string }
	if err := json.Unmarshal(text, &list); err != nil {
		t.Fatal(err)
	}
	args := []string{"build", "-overlay", name}
	for original := range list.Replace {
		if dir := filepath.Dir(original); !slices.Contains(args, dir) {
			args = append(args, dir)
		}
	}
	if len(args) < 10 {
		t.Errorf("few packages hold a bug: %v", args[3:])
	}
	if testing.Short() {
		return // the build compiles most of the module again
	}
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Errorf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}
