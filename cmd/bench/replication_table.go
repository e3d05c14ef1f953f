package main

import (
	"fmt"
	"slices"
	"strings"
)

// costTable compares three nodes with one.
func costTable(rows []comparison) string {
	var text strings.Builder
	text.WriteString("Processor time of three nodes against one, median [least..most] of the rounds. " +
		"The other cells are for one node and for three, added up. Counts are for each command:\n\n" +
		"| work | buckets | three / one | µs | commands a second | syncs | socket writes | all writes | " +
		"context switches |\n| --- |" + strings.Repeat(" ---: |", 8) + "\n")
	for _, row := range rows {
		one := row.series[0]
		three := row.series[1]
		rates := absent
		if row.work.conns > 0 {
			rates = thousands(one.rate(false)) + " / " + thousands(three.rate(false))
		}
		fmt.Fprintf(&text, "| %s | %d | %s | %s / %s | %s |", row.work.label, row.buckets, three.costRatio(one),
			thousands(one.cost(false)), thousands(three.cost(false)), rates)
		for _, count := range []func(usage) float64{
			func(u usage) float64 { return u.syncs },
			func(u usage) float64 { return u.socketWrites },
			func(u usage) float64 { return u.writes },
			func(u usage) float64 { return u.switches },
		} {
			fmt.Fprintf(&text, " %s / %s |", one.count(count), three.count(count))
		}
		text.WriteString("\n")
	}
	return text.String()
}

// olderTable compares the server with an older one.
func olderTable(rows []comparison, older string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "Processor time against %s, which took turns in the same rounds:\n\n"+
		"| work | buckets | one node, now / before | three nodes, now / before | three / one, before |\n| --- |%s\n",
		older, strings.Repeat(" ---: |", 4))
	for _, row := range rows {
		now := row.series[:2]
		before := row.series[2:]
		fmt.Fprintf(&text, "| %s | %d | %s | %s | %s |\n", row.work.label, row.buckets,
			now[0].costRatio(before[0]), now[1].costRatio(before[1]), before[1].costRatio(before[0]))
	}
	return text.String()
}

// costRatio shows the ratios of the processor time for a reply to that of another series. They are taken round by
// round, so that a drift of the machine cancels out.
func (all series) costRatio(other series) string {
	ratios := make([]float64, len(all))
	for i := range all {
		own := all[i : i+1].cost(false)
		others := other[i : i+1].cost(false)
		if own <= 0 || others <= 0 {
			return absent
		}
		ratios[i] = own / others
	}
	return fmt.Sprintf("%.2f [%.2f..%.2f]", median(ratios), slices.Min(ratios), slices.Max(ratios))
}

// count shows the median of a count for each reply.
func (all series) count(of func(usage) float64) string {
	n := median(all.each(func(s *sample) float64 { return of(s.usage) / float64(s.ops) }))
	switch {
	case n >= 10:
		return thousands(n)
	case n >= 0.1:
		return fmt.Sprintf("%.2f", n)
	case n >= 0:
		return fmt.Sprintf("%.3f", n)
	}
	return absent // the system does not count it
}
