// Bench measures SierraDB beside Redis and PostgreSQL, and writes the tables of docs/reference/performance.md and
// docs/internals/benchmarks.md, which describe the methods.
//
// It starts all servers on loopback and on the same disk, and loads them from this process. The servers of a row take
// turns in short rounds, so that a change in the machine's speed affects all of them alike. Every reply is checked.
//
// Usage:
//
//	go run ./dev/bench --out docs
//	go run ./dev/bench --rows append --setups tls,checklist --loads 64x16
//	go run ./dev/bench --rows read,cold --before OLDER-SERVER
//	go run ./dev/bench --rows buckets --costs latency --buckets 4,320
//	go run ./dev/bench --rows replication --loads 64x1 --before OLDER-SERVER
//	go run ./dev/bench --rows scale --cluster-sizes 3,6 --rounds 1
//	go run ./dev/bench --rows messages --operations read,models --cluster-sizes 3,12
//	go run ./dev/bench --rows clients --clients go,java --features decide-concurrent --sync-delay 2ms
//	go run ./dev/bench --rows clients,services --before OLDER-SERVER --before-clients OLDER-CHECKOUT
//	go run ./dev/bench --rows overload --overloads pipelines,cold --nodes 3
//	go run ./dev/bench --rows age --age-sizes 20000,2000000 --rounds 3
//	go run ./dev/bench --rows jobs --jobs 1000000
//	go run ./dev/bench readme
//
// The command readme measures nothing: it copies the main figures of performance.md into README.md.
//
// The exit status is 1 if a measurement failed or a reply was wrong, and 2 for invalid flags.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

// A table is a value of --rows.
type table struct {
	name    string
	measure func(*bench, context.Context) (string, error) // returns the text of the table
	page    string                                        // has the markers for it, below the folder of --out
}

// The pages with tables. The figures of the other tables stand in sentences, which are written by hand.
const (
	userPage      = "reference/performance.md"
	internalsPage = "internals/benchmarks.md"
	noPage        = ""
)

// tables are all tables, in the order in which they are measured.
var tables = []table{
	{"append", (*bench).appendTable, userPage},
	{volumeRows, (*bench).volumeTable, internalsPage},
	{"buckets", (*bench).bucketTable, internalsPage},
	{"replication", (*bench).replicationTable, userPage},
	{scaleRows, (*bench).scaleTable, userPage},
	{messageRows, (*bench).messageTable, internalsPage},
	{"read", (*bench).readTable, userPage},
	{"cold", (*bench).coldTable, internalsPage},
	{"postgres", (*bench).postgresTable, userPage},
	{"cycle", (*bench).cycleTable, internalsPage},
	{clientRows, (*bench).clientTable, internalsPage},
	{serviceRows, (*bench).serviceTable, userPage},
	{overloadRows, (*bench).overloadTable, internalsPage},
	{ageRows, (*bench).ageTable, internalsPage},
	{"pack", (*bench).packTable, noPage},
	{"move", (*bench).moveTable, noPage},
	{"jobs", (*bench).jobTable, internalsPage},
	{"archive-size", withArchive((*archiving).size), noPage},
	{"archive-loss", withArchive((*archiving).loss), noPage},
	{"archive-latency", withArchive((*archiving).delay), noPage},
	{"archive-restore", withArchive((*archiving).restoration), noPage},
}

// defaultRows are the tables of "make bench".
var defaultRows = []string{
	"append", volumeRows, "buckets", "replication", scaleRows, messageRows, "read", "cold", "postgres", "cycle",
	clientRows, serviceRows, overloadRows,
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	status := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(status)
}

// run runs the program and returns its exit status.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == readmeCommand {
		return runReadme(args[1:], stderr)
	}
	b := &bench{stdout: stdout, stderr: stderr}
	err := b.parse(args, stderr)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	if err != nil {
		fmt.Fprintf(stderr, "bench: %v\n", err)
		return 2
	}
	if err := b.run(ctx); err != nil {
		fmt.Fprintf(stderr, "bench: %v\n", err)
		return 1
	}
	return 0
}

// run measures the selected tables. A table that fails does not keep the others from being measured.
func (b *bench) run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp(b.parent, "sierradb-bench-")
	if err != nil {
		return fmt.Errorf("make a directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if b.dir, err = filepath.Abs(dir); err != nil { // the servers run in directories of their own
		return fmt.Errorf("make a directory: %w", err)
	}
	if fileSystem(b.dir) == "tmpfs" {
		fmt.Fprintln(b.stderr,
			"bench: the data lies in memory (tmpfs), where a sync costs nothing: name a directory on a disk with --dir")
	}
	if err := b.findPrograms(ctx); err != nil {
		return err
	}
	if isIsolated() {
		return b.runIsolated(ctx)
	}
	for _, t := range tables {
		if ctx.Err() != nil || !slices.Contains(b.rows, t.name) {
			continue
		}
		if failure := b.runTable(ctx, t); failure != nil {
			err = errors.Join(err, fmt.Errorf("measure %s: %w", t.name, failure))
		}
	}
	return errors.Join(err, ctx.Err())
}

// runTable measures a table, prints it, and writes it into its page.
func (b *bench) runTable(ctx context.Context, t table) error {
	fmt.Fprintf(b.stdout, "### %s\n\n", t.name)
	began := time.Now()
	b.table, b.dataDir = t.name, b.dir
	b.beside = nil
	text, err := t.measure(b, ctx)
	if err = errors.Join(err, b.stopAll()); err != nil {
		return err
	}
	b.beside = slices.Compact(b.beside)
	caption := fmt.Sprintf("`go run ./dev/bench --rows %s%s` on %s.", t.name, b.method, machine(b.dataDir, b.beside...))
	text = wrap(caption) + "\n\n" + text
	fmt.Fprintln(b.stdout, text)
	fmt.Fprintf(b.stderr, "bench: %s took %.0f s\n", t.name, time.Since(began).Seconds())
	if b.out == "" || t.page == noPage {
		return nil
	}
	return writeSection(filepath.Join(b.out, t.page), t.name, text)
}
