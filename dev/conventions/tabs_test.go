package conventions_test

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	tabsSection = regexp.MustCompile(`(?s)<!-- tabs -->\n(.*?)<!-- end -->`)
	// tabsShape is what deploy/site/stage.py turns into tabs.
	tabsShape = regexp.MustCompile(`(?s)^` + tab("TypeScript", "ts") + tab("Python", "python") + tab("Go", "go") +
		tab("Java", "java") + `\n$`)
	indentation = regexp.MustCompile(`(?m)^[ \t]+`)
)

func tab(title, language string) string {
	return `\n\*\*` + title + `\*\*\n\n` + "```" + language + `\n(.*?)\n` + "```" + `\n`
}

// tabsFaults reports the tabs of a page that lack a language, or have code that no example has. The examples are by
// the extension of their files, and without indentation.
func tabsFaults(name, page string, examples map[string]string) (faults []string) {
	for _, section := range tabsSection.FindAllStringSubmatch(page, -1) {
		blocks := tabsShape.FindStringSubmatch(section[1])
		if blocks == nil {
			faults = append(faults, name+" has tabs other than TypeScript, Python, Go and Java, each with one block of code")
			continue
		}
		for i, extension := range []string{".ts", ".py", ".go", ".java"} {
			for _, quote := range omission.Split(blocks[i+1], -1) {
				if !strings.Contains(examples[extension], indentation.ReplaceAllString(quote, "")) {
					faults = append(faults, fmt.Sprintf("%s has code that is in no example:\n%s", name, quote))
				}
			}
		}
	}
	return faults
}

// omission matches the empty lines between two quotes in a block of code, or a line that marks what is left out.
var omission = regexp.MustCompile(`\n\n+|\n\s*(// )?\.\.\.\n`)

// TestConventions_TabsQuoteTheExamples keeps the tabs of the guides equal to programs that other tests run.
func TestConventions_TabsQuoteTheExamples(t *testing.T) {
	files := textFiles(t)
	examples := make(map[string]string)
	for _, f := range files {
		if strings.Contains(f.name, "examples/") && !strings.Contains(f.name, "/dist/") {
			examples[path.Ext(f.name)] += indentation.ReplaceAllString(f.text, "")
		}
	}
	sections := 0
	for _, f := range files {
		if within(f.name, "docs/guides/...") {
			sections += len(tabsSection.FindAllString(f.text, -1))
			for _, fault := range tabsFaults(f.name, f.text, examples) {
				t.Error(fault)
			}
		}
	}
	if sections < 5 {
		t.Errorf("found %d sections with tabs: this test does not see the guides", sections)
	}
	test := readText(t, "client/examples/guides/cart_test.go")
	if _, quote, _ := strings.Cut(test, "\nfunc "); !strings.Contains(readText(t, "client/README.md"), quote) {
		t.Errorf("client/README.md lacks the test\n%s", quote)
	}
}

func TestTabsFaults(t *testing.T) {
	examples := map[string]string{".ts": "a\nb\nc", ".py": "p", ".go": "g", ".java": "j"}
	const others = "\n**Python**\n\n```python\np\n```\n\n**Go**\n\n```go\ng\n```\n\n**Java**\n\n```java\nj\n```\n"
	f := func(code, rest string, parts ...string) {
		t.Helper()
		page := "<!-- tabs -->\n\n**TypeScript**\n\n```ts\n" + code + "\n```\n" + rest + "\n<!-- end -->"
		wantFault(t, page, tabsFaults("x.md", page, examples), parts...)
	}
	f("a\n  b", others)
	f("a\n\nc", others)
	f("a\nc", others, "in no example")
	f("a", "", "other than")
}
