package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A table prints its lines at once, as Markdown.
type table struct {
	columns []*contestant
	rivals  []*contestant // SierraDB's rates are divided by theirs
}

func (t *table) head() {
	titles := []string{"workload"}
	for _, c := range t.columns {
		titles = append(titles, c.name)
	}
	for _, rival := range t.rivals {
		titles = append(titles, "SierraDB over "+rival.name)
	}
	fmt.Printf("| %s |\n| ---%s |\n", strings.Join(titles, " | "), strings.Repeat(" | ---:", len(titles)-1))
}

func (t *table) line(name string, text func(*contestant) string, ratios ...string) {
	cells := []string{name}
	for _, c := range t.columns {
		cells = append(cells, text(c))
	}
	cells = append(cells, ratios...)
	cells = append(cells, make([]string, len(t.rivals)-len(ratios))...)
	fmt.Printf("| %s |\n", strings.Join(cells, " | "))
}

func (t *table) rates(name string, cells []*cell) {
	find := func(c *contestant) int {
		return slices.IndexFunc(cells, func(x *cell) bool { return x.contestant == c })
	}
	var ratios []string
	for _, rival := range t.rivals {
		var over []string
		for _, x := range cells {
			if i := find(rival); i >= 0 && x.isSierraDB() {
				over = append(over, ratio(x.rates, cells[i].rates))
			}
		}
		ratios = append(ratios, strings.Join(over, ", "))
	}
	t.line(name, func(c *contestant) string {
		i := find(c)
		if i < 0 {
			return "–"
		}
		x := cells[i]
		return fmt.Sprintf("%s (%s + %s)%s", short(median(x.rates)), short(median(x.serverMicros)),
			short(median(x.clientMicros)), markIf(x.isCold))
	}, ratios...)
}

func markIf(isCold bool) string {
	if isCold {
		return ", cold"
	}
	return ""
}

// servers prints a figure of each server, in the first of its columns.
func (t *table) servers(name string, text func(*server) string) {
	var last *server
	t.line(name, func(c *contestant) string {
		if c.server == last {
			return "same"
		}
		last = c.server
		return text(last)
	})
}

// ratio returns the median and the range of the ratios of the rounds.
func ratio(a, b []float64) string {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	return fmt.Sprintf("%.2f [%.2f..%.2f]", median(ratios), slices.Min(ratios), slices.Max(ratios))
}

// short returns a number with about three digits.
func short(v float64) string {
	switch {
	case v >= 1e6:
		return short(v/1e6) + "M"
	case v >= 1e4:
		return short(v/1e3) + "k"
	case v >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case v >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return strconv.FormatFloat(v, 'f', 2, 64)
}
