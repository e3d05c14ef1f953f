package main

import (
	"fmt"
	"strconv"
	"strings"
)

// A growthRow has the numbers of each round, by store. The first number of a round is the one that
// stores are compared by.
type growthRow struct {
	name   string
	rounds [][][]float64
}

// medians returns the median of each number over the rounds of a store, nil if there was none.
func (r *growthRow) medians(store int) (numbers []float64) {
	if len(r.rounds[store]) == 0 {
		return nil
	}
	for i := range r.rounds[store][0] {
		var all []float64
		for _, round := range r.rounds[store] {
			all = append(all, round[i])
		}
		numbers = append(numbers, median(all))
	}
	return numbers
}

// text returns the text of the section, with the time of single requests if somebody wants it.
func (g *growth) text(where string, withRequests bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "`%s` on %s.\n\n", g.command, where)
	b.WriteString(growthTable(g.sizes, g.totals))
	if !withRequests {
		return b.String()
	}
	fmt.Fprintf(&b, "\nOne request after the other on one connection, in µs: median / 99th percentile of the time "+
		"until the reply / processor time of the server:\n\n")
	b.WriteString(growthTable(g.sizes, g.merging))
	return b.String()
}

// growthTable formats rows with a column for each size. If there are several, the last column says
// how many times as much the last one has as the first.
func growthTable(sizes []int, rows []growthRow) string {
	var b strings.Builder
	heads := []string{"events"}
	for _, events := range sizes {
		heads = append(heads, thousands(float64(events)))
	}
	if len(sizes) > 1 {
		heads = append(heads, "last / first")
	}
	line := func(cells []string) { fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | ")) }
	line(heads)
	line(strings.Split("---"+strings.Repeat(" ---:", len(heads)-1), " "))
	for _, r := range rows {
		cells := []string{r.name}
		for i := range sizes {
			cells = append(cells, figures(r.medians(i)))
		}
		if last := len(sizes) - 1; last > 0 {
			cells = append(cells, quotient(r.medians(last), r.medians(0)))
		}
		line(cells)
	}
	return b.String()
}

// quotient compares the first numbers.
func quotient(over, under []float64) string {
	if len(over) == 0 || len(under) == 0 || under[0] == 0 {
		return absent
	}
	return fmt.Sprintf("%.2f", over[0]/under[0])
}

// figures formats numbers with at least three digits.
func figures(numbers []float64) string {
	if len(numbers) == 0 {
		return absent
	}
	var texts []string
	for _, v := range numbers {
		if v < 100 {
			texts = append(texts, strconv.FormatFloat(v, 'g', 3, 64))
		} else {
			texts = append(texts, thousands(v))
		}
	}
	return strings.Join(texts, " / ")
}
