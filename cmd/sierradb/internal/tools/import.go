package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"os"
	"runtime"

	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/base/wording"
)

var importTool = tool{
	name: "import",
	about: `Append the events in a file to a running server, with their ids and timestamps.
Let no other client append to the same streams meanwhile.

Usage:
  sierradb import [flags] FILE     FILE may be compressed by gzip; - is standard input

Examples:
  Import a file that has one event on each line:
    sierradb import --address db1:9090 events.jsonl
  Copy the events of another store:
    sierradb export -a old:9090 | sierradb import -a db1:9090 -
`,
	notes: `
Each line is a JSON object. The file is in UTF-8, or in UTF-16 with a byte order
mark. The fields stream, name and id are required, and the others optional:
  - id is a UUID, by which a repeated import recognizes the stored events.
  - time is the timestamp, which is stored in whole milliseconds. Write it in
    RFC 3339, as 14 digits such as 20260301143000, or as milliseconds
    since 1970. Without a zone, it is in UTC. The default is the node's
    present time.
  - data and metadata are stored as they are written, except that a JSON string
    loses its quotes, and null means empty. Give binary content as data_base64
    or metadata_base64.
  - tags is an array of strings.
  - due is the due time, which needs a zone unless it is in milliseconds.
  - key is the partition key, a UUID. The default comes from the stream's id.
  - transaction is any value. Consecutive lines with the same value are appended
    as one transaction, which gets a new id. Either their streams must have the
    same key in braces, or the lines must have the same field key.

The events of each stream keep their order, but get new versions: from 0, or
after the events that the stream already has.

A reader can start at a given time. It finds imported events by their
timestamps, so put the lines in the order of their timestamps. import does not
sort them, and export prints them in the order in which they were stored. In
three cases, such a reader finds the events by the time of the import instead:
  - A line is at least a minute older than an earlier one. That concerns this
    line and all that follow it.
  - The store has other events that are newer than the file's first line. import
    can detect that only if its user may read all streams.
  - The events go to a bucket that has had another write, such as an event or a
    retention policy.

import validates a whole file before it appends anything. From a pipe, it can
only validate each line as it arrives. An error that only the server can find,
such as an id that is in use, stops the import at that line. Up to 5,000 later
transactions, of other streams, may already be stored by then.

The validation takes up to 100 MB of memory, and the import itself a few hundred
bytes for each stream. Both also hold a few copies of the longest line, which
may have 256 MiB. In a file of more than a million events, the validation can
miss that two events have the same id.

After an error or an interruption, run the same command again. It stores no
event twice, and it also skips events that were imported and deleted since.

If you import a file that was cut off within a transaction, and then the
complete file, the rest of that transaction is stored as a separate transaction.
If a filtered export has only a part of a transaction, and the store already has
all of it, import skips that part.

import refuses to append an event that a consumer group selects, because the
workers would take it for a new job. If the workers should handle the imported
events, add --deliver.

Readers, such as read models, should get the events in the order of the file. So
import has a slow and a fast way to append:
  - While a reader runs, import takes the slow way: it waits for one bucket to
    store its events before it appends to the next. It also takes that way if it
    can't list the readers, unless you add --no-readers. To list them, the user
    who runs the import must be an admin, or be allowed to read all streams and
    to inspect all groups.
  - If a reader begins in the middle of a fast import, it may get an order
    before its customer. import then stores all events, names that reader, and
    exits with 1. Rebuild that read model.
  - import looks for readers only between batches of up to 5,000 transactions,
    so it misses a reader that connects briefly. It also misses one that reads
    by version, and not from a position.
  - The order across streams can be lost if other clients append during a fast
    import, if the server refuses an append for a moment, or if the import is
    interrupted. import reports how many events were stored out of order, and
    exits with 1 if a reader was running. Without the right to read all streams,
    it can only estimate that number.

import refuses an empty input, and an output of export that is truncated. It
also refuses an export that lacks some events of a stream because they were
deleted, since that stream's aggregate would load a wrong state. To import such
an export anyway, add --accept-gaps.

import makes no check for deleted events if the export was made with --events,
--tag, --since or --plain. It also accepts an export that lacks deleted events
if the store still has them from an earlier import.

import never deletes events. If a stream was imported before, and the new file
lacks some of its events, import only reports them.

An export that was made with --after continues an earlier export. Before you
import it, import the earlier one completely. If the source has deleted some of
the earlier events since, delete them in this store, too. Otherwise import
refuses the file.
`,
	args:        []string{"FILE"},
	piped:       true,
	extraAdvice: ": import the files one after another, or concatenate them",
	newRun:      func(c *toolCall) toolRun { return &importCall{serverCall: serverCall{toolCall: c}} },
}

// importCall is one run of import.
type importCall struct {
	serverCall
	framed     bool
	acceptGaps bool
	deliver    bool
	noReaders  bool

	continues bool // the export that is being checked was made with --after
}

func (c *importCall) defineFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&c.framed, "framed", false, "accept only the output of export, with its header and end lines")
	fs.BoolVar(&c.acceptGaps, "accept-gaps", false, "import an export although it lacks deleted events")
	fs.BoolVar(&c.deliver, "deliver", false, "let the consumer groups deliver the imported events as jobs")
	fs.BoolVar(&c.noReaders, "no-readers", false, "assume that no reader runs if the server can't list its readers")
	c.serverCall.defineFlags(fs)
}

// serverCall is the part of a run that the clients of a server share.
type serverCall struct {
	*toolCall
	address string
	login   login
}

func (c *serverCall) defineFlags(fs *pflag.FlagSet) {
	fs.StringVarP(&c.address, "address", "a",
		"127.0.0.1:9090", "`HOST:PORT` of a node, or a comma-separated list of nodes")
	c.login.flags(fs)
}

func (c *serverCall) checkFlags(fs *pflag.FlagSet) error {
	if err := c.login.readVariables(fs); err != nil {
		return err
	}
	return c.login.check(c.address)
}

// connect returns a client of a server that has answered.
func (c *serverCall) connect(ctx context.Context) (*client.Client, error) {
	return c.connectAs(ctx, "sierradb-"+c.name)
}

func (c *serverCall) connectAs(ctx context.Context, name string) (*client.Client, error) {
	o := client.Options{
		Addr: c.address, Name: name, Connections: 1,
		Inflight: pipelineTransactions, // the server then finds the next commands in its socket
		Logger:   slog.New(&clientLog{w: c.stderr, tool: c.name}),
	}
	if err := c.login.apply(&o); err != nil {
		return nil, err
	}
	db, err := client.New(o)
	if err != nil {
		return nil, fmt.Errorf("--address: %w", errors.Unwrap(err))
	}
	if err := checkReachable(ctx, o); err != nil {
		return nil, errors.Join(withLoginAdvice(err), db.Close())
	}
	if err := checkOneDatabase(ctx, o); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db.WithStrict(false), nil // a store or a file may have any stream id, tag or time
}

func (c *importCall) run() (int, error) {
	defer runtime.KeepAlive(newBallast())
	ctx := context.Background()
	name, file := "standard input", os.Stdin
	if c.args[0] != standardStream {
		var err error
		if file, err = os.Open(c.args[0]); err != nil {
			return 0, err
		}
		defer file.Close()
		name = c.args[0]
	}
	db, err := c.connect(ctx)
	if err != nil {
		return 0, err
	}
	defer db.Close()
	node, err := db.Hello(ctx)
	if err != nil {
		return 0, withLoginAdvice(err)
	}
	im := newImporter(db)
	frames := frameCheck{required: c.framed, onFrame: func(l frameLine) error {
		if l.Export != nil {
			c.continues = l.Export.Version == continuedVersion
			im.continues = im.continues || c.continues
		}
		return c.checkFrameLine(ctx, db, l)
	}}
	defer func() { im.db.Close() }() // it may have connected again
	im.times.connectAs = c.connectAs
	im.onStored = c.meter.add
	im.Address = c.address
	im.delivers = c.deliver
	im.readers.assumesNone = c.noReaders
	im.readers.onSlowdown = func(why string) { c.warnf("the import writes to one bucket at a time, because %s", why) }
	groups, err := im.groupsToProtect(ctx)
	if err != nil {
		return 0, withLoginAdvice(err)
	}
	ids := newSeenIDs(node.Partitions)
	im.reread, err = c.checkImport(file, frames, func(transactions []*lineGroup) error {
		for _, g := range transactions {
			if err := ids.add(g); err != nil {
				return err
			}
		}
		return groups.checkJobs(ctx, db, transactions)
	})
	if err != nil {
		return 0, fmt.Errorf("%s: %w; nothing was appended", name, err)
	}
	if im.reread != nil {
		frames.onFrame = nil // the first reading has checked them
	}
	err = im.importAll(ctx, transactionsIn(file, frames))
	for _, warning := range im.doubts.warnings() {
		c.warnf("%s: %s", name, warning)
	}
	misled := im.readers.finish(db, im.Overtaken)
	if err != nil {
		summary := im.summary()
		if im.Overtaken > 0 { // the next run will not know of them
			summary += fmt.Sprintf(", up to %d of them after later lines,", im.Overtaken)
		}
		return 0, fmt.Errorf("%s: %w\n%s so far; fix that, and run the same command again to resume the import into %s",
			name, errors.Join(withLoginAdvice(err), misled), summary, im.Address)
	}
	if im.Streams == 0 {
		c.warnf("%s has no events", name)
	}
	if c.json {
		return cmdline.ExitOK, errors.Join(c.printJSON(im.imported), misled)
	}
	c.printImported(im)
	return cmdline.ExitOK, misled
}

// printImported prints the result of an import for people.
func (c *toolCall) printImported(im *importer) {
	c.printf("%s", im.summary())
	if im.Completed > 0 {
		c.printf("%s completed: the store had only the beginning, as after the import of a truncated file, and the rest "+
			"is now a transaction of its own", wording.Plural(im.Completed, "transaction"))
	}
	if im.Deleted > 0 {
		c.printf("%d of those already there have been deleted in this store, and stay so: import into a new store to "+
			"get them back", im.Deleted)
	}
	if im.Behind > 0 {
		c.printf("%s had other events before, such as %q: the imported events follow them",
			wording.Plural(im.Behind, "stream"), im.Example)
	}
	if im.Overtaken > 0 {
		c.printf("up to %s stored after later lines of the file, because of other writers, a refusal or an "+
			"interruption: each stream is in order, but for the order across streams, import into a new store that nobody "+
			"else writes", wording.Plural(im.Overtaken, "event"))
	}
	if im.NotInFile > 0 {
		c.printUnmatched(im)
	}
	if im.Late > 0 && !im.hasCommitTimes(context.Background()) {
		c.printf("%s stored after newer ones, so a read with FROM TIME may skip events of this store: if you need such "+
			"reads, sort the lines by their times, and import them into a new store", wording.Plural(im.Late, "event"))
	} else if im.times.lateLine > 0 && im.times.isTimed {
		c.printf("line %d is older than an earlier one, so a read with FROM TIME finds the events from there on by the "+
			"time of this import: to find them by their timestamps, sort the lines, and import them into a new store",
			im.times.lateLine)
	}
	c.printf("the target was the server at %s", im.Address)
}

// printUnmatched names the first streams that have events which the file lacks.
func (c *toolCall) printUnmatched(im *importer) {
	const examples = 10
	c.printf("the store has %s that the file lacks, in %s imported before:",
		wording.Plural(im.NotInFile, "event"), wording.Plural(len(im.unmatched), "stream"))
	for _, u := range im.unmatched[:min(len(im.unmatched), examples)] {
		c.printf("  %q: %d, the first at version %d with id %s", u.stream.ID, u.count, u.version, u.id)
	}
	if more := len(im.unmatched) - examples; more > 0 {
		c.printf("  and %d more", more)
	}
	c.printf("if the source has deleted them, delete them here too; the count includes events that a filter left out of " +
		"the file, and omits streams that the source has deleted entirely")
}

// checkImport passes each batch of a file that can be read twice to check, and returns the transactions for one more
// reading. It returns nil for a pipe.
func (c *importCall) checkImport(
	file *os.File, frames frameCheck, check func([]*lineGroup) error,
) (iter.Seq2[*lineGroup, error], error) {
	st, err := file.Stat()
	switch {
	case err != nil:
		return nil, err
	case st.IsDir():
		return nil, errors.New("expected a file, got a directory: 'sierradb restore' reads a backup")
	case !st.Mode().IsRegular():
		return nil, nil
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, err
	}
	size := st.Size() - start
	c.meter.name = "check"
	c.meter.expect(size)
	checked := &meteredReader{io.NewSectionReader(file, start, size), c.meter}
	var toStore int64
	for groups, err := range inBatches(transactionsIn(checked, frames)) {
		if err = cmp.Or(check(groups), err); err != nil {
			return nil, err
		}
		for _, g := range groups {
			toStore += int64(g.size)
		}
	}
	c.meter.name = c.name
	c.meter.expect(toStore)
	return func(yield func(*lineGroup, error) bool) {
		c.meter.estimate(toStore + size)
		transactionsIn(&meteredReader{io.NewSectionReader(file, start, size), c.meter}, frameCheck{required: c.framed})(yield)
	}, nil
}

// meteredReader shows how much was read.
type meteredReader struct {
	io.Reader
	meter *meter
}

func (r *meteredReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.meter.add(int64(n))
	return n, err
}
