package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

const (
	readmeCommand = "readme"
	readmeSection = "summary" // the name in the README's markers
)

// A headline is a row of the README's table. It quotes cells of performance.md, so the two pages can't show different
// measurements.
type headline struct {
	workload, setup string
	result          string // a format with a verb for each quote
	quotes          []quote
}

// A quote is a figure of performance.md.
type quote struct {
	heading string   // of the section whose first table has the cell
	labels  []string // the first cells of the row
	column  string
	part    int // which figure of a cell that has several, as in "20 / 10"
	// dividesFirst quotes the first figure of the cell, divided by that part.
	dividesFirst bool
}

// The sections of performance.md that the README quotes.
const (
	peersHeading       = "Beside UmaDB and Kafka"
	appendHeading      = "Append"
	replicationHeading = "The cost of replication"
	scaleHeading       = "More nodes"
	readHeading        = "Reads"
	coldHeading        = "Cold reads"
)

// The labels of the table of more nodes that the README quotes.
const (
	busiestColumn  = "busiest node, µs"
	scaleAppendRow = "an append"
	scaleRoutedRow = "the same with `RouteReads`"
)

// The labels of the table beside UmaDB and Kafka that the README quotes.
const (
	overUma         = "over UmaDB"
	overKafka       = "over Kafka"
	overSyncedKafka = "over Kafka with syncs"
	transactionsRow = "transactions of 100 events, 16 writers: by stream / by tag"
	loadsRow        = "loads of 20 events, 16 readers: by stream / by tag"
	catchUpRow      = "a catch-up: of all events / of a name that 9 in 100 have"
)

// headlines are the rows of the README's table. Four buckets are the server's default.
var headlines = []headline{
	{"appends, 16 writers", "default", "%s events/s: %s of UmaDB; %s of Kafka, or %s if Kafka syncs",
		quotesOf(peersHeading, []string{"appends, 16 writers"}, sierraColumn, overUma, overKafka, overSyncedKafka)},
	{"transactions of 100 events, 16 writers", "default", "%s events/s: %s of UmaDB; %s of Kafka, or %s if Kafka syncs",
		quotesOf(peersHeading, []string{transactionsRow}, sierraColumn, overUma, overKafka, overSyncedKafka)},
	{"loading 20 events, 16 readers", "default, cached", "%s of UmaDB by stream, %s by tag", []quote{
		{heading: peersHeading, labels: []string{loadsRow}, column: overUma},
		{heading: peersHeading, labels: []string{loadsRow}, column: overUma, part: 1},
	}},
	{"reading all events", "default, cached", "%s events/s: %s of UmaDB, %s of Kafka",
		quotesOf(peersHeading, []string{catchUpRow}, sierraColumn, overUma, overKafka)},
	{"appends, one client", "default", "%s events/s: %s of PostgreSQL, %s of Redis",
		quotesOf(appendHeading, []string{oneClient.String(), "default"}, sierraColumn, overPostgres, overRedis)},
	{"appends, 64 pipelining clients", "default", "%s events/s: %s of PostgreSQL, %s of Redis",
		quotesOf(appendHeading, []string{pipelining.String(), "default"}, sierraColumn, overPostgres, overRedis)},
	{"the same", "production; three nodes on one machine", "%s events/s; %s events/s", slices.Concat(
		quotesOf(appendHeading, []string{pipelining.String(), productionLabel}, sierraColumn),
		quotesOf(replicationHeading, []string{pipelining.String(), "4"}, replicationRates))},
	{"reading streams of 100 events", "default", "cached, %s of Redis; not cached, %s of PostgreSQL's time", slices.Concat(
		quotesOf(readHeading, []string{scanRow + manyReaders.String()}, overRedis),
		quotesOf(coldHeading, []string{coldRows[0].label}, overPostgres))},
	{"12 nodes in place of 3", "32 buckets; a projection", "%s times the appends, %s times the routed reads",
		[]quote{scalingOf(scaleAppendRow), scalingOf(scaleRoutedRow)}},
}

func quotesOf(heading string, labels []string, columns ...string) (quotes []quote) {
	for _, column := range columns {
		quotes = append(quotes, quote{heading: heading, labels: labels, column: column})
	}
	return quotes
}

func scalingOf(label string) quote {
	return quote{heading: scaleHeading, labels: []string{label}, column: busiestColumn, part: 2, dividesFirst: true}
}

// runReadme copies the headline figures from performance.md to the README, and returns the exit status.
func runReadme(args []string, stderr io.Writer) int {
	flags := pflag.NewFlagSet("bench readme", pflag.ContinueOnError)
	flags.SetOutput(stderr)
	from := flags.String("from", "docs/reference/performance.md", "document with the measured tables")
	out := flags.String("out", "README.md", "document whose table is replaced")
	err := flags.Parse(args)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	if err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q: all settings are flags", flags.Arg(0))
	}
	if err != nil {
		fmt.Fprintf(stderr, "bench: %v\n", err)
		return 2
	}
	if err := writeReadme(*from, *out); err != nil {
		fmt.Fprintf(stderr, "bench: %v\n", err)
		return 1
	}
	return 0
}

// writeReadme replaces the table in the file out. It leaves the file as it is if a figure is missing.
func writeReadme(from, out string) error {
	page, err := os.ReadFile(from)
	if err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	var b strings.Builder
	b.WriteString("| workload | setup | result |\n| --- | --- | --- |\n")
	for _, h := range headlines {
		var figures []any
		for _, q := range h.quotes {
			value, err := q.value(string(page))
			if err != nil {
				return fmt.Errorf("%s, section %q: %w; measure that table again with its default rows", from, q.heading, err)
			}
			figures = append(figures, figure(value))
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", h.workload, h.setup, fmt.Sprintf(h.result, figures...))
	}
	return writeSection(out, readmeSection, b.String())
}

// value returns the quoted number.
func (q quote) value(page string) (float64, error) {
	rows := firstTable(page, q.heading)
	if len(rows) == 0 {
		return 0, errors.New("no table")
	}
	column := slices.Index(rows[0], q.column)
	if column < 0 {
		return 0, fmt.Errorf("no column %q", q.column)
	}
	name := strings.Join(q.labels, " | ")
	for _, cells := range rows[1:] {
		if len(cells) != len(rows[0]) || len(cells) < len(q.labels) || !slices.Equal(cells[:len(q.labels)], q.labels) {
			continue
		}
		values := figuresIn(cells[column])
		switch {
		case q.part >= len(values):
			return 0, fmt.Errorf("the row %q has %q in place of a figure", name, cells[column])
		case q.dividesFirst:
			return values[0] / values[q.part], nil
		}
		return values[q.part], nil
	}
	return 0, fmt.Errorf("no row %q", name)
}

// figuresIn returns the figures of a cell without their ranges, or nil if it has something else.
func figuresIn(cell string) (values []float64) {
	for part := range strings.SplitSeq(cell, " / ") {
		text, _, _ := strings.Cut(part, " [")
		value, err := strconv.ParseFloat(strings.ReplaceAll(text, ",", ""), 64)
		if err != nil {
			return nil
		}
		values = append(values, value)
	}
	return values
}

// firstTable returns the cells of the first table in a section of a Markdown page, with the header as the first row.
func firstTable(page, heading string) [][]string {
	_, text, _ := strings.Cut(page, "\n## "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n#")
	var rows [][]string
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "|") {
			if len(rows) > 0 {
				break
			}
			continue
		}
		cells := strings.Split(strings.Trim(line, "|\n"), "|")
		for i, cell := range cells {
			cells[i] = strings.TrimSpace(cell)
		}
		rows = append(rows, cells)
	}
	return rows
}
