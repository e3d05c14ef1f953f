package conventions_test

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	// lineBreak matches where a message goes on in the next literal, or in the next line of a help or an alert.
	lineBreak = regexp.MustCompile(`["'] ?\+?\n\s*(\+ )?["']|\n\s*`)
	// pageReference matches a page, and a heading if the text says "see HEADING in PAGE".
	pageReference = regexp.MustCompile(`(?:(?:[Ss]ee|follow) \\?"?([A-Z][^".:;\\]*)\\?"? in )?\b(docs/[a-z0-9/-]+\.md)`)
)

// referenceFaults finds the pages and headings that a source names, and that the manual lacks.
func referenceFaults(name, source string, pages map[string]string) (faults []string, headings int) {
	joined := lineBreak.ReplaceAllStringFunc(source, func(found string) string {
		if found[0] == '\n' {
			return " "
		}
		return ""
	})
	for _, match := range pageReference.FindAllStringSubmatch(joined, -1) {
		heading, file := match[1], match[2]
		page, exists := pages[file]
		if heading != "" {
			headings++
		}
		if !exists {
			faults = append(faults, fmt.Sprintf("%s names %s, which does not exist", name, file))
		} else if heading != "" && !strings.Contains(strings.ReplaceAll(page, "`", ""), "# "+heading+"\n") {
			faults = append(faults, fmt.Sprintf("%s names the heading %q, which %s lacks", name, heading, file))
		}
	}
	return faults, headings
}

func TestConventions_MessagesNamePagesThatExist(t *testing.T) {
	files := textFiles(t)
	pages := make(map[string]string)
	for _, f := range files {
		pages[f.name] = f.text
	}
	checked := 0
	for _, f := range files {
		if path.Ext(f.name) == ".md" || strings.HasSuffix(f.name, "_test.go") {
			continue
		}
		faults, headings := referenceFaults(f.name, f.text, pages)
		checked += headings
		for _, fault := range faults {
			t.Error(fault)
		}
	}
	if checked < 50 {
		t.Fatalf("found %d headings: this test does not see the messages and the alerts", checked)
	}
}

func TestReferenceFaults(t *testing.T) {
	f := func(source string, parts ...string) {
		t.Helper()
		faults, _ := referenceFaults("x.go", source, map[string]string{"docs/a.md": "# Top\n## A slow `store`\n"})
		wantFault(t, source, faults, parts...)
	}
	f(`"see A slow store in docs/a.md", "docs/a.md has more"`)
	f("See \"A slow\n  store\" in\n  docs/a.md.")
	f(`"see docs/gone.md"`, "x.go", "docs/gone.md, which does not exist")
	f("\"see A fast \"+\n\t\"store in docs/a.md\"", `"A fast store"`, "docs/a.md")
	f(`See "A slow" in docs/a.md.`, `"A slow"`)
}
