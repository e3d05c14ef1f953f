package main

import (
	"fmt"
	"io"
	"sort"
	"strings"

	"sierradb/sim"
)

// total is the sum of several eras.
func total(eras []*era) *era {
	sum := &era{Counters: sim.Counters{}, Hits: map[string]uint64{}, Findings: map[string]uint64{}}
	for i, e := range eras {
		if i == 0 {
			sum.Commit = e.Commit
			sum.From = e.From
			sum.Began = e.Began
		}
		sum.Ended = e.Ended
		sum.Seeds += e.Seeds
		sum.Virtual += e.Virtual
		for name, n := range e.Counters {
			sum.Counters.Add(name, n)
		}
		for name, n := range e.Hits {
			sum.Hits[name] += n
		}
		for name, n := range e.Findings {
			sum.Findings[name] += n
		}
	}
	return sum
}

func (e *era) crashes() uint64 { return e.Counters["process deaths"] + e.Counters["power cuts"] }

// virtualTime is the virtual time in the unit that fits it.
func (e *era) virtualTime() string {
	days := float64(e.Virtual) / 1e6 / 86400
	switch {
	case days >= 365.25:
		return fmt.Sprintf("%.2f years", days/365.25)
	case days >= 1:
		return fmt.Sprintf("%.1f days", days)
	}
	return fmt.Sprintf("%.1f hours", days*24)
}

// findings tells the findings: how many seeds broke which property.
func (e *era) findings() string {
	if len(e.Findings) == 0 {
		return "none"
	}
	names := make([]string, 0, len(e.Findings))
	for name := range e.Findings {
		names = append(names, name)
	}
	sort.Strings(names)
	for i, name := range names {
		names[i] = fmt.Sprintf("%d %s", e.Findings[name], name)
	}
	return strings.Join(names, ", ")
}

// print tells the sums on a terminal.
func (s *state) print(out io.Writer) {
	all := total(s.Eras)
	fmt.Fprintf(out, "%d seeds, commits: %d, %s of virtual time, %d requests, %d events acknowledged, %d crashes; "+
		"found: %s; next seed %d\n",
		all.Seeds, len(s.Eras), all.virtualTime(), all.Counters["requests"], all.Counters["events acknowledged"],
		all.crashes(), all.findings(), s.Next)
}
