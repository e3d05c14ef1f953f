package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"sierradb/internal/base/wording"
)

// absent is the text of a cell without a measurement.
const absent = "–"

// A grid is the Markdown of a table whose first column has labels, and whose others have figures.
type grid struct{ strings.Builder }

func newGrid(heads ...string) *grid {
	g := new(grid)
	g.add(heads...)
	g.WriteString("| --- |" + strings.Repeat(" ---: |", len(heads)-1) + "\n")
	return g
}

// add adds a row.
func (g *grid) add(cells ...string) { fmt.Fprintf(g, "| %s |\n", strings.Join(cells, " | ")) }

// figure formats a number that is not negative.
func figure(v float64) string {
	switch {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return absent
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return thousands(v)
}

// medians formats the medians of some cells, with slashes between them.
func medians(cells ...[]float64) string {
	var texts []string
	for _, values := range cells {
		texts = append(texts, figure(median(values)))
	}
	return strings.Join(texts, " / ")
}

// spread formats the median of some values, and the range that is left without their lowest and highest quarter.
func spread(values []float64) string {
	middle := medians(values)
	if middle == absent || len(values) == 1 {
		return middle
	}
	v := slices.Sorted(slices.Values(values))
	quarter := len(v) / 4
	return fmt.Sprintf("%s [%s..%s]", middle, figure(v[quarter]), figure(v[len(v)-1-quarter]))
}

// thousands formats a number that is not negative as an integer: 1,234,567.
func thousands(v float64) string {
	digits := strconv.FormatInt(int64(v+0.5), 10)
	first := (len(digits)-1)%3 + 1
	out := digits[:first]
	for i := first; i < len(digits); i += 3 {
		out += "," + digits[i:i+3]
	}
	return out
}

// wrap breaks a paragraph into lines of the manual's width.
func wrap(paragraph string) string { return wording.Wrap(paragraph, 120) }
