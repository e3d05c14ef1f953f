package conventions_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// betweenQuotes matches the empty lines between two quotes in a block of code, or a line that marks an omission.
var betweenQuotes = regexp.MustCompile(`\n\n+|\n *\.\.\.\n`)

// TestConventions_GuidesQuoteTheExamples keeps the code of the guides equal to examples that other tests run.
func TestConventions_GuidesQuoteTheExamples(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, guide := range []struct {
		page, language string
		blocksMin      int
		sources        []string
	}{
		{"docs/guides/aggregates.md", "python", 2, []string{"clients/python/examples/*.py"}},
		{"docs/guides/once.md", "python", 1, []string{"clients/python/examples/*.py"}},
		{"docs/guides/recipes.md", "python", 2, []string{"clients/python/examples/*.py"}},
		{"docs/guides/read-models.md", "python", 2, []string{"examples/python/courses/*.py", "clients/python/*/orders.py"}},
		{"docs/guides/tags.md", "python", 2, []string{"clients/python/examples/*.py"}},
		{"docs/guides/changes.md", "python", 5, []string{"clients/python/examples/changes.py"}},
		{"clients/python/examples/backfills.md", "python", 3, []string{"clients/python/examples/changes.py"}},
	} {
		var examples strings.Builder
		for _, pattern := range guide.sources {
			names, _ := filepath.Glob(pattern) // it fails only for an invalid pattern
			for _, name := range names {
				examples.WriteString(indentation.ReplaceAllString(read(name), ""))
			}
		}
		fenced := regexp.MustCompile("(?ms)^```" + guide.language + "\n(.*?)\n```$")
		blocks := fenced.FindAllStringSubmatch(read(guide.page), -1)
		if len(blocks) < guide.blocksMin {
			t.Errorf("%s has only %d blocks of %s", guide.page, len(blocks), guide.language)
		}
		for _, block := range blocks {
			for _, quote := range betweenQuotes.Split(block[1], -1) {
				if !strings.Contains(examples.String(), indentation.ReplaceAllString(quote, "")) {
					t.Errorf("%s has code that is in no example:\n%s", guide.page, quote)
				}
			}
		}
	}
}
