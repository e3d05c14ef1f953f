package client_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

// TestDocs runs the first program of README.md as printed, but for the address.
func TestDocs(t *testing.T) {
	slowtest.Skip(t)
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, program, _ := strings.Cut(string(page), "\n```go\n")
	program, _, _ = strings.Cut(program, "```")
	addr, stop := exampleNode()
	defer stop()
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte(strings.Replace(program, "localhost:9090", addr, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := exec.CommandContext(t.Context(), "go", "run", file).CombinedOutput()
	if err != nil || string(got) != "seats taken: 1\n" {
		t.Errorf("the program ends with %v, and prints\n%s", err, got)
	}
}
