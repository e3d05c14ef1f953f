package conventions_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestConventions_DecisionsAreIndexed wants each decision record in the index, under its own title.
func TestConventions_DecisionsAreIndexed(t *testing.T) {
	text, err := os.ReadFile("docs/decisions/README.md")
	if err != nil {
		t.Fatal(err)
	}
	index := strings.ReplaceAll(string(text), "\n  ", " ")
	records, err := filepath.Glob("docs/decisions/[0-9]*.md")
	if err != nil || len(records) == 0 {
		t.Fatalf("found %d records: %v", len(records), err)
	}
	for _, path := range records {
		record, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		first, _, _ := strings.Cut(strings.TrimPrefix(string(record), "# "), "\n")
		number, title, _ := strings.Cut(first, " ")
		if line := "- [" + number + "](" + filepath.Base(path) + ") " + title + "\n"; !strings.Contains(index, line) {
			t.Errorf("docs/decisions/README.md lacks the line %q", line)
		}
	}
}
