package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/vfs"
)

const tailHead = `Print events as they are appended.

Usage:
  sierradb tail [flags] STREAM...            of streams
  sierradb tail [flags] --partition LIST     of partitions, such as 3 or 0-7,12
  sierradb tail [flags] --all                of all partitions

Flags:
`

const tailTail = `
Examples:
  sierradb tail user-123                      watch one stream
  sierradb tail --until-end user-123          print its history, and exit
  sierradb tail --last 10 user-123 user-124   begin with the last 10 of each
  sierradb tail --tag course:1 --from start   all events with a tag
  sierradb tail --all --json | jq .event_name
  sierradb tail --prefix order- --events OrderPlaced,OrderPaid --from 2026-03-01

Each line has an event's time, stream, version, name, payload, metadata, tags
and due time, and then its partition and sequence in brackets. Bytes that are
not text are shown as \x escapes. With --json, they are in base64, in the fields
payload_base64 and metadata_base64.

If the connection is lost, tail reconnects, and continues after the last event.
It runs until you stop it with SIGINT or SIGTERM, unless you give --count or
--until-end. If the program that reads its output ends, tail ends at the next
event.
`

// tailOptions are the flags and arguments of tail.
type tailOptions struct {
	address    string
	login      login
	from       string
	key        string
	partitions string
	all        bool
	filter     filterFlags
	json       bool
	count      uint64
	last       uint64
	untilEnd   bool
	help       bool
	streams    []string

	partitionKey uuid.UUID // key, once selection has parsed it
}

func (f *tailOptions) flags() *pflag.FlagSet {
	fs := cmdline.NewFlagSet("sierradb tail")
	fs.StringVarP(&f.address, "address", "a",
		"127.0.0.1:9090", "`HOST:PORT` of a node, or a comma-separated list of nodes")
	fs.StringVarP(&f.from, "from", "f",
		"latest", "`WHERE` to start: latest, start, a version (with --partition and --all a sequence), "+
			"or a time such as 2026-03-01T14:30:00Z")
	fs.Uint64Var(&f.last, "last", 0, "start with the last `N` events of each stream, one stream after the other")
	fs.BoolVar(&f.untilEnd, "until-end", false, "do not wait for new events; the default of --from is then start")
	fs.StringVarP(&f.partitions, "partition", "p", "", "partitions to follow: a `LIST` of ids, ranges and UUID keys")
	fs.BoolVar(&f.all, "all", false, "follow all partitions")
	f.filter.flags(fs)
	fs.StringVarP(&f.key, "key", "k", "", "partition key that the streams were appended with, a `UUID`")
	fs.BoolVarP(&f.json, "json", "j", false, "print each event as a line of JSON, with the field names of the protocol")
	fs.Uint64VarP(&f.count, "count", "n", 0, "stop after `N` events")
	f.login.flags(fs)
	fs.BoolVarP(&f.help, "help", "h", false, "print this help and exit")
	return fs
}

func writeTailHelp(w io.Writer) {
	fmt.Fprint(w, tailHead, cmdline.FlagHelp(new(tailOptions).flags()), tailTail)
}

// tail runs the subcommand until ctx ends and returns the exit code.
func tail(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	f := new(tailOptions)
	fs := f.flags()
	if err := cmdline.ParseFlags(fs, args); err != nil {
		return badTailUsage(stderr, err)
	}
	if f.help {
		writeTailHelp(stdout)
		return cmdline.ExitOK
	}
	f.streams = fs.Args()
	if err := cmp.Or(checkNoneEmpty(fs), f.login.readVariables(fs)); err != nil {
		return badTailUsage(stderr, err)
	}
	if err := f.login.check(f.address); err != nil {
		return badTailUsage(stderr, err)
	}
	o := client.Options{Addr: f.address, Name: "sierradb-tail", Logger: slog.New(&clientLog{w: stderr, tool: "tail"})}
	if err := f.login.apply(&o); err != nil {
		return tailFailed(stderr, err)
	}
	c, err := client.New(o)
	if err != nil {
		return badTailUsage(stderr, fmt.Errorf("--address: %w", errors.Unwrap(err)))
	}
	defer c.Close()
	what, err := f.selection()
	if err != nil {
		return badTailUsage(stderr, err)
	}
	position, first, err := f.start(fs)
	if err != nil {
		return badTailUsage(stderr, err)
	}
	out := &printer{w: stdout, json: f.json}
	// If the first connection fails, the address is probably wrong: report it instead of
	// retrying.
	if err := checkReachable(ctx, o); err != nil && ctx.Err() == nil {
		return tailFailed(stderr, err)
	}
	if err := checkOneDatabase(ctx, o); err != nil {
		return badTailUsage(stderr, err)
	}
	if f.untilEnd {
		what = what.UntilEnd()
	}
	f.filter.warnOfMistake(stderr, "tail", what)
	c = c.WithStrict(false)
	events := c.Follow(ctx, what, position)
	if f.last > 0 {
		events = f.lastEvents(ctx, c, what)
	}
	n := uint64(0)
	for e, err := range events {
		if err == nil {
			if f.number(&e) < first {
				continue
			}
			err = out.print(&e)
		}
		switch {
		case err == nil:
		case ctx.Err() != nil || vfs.IsErrno(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe):
			return cmdline.ExitOK
		default:
			return tailFailed(stderr, err)
		}
		n++
		if n == f.count {
			break
		}
	}
	return cmdline.ExitOK
}

// checkReachable tries once to connect to a node.
func checkReachable(ctx context.Context, o client.Options) error {
	o.Retry.For = -1
	c, err := client.New(o)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Ping(ctx)
}

// start returns where to start, and the number of the first event to print.
func (f *tailOptions) start(fs *pflag.FlagSet) (position string, first uint64, err error) {
	switch hasLast, hasFrom := fs.Changed("last"), fs.Changed("from"); {
	case hasLast && hasFrom:
		return "", 0, errors.New("--last and --from exclude each other")
	case hasLast && len(f.streams) == 0:
		return "", 0, errors.New("--last is for streams: name one, or give --from a time")
	case f.untilEnd && !hasLast && !hasFrom:
		return client.Start, 0, nil
	}
	switch f.from {
	case "latest":
		return client.Latest, 0, nil
	case "start":
		return client.Start, 0, nil
	}
	if first, err = strconv.ParseUint(f.from, 10, 63); err == nil {
		return client.Start, first, nil
	}
	t, err := parseTime(f.from)
	if err != nil {
		return "", 0, fmt.Errorf("--from %q: latest, start, a number or a time is expected", f.from)
	}
	return client.Since(t), 0, nil
}

// number returns the number of an event that --from means.
func (f *tailOptions) number(e *client.Event) uint64 {
	if len(f.streams) > 0 {
		return e.Version
	}
	return e.Sequence
}

// selection returns what the options say to follow.
func (f *tailOptions) selection() (what client.Selection, err error) {
	if f.key != "" {
		if f.partitionKey, err = uuid.Parse(f.key); err != nil {
			return what, fmt.Errorf("--key %q: a UUID is expected", f.key)
		}
	}
	filtered := f.filter.isSet()
	switch {
	case filtered && len(f.streams) > 0:
		return what, errors.New("--prefix, --events and --tag choose among all streams: name none")
	case !f.all && !filtered && f.partitions == "" && len(f.streams) == 0:
		return what, errors.New("a stream, --partition or --all is expected")
	case f.all && f.partitions != "", len(f.streams) > 0 && (f.all || f.partitions != ""):
		return what, errors.New("streams, --partition and --all exclude each other")
	case f.key != "" && len(f.streams) == 0:
		return what, errors.New("--key is for streams")
	case f.partitions != "":
		list, err := client.ParsePartitions(f.partitions)
		if err != nil {
			return what, fmt.Errorf("--partition: %w", err)
		}
		return f.filter.narrow(client.Partitions(list...)), nil
	case len(f.streams) == 0:
		return f.filter.narrow(client.All()), nil
	}
	var streams []client.StreamID
	for _, id := range f.streams {
		streams = append(streams, client.StreamID{ID: id, PartitionKey: f.partitionKey})
	}
	return client.KeyedStreams(streams...), nil
}

func tailFailed(stderr io.Writer, err error) int {
	fmt.Fprintln(stderr, "sierradb tail:", withLoginAdvice(err))
	return cmdline.ExitError
}

func badTailUsage(stderr io.Writer, err error) int {
	return cmdline.BadUsage(stderr, "sierradb tail", err.Error())
}

// lastEventsMax is how long tail waits after a signal for a reader of its last events.
const lastEventsMax = time.Second

// tailUntilSignal runs tail until SIGINT or SIGTERM.
func tailUntilSignal(args []string, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // writes return EPIPE instead
	code := make(chan int, 1)
	go func() { code <- tail(ctx, args, stdout, stderr) }()
	select {
	case c := <-code:
		return c
	case <-ctx.Done():
	}
	select {
	case c := <-code:
		return c
	case <-time.After(lastEventsMax): // nobody reads its output
		return cmdline.ExitOK
	}
}
