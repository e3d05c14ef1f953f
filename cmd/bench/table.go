package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A column is a column of a table: its header and a function that returns its cells.
type column struct {
	head string
	cell func(*result) string
}

// absent is the text of a cell without a measurement.
const absent = "–"

// columns returns the columns of the two tables of a group: results and costs.
func (g group) columns() (rates, costs []column) {
	var labels []column
	for i, head := range g.headers {
		labels = append(labels, column{head, func(r *result) string { return r.labels[i] }})
	}
	rates = slices.Clone(labels)
	costs = labels
	for who, name := range contenderNames {
		if !g.has(who) {
			continue
		}
		rates = append(rates, column{name, func(r *result) string { return r.rates(who) }})
		costs = append(costs, column{name + ": p50 / p99 ms", func(r *result) string { return r.latency(who) }})
		if who != bare {
			costs = append(costs, column{"server µs", func(r *result) string { return r.serverCost(who) }},
				column{"cores", func(r *result) string { return r.cores(who) }})
		}
	}
	return rates, costs
}

// table formats a markdown table.
func table(columns []column, results []*result) string {
	var b strings.Builder
	line := func(cell func(column) string) {
		for _, c := range columns {
			b.WriteString("| ")
			b.WriteString(cell(c))
			b.WriteString(" ")
		}
		b.WriteString("|\n")
	}
	line(func(c column) string { return c.head })
	line(func(column) string { return "---" })
	for _, r := range results {
		line(func(c column) string { return c.cell(r) })
	}
	return b.String()
}

// problems lists the errors, one per line.
func problems(results []*result) string {
	var b strings.Builder
	for _, r := range results {
		for who, problem := range r.problems {
			if problem != "" {
				fmt.Fprintf(&b, "- **%s, %s**: %s\n", strings.Join(r.labels, " × "), contenderNames[who],
					strings.Join(strings.Fields(problem), " "))
			}
		}
	}
	return b.String()
}

// rates returns the median and the range of a contender's results.
func (r *result) rates(who int) string {
	all := r.each(who, func(s *sample) float64 { return s.rate(r.items) })
	switch {
	case len(all) == 0 && r.problems[who] != "":
		return "failed"
	case len(all) == 0:
		return "not measured"
	}
	text := thousands(median(all))
	if len(all) > 1 {
		text += fmt.Sprintf(" [%s..%s]", thousands(slices.Min(all)), thousands(slices.Max(all)))
	}
	if r.problems[who] != "" {
		text += " (errors)"
	}
	return text
}

func (r *result) latency(who int) string {
	at := func(q float64) string {
		all := r.each(who, func(s *sample) float64 { return s.latency.quantile(q).Seconds() * 1000 })
		return fmt.Sprintf("%.2f", median(all))
	}
	if len(r.samples[who]) == 0 {
		return absent
	}
	return at(0.50) + " / " + at(0.99)
}

// serverCost returns the server's processor time per reply or event, in microseconds.
func (r *result) serverCost(who int) string {
	all := r.each(who, func(s *sample) float64 {
		return perUnit(s.serverCPU, s.rate(r.items)*s.elapsed.Seconds())
	})
	if len(all) == 0 || slices.Min(all) < 0 {
		return absent
	}
	return fmt.Sprintf("%.2f", median(all))
}

// perUnit returns the processor time per unit in microseconds, or -1 if it is unknown.
func perUnit(cpu time.Duration, units float64) float64 {
	if cpu < 0 || units == 0 {
		return -1
	}
	return float64(cpu.Microseconds()) / units
}

// cores returns how many cores were busy in the server and in the load generator.
func (r *result) cores(who int) string {
	server := r.each(who, func(s *sample) float64 { return busy(s.serverCPU, s.elapsed) })
	client := r.each(who, func(s *sample) float64 { return busy(s.clientCPU, s.elapsed) })
	if len(server) == 0 || slices.Min(server) < 0 || slices.Min(client) < 0 {
		return absent
	}
	return fmt.Sprintf("%.2f + %.2f", median(server), median(client))
}

func busy(cpu, elapsed time.Duration) float64 {
	if cpu < 0 {
		return -1
	}
	return cpu.Seconds() / elapsed.Seconds()
}

// each applies f to all samples of a contender.
func (r *result) each(who int, f func(*sample) float64) []float64 {
	all := make([]float64, 0, len(r.samples[who]))
	for _, s := range r.samples[who] {
		all = append(all, f(s))
	}
	return all
}

// median returns the middle value, or the mean of the two middle ones; 0 if there are none.
func median(values []float64) float64 {
	v := slices.Sorted(slices.Values(values))
	switch n := len(v); {
	case n == 0:
		return 0
	case n%2 == 1:
		return v[n/2]
	default:
		return (v[n/2-1] + v[n/2]) / 2
	}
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
