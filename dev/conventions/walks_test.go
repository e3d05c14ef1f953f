package conventions_test

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// The pages walk through the code by file and function: "`node/query.go`, **read**". A file without
// a folder is in the folder of the one before it. A bold name without a file is in the last file of its numbered step
// or paragraph; if that has named none, it is a term.
var (
	codeNamed  = regexp.MustCompile("`([a-z0-9_/]+\\.go)`(?:, \\*\\*(\\w+)\\*\\*)?|\\*\\*(\\w+)\\*\\*")
	stepBegins = regexp.MustCompile(`^($|\d+\. |[-|] )`)
)

// walkFaults reports files and functions that a page names and that read does not find.
func walkFaults(name, text string, read func(file string) (string, error)) []string {
	var faults []string
	dir, last := "", ""
	for i, line := range strings.Split(text, "\n") {
		if stepBegins.MatchString(line) {
			last = ""
		}
		for _, m := range codeNamed.FindAllStringSubmatch(line, -1) {
			file, function := cmp.Or(m[1], last), m[2]+m[3]
			if strings.Contains(file, "/") {
				dir = path.Dir(file)
			} else if file == "" || dir == "" || function == "" {
				continue
			} else {
				file = path.Join(dir, file)
			}
			last = file
			source, err := read(file)
			switch {
			case err != nil:
				faults = append(faults, fmt.Sprintf("%s:%d names %s, which does not exist", name, i+1, file))
			case function != "" && !regexp.MustCompile(`(?m)^func .*\b`+function+`\(`).MatchString(source):
				faults = append(faults, fmt.Sprintf("%s:%d looks for %s in %s, which is not there", name, i+1, function, file))
			}
		}
	}
	return faults
}

func TestConventions_PagesNameCodeThatExists(t *testing.T) {
	read := func(file string) (string, error) {
		source, err := os.ReadFile(file)
		return string(source), err
	}
	pages := 0
	for _, f := range textFiles(t) {
		if path.Ext(f.name) != ".md" {
			continue
		}
		pages++
		for _, fault := range walkFaults(f.name, f.text, read) {
			t.Error(fault)
		}
	}
	if pages < 5 {
		t.Fatalf("%d pages were read", pages)
	}
}

func TestWalkFaults(t *testing.T) {
	read := func(file string) (string, error) {
		if file == "node/query.go" {
			return "package node\n\nfunc (r *router) read() {}\n", nil
		}
		return "", os.ErrNotExist
	}
	f := func(text string, parts ...string) {
		t.Helper()
		wantFault(t, text, walkFaults("docs/x.md", text, read), parts...)
	}
	f("`node/query.go`, **read**, and `query.go`, **read**; `main.go` of yours")
	f("1. `node/query.go` parses, and **read** reads.\n2. A **term**, `node/query.go`.\n\nAnother **term**.")
	f("`node/query.go`, **read**, and then\n**write**", "docs/x.md:2", "looks for write in node/query.go")
	f("`node/gone.go`", "docs/x.md:1", "node/gone.go, which does not exist")
	f("`node/query.go`, **write**", "looks for write in node/query.go")
	f("`node/query.go` and `gone.go`, **read**", "node/gone.go")
}
