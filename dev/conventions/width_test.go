package conventions_test

import (
	"fmt"
	"go/scanner"
	"go/token"
	"path"
	"strings"
	"testing"
	"unicode/utf8"
)

// columnsMax is how many columns a line may have: a difference shows what was changed, and not a whole
// paragraph.
const columnsMax = 120

// widthFaults reports lines of prose that are too long. Code and tables may be as long as they have to.
func widthFaults(name, text string) (faults []string) {
	code := false
	for i, line := range strings.Split(text, "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			code = !code
		}
		n := utf8.RuneCountInString(line)
		if n > columnsMax && !code && !strings.HasPrefix(line, "|") && !strings.HasPrefix(line, "    ") &&
			!strings.HasPrefix(line, "\t") {
			faults = append(faults, tooWide(name, i+1, n))
		}
	}
	return faults
}

// goWidthFaults reports lines of Go that are too long, with a tab as one column. Raw strings can't be wrapped, so their
// lines may be as long as they have to.
func goWidthFaults(name, text string) (faults []string) {
	lines := strings.Split(text, "\n")
	file := token.NewFileSet().AddFile(name, -1, len(text))
	var s scanner.Scanner
	s.Init(file, []byte(text), nil, 0)
	for pos, tok, literal := s.Scan(); tok != token.EOF; pos, tok, literal = s.Scan() {
		if tok == token.STRING && literal[0] == '`' {
			clear(lines[file.Line(pos)-1:][:1+strings.Count(literal, "\n")])
		}
	}
	for i, line := range lines {
		if n := utf8.RuneCountInString(line); n > columnsMax {
			faults = append(faults, tooWide(name, i+1, n))
		}
	}
	return faults
}

func tooWide(name string, line, columns int) string {
	return fmt.Sprintf("%s:%d has %d columns; at most %d are allowed", name, line, columns, columnsMax)
}

func TestConventions_LinesFit(t *testing.T) {
	for ext, faultsOf := range map[string]func(name, text string) []string{".md": widthFaults, ".go": goWidthFaults} {
		files := 0
		for _, f := range textFiles(t) {
			if path.Ext(f.name) == ext {
				files++
				for _, fault := range faultsOf(f.name, f.text) {
					t.Error(fault)
				}
			}
		}
		if files < 20 {
			t.Errorf("%d files with %s were read", files, ext)
		}
	}
}

func TestGoWidthFaults(t *testing.T) {
	long := strings.Repeat("ü", columnsMax-3)
	f := func(text string, parts ...string) {
		t.Helper()
		wantFault(t, text, goWidthFaults("x.go", text), parts...)
	}
	f("// " + long)
	f("\t// "+long, "x.go:1 has 121 columns")
	f("x := `\n" + long + long + "\n`")
	f("x := `\n`\ny := \""+long+"\"", "x.go:3")
}

func TestWidthFaults(t *testing.T) {
	long := strings.Repeat("ü ", columnsMax/2)
	f := func(text string, parts ...string) {
		t.Helper()
		wantFault(t, text, widthFaults("docs/x.md", text), parts...)
	}
	f(long)
	f(long+".", "docs/x.md:1 has 121 columns")
	f("- item\n  "+long, "docs/x.md:2")
	f("```\n" + long + "..\n```\n| " + long + "|\n    " + long)
}
