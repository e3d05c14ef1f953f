package tidy_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var typeScriptBlock = regexp.MustCompile("(?ms)^```ts\n(.*?)\n```$")

// TestTidy_RecipesQuoteTheExamples keeps the code of the guide equal to examples that other tests run.
func TestTidy_RecipesQuoteTheExamples(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	const folder = "clients/typescript/examples/"
	examples := read(folder+"recipes.ts") + read(folder+"saga.ts") + read(folder+"saga-main.ts")
	for _, name := range []string{"events", "decisions", "routes", "workers"} {
		examples += read("examples/typescript/src/" + name + ".ts")
	}
	blocks := typeScriptBlock.FindAllStringSubmatch(read("docs/guides/recipes.md"), -1)
	if len(blocks) < 5 {
		t.Fatalf("docs/guides/recipes.md has only %d blocks of TypeScript", len(blocks))
	}
	for _, block := range blocks {
		for paragraph := range strings.SplitSeq(block[1], "\n\n") {
			if !strings.Contains(examples, paragraph) {
				t.Errorf("docs/guides/recipes.md has code that is in no example:\n%s", paragraph)
			}
		}
	}
}
