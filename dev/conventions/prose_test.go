package conventions_test

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"
)

// replacedPhrases are those of "One word for each thing" in the glossary that are wrong in any context.
var replacedPhrases = []struct {
	forms *regexp.Regexp
	use   string
}{
	{regexp.MustCompile(`(?i)\bhash\s+tags?\b`), "key in braces"},
	{regexp.MustCompile(`(?i)\b(disk|volume)\s+snapshots?\b`), "disk image"},
	{regexp.MustCompile(`(?i)\bshards\b`), "buckets"}, // a page may explain a bucket as "a shard"
}

// phraseFaults reports the replaced phrases in the prose of a page. Code may quote a message that has one.
func phraseFaults(name, page string) (faults []string) {
	prose := inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(page, ""), "")
	for _, r := range replacedPhrases {
		for _, found := range r.forms.FindAllString(prose, -1) {
			found = strings.Join(strings.Fields(found), " ")
			faults = append(faults, fmt.Sprintf("%s has %q: the manual says %s", name, found, r.use))
		}
	}
	return faults
}

func TestConventions_PagesUseOneWordForEachThing(t *testing.T) {
	for _, f := range textFiles(t) {
		if path.Ext(f.name) == ".md" && f.name != "docs/reference/glossary.md" {
			for _, fault := range phraseFaults(f.name, f.text) {
				t.Error(fault)
			}
		}
	}
}

func TestPhraseFaults(t *testing.T) {
	f := func(page string, parts ...string) {
		t.Helper()
		wantFault(t, page, phraseFaults("x.md", page), parts...)
	}
	f("A bucket is a shard. The error says `hash tag`:\n```text\nno hash tag\n```\n")
	f("Give both the same hash\n  tag.", `x.md has "hash tag"`, "key in braces")
	f("Volume snapshots remain.", "disk image")
}
