package conventions_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

var (
	joinedLiterals = regexp.MustCompile(`"\s*\+\s*"`)
	errorfCall     = regexp.MustCompile(`Errorf\((?:[\w.]+,\s*)?"((?:[^"\\]|\\.)*)"[^)]*`)
	needsNewer     = regexp.MustCompile(`\bneeds? (format|version) (\d|%[ds])`)
	needsOperator  = regexp.MustCompile(`\bneeds format (\d+|%d): send ECLUSTER UPGRADE`)
	strictCause    = regexp.MustCompile(`^(%w: )?STRICT: [^;%]+;`)
)

// errorTextFaults checks the errors of docs/internals/error-texts.md that are worded in many places, and counts them.
func errorTextFaults(name, source string) (faults []string, checked int) {
	for _, call := range errorfCall.FindAllStringSubmatch(joinedLiterals.ReplaceAllString(source, ""), -1) {
		text := call[1]
		saysUpgrade := strings.Contains(strings.ToLower(call[0]), "upgrade")
		var ok bool
		switch {
		case strings.Contains(text, "STRICT:"):
			ok = strictCause.MatchString(text)
		case !strings.Contains(call[0], "Unavailable"):
			continue
		case strings.Contains(text, ": send ECLUSTER UPGRADE"):
			ok = needsOperator.MatchString(text)
		case saysUpgrade || needsNewer.MatchString(text):
			ok = saysUpgrade && needsNewer.MatchString(text)
		default:
			continue
		}
		checked++
		if !ok {
			faults = append(faults, fmt.Sprintf("%s: clients would misread %q: see docs/internals/error-texts.md", name, text))
		}
	}
	return faults, checked
}

func TestConventions_ErrorsKeepWhatClientsParse(t *testing.T) {
	all := 0
	for _, f := range textFiles(t) {
		if strings.HasSuffix(f.name, ".go") && !strings.HasSuffix(f.name, "_test.go") {
			faults, checked := errorTextFaults(f.name, f.text)
			all += checked
			for _, fault := range faults {
				t.Error(fault)
			}
		}
	}
	if all < 10 {
		t.Errorf("only %d errors were found", all)
	}
}

func TestErrorTextFaults(t *testing.T) {
	f := func(source string, parts ...string) {
		t.Helper()
		faults, _ := errorTextFaults("x.go", source)
		wantFault(t, source, faults, parts...)
	}
	f(`fmt.Errorf("%w: tags need "+ "format 5: upgrade it", event.ErrUnavailable)`)
	f(`fmt.Errorf("%w: tags require format 5: upgrade it", event.ErrUnavailable)`, "require")
	f(`fmt.Errorf("%w: tags need format 5: update it", event.ErrUnavailable)`, "update")
	f(`Errorf(Unavailable, "tags need format 5: send ECLUSTER UPGRADE")`, "tags need")
	f(`Errorf(InvalidArg, "STRICT: no tag; add %q", tag)`)
	f(`Errorf(InvalidArg, "STRICT: no tag %q; add it", tag)`, "no tag")
}
