package conventions_test

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"sierradb/core/segment"
	"sierradb/internal/base/feature"
)

var (
	formatTable = regexp.MustCompile(`(?m)^\| format \|.*\n(\|.*\n)+`)
	keywords    = regexp.MustCompile(`[A-Z]{2,}( [A-Z]{2,})*`)
)

// formatRows returns the manual's table of the formats that features need.
func formatRows() string {
	table := "| format | features that raise the store to it | features that only need it |\n| --- | --- | --- |\n"
	for format := range segment.FormatNewest + 1 {
		byRaises := make(map[bool][]string)
		for _, f := range feature.All {
			if f.Format == format && "" == "" {
				byRaises[f.Raises] = append(byRaises[f.Raises], cmp.Or(f.Manual, keywords.ReplaceAllString(f.Name, "`$0`")))
			}
		}
		cell := func(raises bool) string { return cmp.Or(strings.Join(byRaises[raises], "; "), "none") }
		if len(byRaises) > 0 {
			table += fmt.Sprintf("| %d | %s | %s |\n", format, cell(true), cell(false))
		}
	}
	return table
}

func TestConventions_TableOfFormatsIsCurrent(t *testing.T) {
	const page = "docs/operating/upgrading.md"
	if *update {
		text := formatTable.ReplaceAllLiteralString(readText(t, page), formatRows())
		if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if formatTable.FindString(readText(t, page)) != formatRows() {
		t.Errorf("%s is out of date: run make golden PKG=./dev/conventions", page)
	}
}
