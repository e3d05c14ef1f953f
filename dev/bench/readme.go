package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

const (
	readmeCommand = "readme"
	readmeSection = "summary" // the name in the markers of the README
)

// A quote is a figure of performance.md. The README only quotes, so it can't differ from the measurements.
type quote struct {
	heading string   // of the section whose first table has the cell
	labels  []string // the first cells of the row
	column  string
}

// The sections of performance.md that the README quotes.
const (
	appendHeading  = "Append"
	peersHeading   = "Beside UmaDB and Kafka"
	clusterHeading = "Three nodes beside etcd and NATS"
)

// The labels of the table beside UmaDB and Kafka that the README quotes.
const (
	overUma         = "over UmaDB"
	overKafka       = "over Kafka"
	overSyncedKafka = "over Kafka with syncs"
	transactionsRow = "transactions of 100 events, 16 writers: by stream / by tag"
	catchUpRow      = "a catch-up: of all events / of a name that 9 in 100 have"
)

// A passage is a row of a table or a paragraph.
type passage struct {
	text   string // a format with a verb for each quote
	quotes []quote
}

// summaryPassages are the README's figures. Each ratio is one of speeds, so more is always better.
var summaryPassages = []passage{
	{text: "| events a second | SierraDB | its ratio to other stores |\n| --- | ---: | --- |"},
	{"| append, 1 client | %s | PostgreSQL %s, Redis %s |", appendQuotes(oneClient)},
	{"| append, 64 clients | %s | PostgreSQL %s, Redis %s |", appendQuotes(manyClients)},
	{"| append in transactions of 100, 16 clients | %s | UmaDB %s, Kafka %s, Kafka without syncs %s |",
		quotesOf(peersHeading, []string{transactionsRow}, sierraColumn, overUma, overSyncedKafka, overKafka)},
	{"| read the whole store from the cache | %s | UmaDB %s, Kafka %s |",
		quotesOf(peersHeading, []string{catchUpRow}, sierraColumn, overUma, overKafka)},
	{"| append to a cluster of three nodes, 64 clients | %s | etcd %s, NATS JetStream %s |",
		quotesOf(clusterHeading, []string{"64", "1"}, sierraColumn, "over etcd", "over NATS JetStream")},
}

func quotesOf(heading string, labels []string, columns ...string) (quotes []quote) {
	for _, column := range columns {
		quotes = append(quotes, quote{heading, labels, column})
	}
	return quotes
}

func appendQuotes(load shape) []quote {
	return quotesOf(appendHeading, []string{load.String(), "default"}, sierraColumn, overPostgres, overRedis)
}

// runReadme writes the main figures of performance.md into the README, and returns the exit status.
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

// writeReadme replaces the summary in the README. It leaves the file as it is if a figure is missing.
func writeReadme(from, out string) error {
	page, err := os.ReadFile(from)
	if err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	var summary strings.Builder
	for _, p := range summaryPassages {
		var figures []any
		for _, q := range p.quotes {
			value, err := q.value(string(page))
			if err != nil {
				return fmt.Errorf("%s, section %q: %w; measure that table again with its default rows", from, q.heading, err)
			}
			figures = append(figures, rounded(value))
		}
		fmt.Fprintf(&summary, p.text+"\n", figures...)
	}
	return writeSection(out, readmeSection, summary.String())
}

// rounded formats a ratio with one decimal, and a rate with two digits, because more would differ between runs.
func rounded(v float64) string {
	if v < 10 {
		return fmt.Sprintf("%.1f", v)
	}
	unit := math.Pow10(int(math.Log10(v)) - 1)
	return thousands(math.Round(v/unit) * unit)
}

// value returns the first figure of the quoted cell.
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
		first, _, _ := strings.Cut(cells[column], " ")
		value, err := strconv.ParseFloat(strings.ReplaceAll(first, ",", ""), 64)
		if err != nil {
			return 0, fmt.Errorf("the row %q has %q in place of a figure", name, cells[column])
		}
		return value, nil
	}
	return 0, fmt.Errorf("no row %q", name)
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
