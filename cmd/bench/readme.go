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
	readmeSection = "summary" // the name in the markers of both pages
)

// A headline states a result in a sentence or two. It quotes cells of performance.md, so no summary can differ from the
// measurements. Each ratio is one of speeds, so more is always better.
type headline struct {
	topic  string
	text   string // a format with a verb for each quote
	quotes []quote
}

// A quote is a figure of performance.md.
type quote struct {
	heading string   // of the section whose first table has the cell
	labels  []string // the first cells of the row
	column  string
	part    int // which figure of a cell that has several, as in "20 / 10"
	// dividesFirst quotes the first figure of the cell, divided by that part.
	dividesFirst bool
	// isTime quotes the inverse of a ratio of times.
	isTime bool
}

// The sections of performance.md that the headlines quote.
const (
	peersHeading       = "Beside UmaDB and Kafka"
	appendHeading      = "Append"
	replicationHeading = "The cost of replication"
	scaleHeading       = "More nodes"
	readHeading        = "Reads"
	coldHeading        = "Cold reads"
	conditionsHeading  = "Filters and conditions"
	volumeHeading      = "On a network volume"
)

// The labels of the table of more nodes that the headlines quote.
const (
	busiestColumn  = "busiest node, µs"
	scaleAppendRow = "an append"
	scaleRoutedRow = "the same with `RouteReads`"
)

// The labels of the table beside UmaDB and Kafka that the headlines quote.
const (
	overUma         = "over UmaDB"
	overKafka       = "over Kafka"
	overSyncedKafka = "over Kafka with syncs"
	transactionsRow = "transactions of 100 events, 16 writers: by stream / by tag"
	loadsRow        = "loads of 20 events, 16 readers: by stream / by tag"
	catchUpRow      = "a catch-up: of all events / of a name that 9 in 100 have"
)

// headlines are the results with which performance.md begins. The README has the first readmeHeadlines of them.
var headlines = []headline{
	{"Appends", "With 16 writers, a node takes %s events a second. That is %s times as fast as UmaDB, and %s times as " +
		"fast as Kafka, or %s times if Kafka syncs each append.",
		quotesOf(peersHeading, []string{"appends, 16 writers"}, sierraColumn, overUma, overKafka, overSyncedKafka)},
	{"Large transactions", "With 100 events in each, a node takes %s events a second. That is %s times as fast as " +
		"UmaDB, and %s times as fast as Kafka, or %s times if Kafka syncs.",
		quotesOf(peersHeading, []string{transactionsRow}, sierraColumn, overUma, overKafka, overSyncedKafka)},
	{"Loads", "Loading 20 cached events is %s times as fast as with UmaDB by stream, and %s times by tag.", []quote{
		{heading: peersHeading, labels: []string{loadsRow}, column: overUma},
		{heading: peersHeading, labels: []string{loadsRow}, column: overUma, part: 1},
	}},
	{"Catching up", "A reader of the whole store gets %s cached events a second. That is %s times as fast as UmaDB, " +
		"and %s times as fast as Kafka.",
		quotesOf(peersHeading, []string{catchUpRow}, sierraColumn, overUma, overKafka)},
	{"Latency", "A single client appends %s events a second, %s times as fast as with PostgreSQL, and %s times as " +
		"fast as with Redis.",
		quotesOf(appendHeading, []string{oneClient.String(), "default"}, sierraColumn, overPostgres, overRedis)},
	{"Pipelines", "64 clients append %s events a second, %s times as fast as with PostgreSQL, and %s times as fast as " +
		"with Redis. They reach %s with TLS, users, 32 buckets and an archive, and %s with three nodes on the one machine.",
		slices.Concat(
			quotesOf(appendHeading, []string{pipelining.String(), "default"}, sierraColumn, overPostgres, overRedis),
			quotesOf(appendHeading, []string{pipelining.String(), productionLabel}, sierraColumn),
			quotesOf(replicationHeading, []string{pipelining.String(), "4"}, replicationRates))},
	{"Streams", "Reading 100 events of a stream is %s times as fast as with Redis from the cache, and %s times as fast " +
		"as with PostgreSQL from the disk.", []quote{
		{heading: readHeading, labels: []string{scanRow + manyReaders.String()}, column: overRedis},
		{heading: coldHeading, labels: []string{coldRows[0].label}, column: overPostgres, isTime: true},
	}},
	{"More nodes", "By a projection from processor times, 12 nodes append %s times as fast as 3 nodes, and read streams " +
		"%s times as fast.", []quote{scalingOf(scaleAppendRow), scalingOf(scaleRoutedRow)}},
	{"Conditions", "64 clients make %s conditional appends a second, %s times as fast as with PostgreSQL.",
		quotesOf(conditionsHeading, []string{"conditional appends, 64 connections"}, sierraColumn, overPostgres)},
	{"A network volume", "On the emulated volume of a cloud, 64 clients without pipelines append %s events a second, " +
		"%s times as fast as with PostgreSQL.",
		quotesOf(volumeHeading, []string{"64 connections", "4"}, sierraColumn, overPostgres)},
}

const readmeHeadlines = 8

func quotesOf(heading string, labels []string, columns ...string) (quotes []quote) {
	for _, column := range columns {
		quotes = append(quotes, quote{heading: heading, labels: labels, column: column})
	}
	return quotes
}

func scalingOf(label string) quote {
	return quote{heading: scaleHeading, labels: []string{label}, column: busiestColumn, part: 2, dividesFirst: true}
}

// runReadme writes the headlines into performance.md and the README, and returns the exit status.
func runReadme(args []string, stderr io.Writer) int {
	flags := pflag.NewFlagSet("bench readme", pflag.ContinueOnError)
	flags.SetOutput(stderr)
	from := flags.String("from", "docs/reference/performance.md", "document with the measured tables")
	out := flags.String("out", "README.md", "document whose summary is replaced")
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

// writeReadme replaces the summaries in both files. It leaves them as they are if a figure is missing.
func writeReadme(from, out string) error {
	page, err := os.ReadFile(from)
	if err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	var items []string
	for _, h := range headlines {
		var figures []any
		for _, q := range h.quotes {
			value, err := q.value(string(page))
			if err != nil {
				return fmt.Errorf("%s, section %q: %w; measure that table again with its default rows", from, q.heading, err)
			}
			figures = append(figures, rounded(value))
		}
		items = append(items, wrap("- **"+h.topic+".** "+fmt.Sprintf(h.text, figures...))+"\n")
	}
	if err := writeSection(out, readmeSection, strings.Join(items[:readmeHeadlines], "")); err != nil {
		return err
	}
	return writeSection(from, readmeSection, strings.Join(items, ""))
}

// rounded formats a figure for a sentence, in which a ratio has only two digits.
func rounded(v float64) string {
	if v >= 1 && v < 10 {
		return fmt.Sprintf("%.1f", v)
	}
	return figure(v)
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
		case q.isTime:
			return 1 / values[q.part], nil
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
