package conventions_test

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	fencedCode  = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	inlineCode  = regexp.MustCompile("`[^`\n]*`")
	localLink   = regexp.MustCompile(`\]\(([^):#\s]*)(?:#([^)\s]*))?\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// linkFaults reports the links of a page that lead to no file, or to no heading in it.
func linkFaults(name string, pages map[string]string, exists func(file string) bool) (faults []string) {
	prose := inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(pages[name], ""), "")
	for _, link := range localLink.FindAllStringSubmatch(prose, -1) {
		file, anchor := name, link[2]
		if link[1] != "" {
			file = path.Join(path.Dir(name), link[1])
		}
		if page, isPage := pages[file]; !isPage && !exists(file) {
			faults = append(faults, fmt.Sprintf("%s links to %s, which does not exist", name, file))
		} else if isPage && anchor != "" && !hasAnchor(page, anchor) {
			faults = append(faults, fmt.Sprintf("%s links to #%s, which is no heading of %s", name, anchor, file))
		}
	}
	return faults
}

// hasAnchor reports whether a heading of the page gets this anchor from GitHub.
func hasAnchor(page, anchor string) bool {
	for _, h := range heading.FindAllStringSubmatch(fencedCode.ReplaceAllString(page, ""), -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}

func TestConventions_LinksLead(t *testing.T) {
	pages := make(map[string]string)
	for _, f := range textFiles(t) {
		if path.Ext(f.name) == ".md" {
			pages[f.name] = f.text
		}
	}
	if len(pages) < 20 {
		t.Fatalf("%d pages were read", len(pages))
	}
	exists := func(file string) bool {
		_, err := os.Stat(file)
		return err == nil
	}
	for name := range pages {
		for _, fault := range linkFaults(name, pages, exists) {
			t.Error(fault)
		}
	}
}

func TestLinkFaults(t *testing.T) {
	f := func(text string, parts ...string) {
		t.Helper()
		pages := map[string]string{"docs/x.md": text, "README.md": "## Choosing `bucket.count`\n```\n# comment\n```\n"}
		wantFault(t, text, linkFaults("docs/x.md", pages, func(file string) bool { return file == "LICENSE" }), parts...)
	}
	f("# Top\n[a](../README.md#choosing-bucketcount) [b](#top) [c](../LICENSE) [d](https://example.com/x) `f[0](x)`")
	f("[a](gone.md)", "docs/gone.md, which does not exist")
	f("[a](#gone)", "#gone", "docs/x.md")
	f("[a](../README.md#comment)", "#comment", "README.md")
}
