package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

const (
	readmeCommand = "readme"
	readmeSection = "summary" // the name in the README's markers
)

// A headline is a row of the README's table. It quotes one cell of performance.md, so the two pages can't show
// different measurements.
type headline struct {
	workload string
	setup    string
	heading  string   // of the section whose first table has the cell
	labels   []string // the first cells of the row
	column   string
	part     int // which figure of a cell that has several, as in "20 / 10"
}

// The sections of performance.md that the README quotes.
const (
	appendHeading      = "Append"
	replicationHeading = "The cost of replication"
	readHeading        = "Reads"
)

// headlines are the rows of the README's table. Four buckets are the server's default. Readers compare the rates of
// appends with each other, so those of one node and of three come from the same rounds.
var headlines = slices.Concat(
	appendHeadlines("durable appends, 64 pipelining clients", pipelining),
	appendHeadlines("durable appends, one client that waits for each reply", oneClient),
	[]headline{
		{"one subscriber catching up", "default, cached", readHeading, []string{subscriberRow}, sierraColumn, 0},
		{"the Go client reading the whole store", "default, cached", readHeading, []string{pagesRow}, sierraColumn, 0},
	})

func appendHeadlines(workload string, load shape) []headline {
	replicated := []string{load.String(), "4"}
	return []headline{
		{workload, "default, one node", replicationHeading, replicated, replicationRates, 0},
		{"the same", "checklist, one node", appendHeading, []string{load.String(), sustainedLabel}, sierraColumn, 0},
		{"the same", "default, three nodes", replicationHeading, replicated, replicationRates, 1},
	}
}

// figurePattern matches a valid measurement.
var figurePattern = regexp.MustCompile(`^\d[\d,.]*$`)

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
	b.WriteString("| workload | setup | result |\n| --- | --- | ---: |\n")
	for _, h := range headlines {
		figure, err := h.figure(string(page))
		if err != nil {
			return fmt.Errorf("%s, section %q: %w; measure that table again with its default rows", from, h.heading, err)
		}
		fmt.Fprintf(&b, "| %s | %s | %s events/s |\n", h.workload, h.setup, figure)
	}
	return writeSection(out, readmeSection, b.String())
}

// figure returns the headline's number in the page.
func (h headline) figure(page string) (string, error) {
	rows := firstTable(page, h.heading)
	if len(rows) == 0 {
		return "", errors.New("no table")
	}
	column := slices.Index(rows[0], h.column)
	if column < 0 {
		return "", fmt.Errorf("no column %q", h.column)
	}
	name := strings.Join(h.labels, " | ")
	for _, cells := range rows[1:] {
		if len(cells) != len(rows[0]) || len(cells) < len(h.labels) || !slices.Equal(cells[:len(h.labels)], h.labels) {
			continue
		}
		parts := strings.Split(cells[column], " / ")
		if h.part >= len(parts) || !figurePattern.MatchString(parts[h.part]) {
			return "", fmt.Errorf("the row %q has %q in place of a figure", name, cells[column])
		}
		return parts[h.part], nil
	}
	return "", fmt.Errorf("no row %q", name)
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
