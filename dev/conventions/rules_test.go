package conventions_test

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// rulesPage contains the list of contracts and rules, which comments, other pages and the
// simulator's properties cite by number.
const rulesPage = "docs/internals/contracts.md"

var (
	ruleListed = regexp.MustCompile(`(?m)^- \*\*([DSI][0-9]+)\*\* `)
	ruleCited  = regexp.MustCompile(`\b[DSI][0-9]{1,2}\b`)
)

// rulesIn returns the rules that a page lists. It is a fault if a number is listed twice.
func rulesIn(page string) (rules map[string]bool, faults []string) {
	rules = make(map[string]bool)
	for _, m := range ruleListed.FindAllStringSubmatch(page, -1) {
		if rules[m[1]] {
			faults = append(faults, fmt.Sprintf("%s lists %s twice", rulesPage, m[1]))
		}
		rules[m[1]] = true
	}
	return rules, faults
}

// ruleFaults reports citations of rules that are not listed.
func ruleFaults(name, text string, rules map[string]bool) []string {
	var faults []string
	for i, line := range strings.Split(text, "\n") {
		for _, number := range ruleCited.FindAllString(line, -1) {
			if !rules[number] {
				faults = append(faults, fmt.Sprintf("%s:%d cites %s, which %s does not list", name, i+1, number, rulesPage))
			}
		}
	}
	return faults
}

func TestConventions_CitedRulesAreListed(t *testing.T) {
	page, err := os.ReadFile(rulesPage)
	if err != nil {
		t.Fatal(err)
	}
	rules, faults := rulesIn(string(page))
	if len(rules) < 20 {
		t.Fatalf("%s lists %d rules: this test does not see the list", rulesPage, len(rules))
	}
	for _, f := range textFiles(t) {
		if ext := path.Ext(f.name); ext == ".go" || ext == ".md" {
			faults = append(faults, ruleFaults(f.name, f.text, rules)...)
		}
	}
	for _, fault := range faults {
		t.Error(fault)
	}
}

func TestRuleFaults(t *testing.T) {
	rules, faults := rulesIn("# Rules\n\n- **D1** is kept.\n- **S12** too.\n\n**S13** is no item.\n")
	wantFault(t, "a list", faults)
	_, faults = rulesIn("- **D1** is kept.\n- **D1** again.\n")
	wantFault(t, "a list", faults, "lists D1 twice")
	f := func(text string, parts ...string) {
		t.Helper()
		wantFault(t, text, ruleFaults("x.go", "package x\n"+text, rules), parts...)
	}
	f("// kept by rule S12 (D1)")
	f("// SD13, S130 and a S3-like store are none", "x.go:2 cites S3")
	f("// kept by rule S13", "x.go:2 cites S13")
	f(`violated("D2 whole")`, "x.go:2 cites D2")
}
