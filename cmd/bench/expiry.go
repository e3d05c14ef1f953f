package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"sierradb/cmd/process"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
)

const expiryCommand = "expiry"

const (
	// Of ten events in a row, nine are those of sensors, which expire, and one is of an order, which stays.
	sensors, orders = 10_000, 100_000
	feedConns       = 4
	feedDepth       = 256
	// quietAppends is how many appends and reads are timed before anything is deleted, and afterwards.
	quietAppends = 5000
	// askEvery is the number of appends between two checks of whether the compaction is over.
	askEvery = 200
)

// expiry measures a store of which most events expire.
type expiry struct {
	events int
	dir    string
	server *server
	conn   *process.Conn
	out    io.Writer
}

// runExpiry runs the subcommand and returns its exit status.
func runExpiry(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	e, flags := &expiry{out: stdout}, pflag.NewFlagSet("bench expiry", pflag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.IntVar(&e.events, "events", 10_000_000, "events of the store, 350 bytes of disk each")
	parent := flags.String("dir", "", "existing directory on the disk to measure (default: that for temporary files)")
	binary := flags.String("sierradb", "auto", "server binary; auto: build ./cmd/sierradb")
	switch err := flags.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		return 0
	case err == nil && (flags.NArg() > 0 || e.events < 10):
		err = errors.New("all settings are flags, and --events is at least 10")
		fallthrough
	case err != nil:
		fmt.Fprintf(stderr, "bench: %v\n", err)
		return 2
	}
	if err := e.run(ctx, *parent, *binary); err != nil {
		fmt.Fprintf(stderr, "bench: %v\n", err)
		return 1
	}
	return 0
}

func (e *expiry) run(ctx context.Context, parent, binary string) (err error) {
	if e.dir, err = os.MkdirTemp(parent, "bench-expiry"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(e.dir)) }()
	if binary == "auto" {
		if binary, err = buildSierra(ctx, e.dir, false); err != nil {
			return err
		}
	}
	if e.server, err = startSierra(ctx, binary, e.dir, nil); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.server.stop()) }()
	if err := e.fill(ctx); err != nil {
		return err
	}
	if e.conn, err = greet(e.server.addr); err != nil {
		return err
	}
	defer e.conn.Close()
	fmt.Fprintf(e.out, "%d events, %s\n", e.events, machine(e.dir))
	if err := e.atRest("before", e.events); err != nil {
		return err
	}
	if err := e.expire(ctx); err != nil {
		return err
	}
	return e.atRest("after", e.events/10)
}

// fill appends the events, as JSON of about 250 bytes.
func (e *expiry) fill(ctx context.Context) error {
	var group sync.WaitGroup
	errs := make([]error, feedConns)
	for n := range feedConns {
		group.Go(func() { errs[n] = e.feed(ctx, n) })
	}
	group.Wait()
	return errors.Join(errs...)
}

// feed appends the share of one connection.
func (e *expiry) feed(ctx context.Context, n int) error {
	c, err := greet(e.server.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	chance := actor.NewRand(uint64(n))
	for first := n * feedDepth; first < e.events && err == nil; first += feedConns * feedDepth {
		end := min(first+feedDepth, e.events)
		for i := first; i < end; i++ {
			stream := "sensor-" + strconv.Itoa(chance.Intn(sensors))
			if i%10 == 9 {
				stream = "order-" + strconv.Itoa(i/10%orders)
			}
			c.Add("EAPPEND", stream, "Recorded", "PAYLOAD", reading(chance))
		}
		for err = errors.Join(c.Flush(), ctx.Err()); end > first && err == nil; end-- {
			_, err = c.Result()
		}
	}
	return err
}

// reading returns a payload that compresses about as those of applications do.
func reading(r *actor.Rand) string {
	return fmt.Sprintf(`{"correlation_id":"%016x%016x","customer":{"id":%d,"country":"DE","segment":"retail"},`+
		`"items":[{"sku":"SKU-%06d","quantity":%d,"price":%d.%02d}],"currency":"EUR","channel":"web",`+
		`"note":"leave at the front desk","version":3}`,
		r.Uint64(), r.Uint64(), r.Intn(1e6), r.Intn(1e6), 1+r.Intn(9), r.Intn(500), r.Intn(100))
}

func (e *expiry) ask(words ...string) (resp3.Value, time.Duration, error) {
	return ask(e.conn, resp3.AppendCommand(nil, words...))
}

// append times one append. They go to all buckets.
func (e *expiry) append(h *histogram) error {
	_, took, err := e.ask("EAPPEND", "probe-"+strconv.FormatUint(h.n%64, 10), "Probed", "PAYLOAD", "{}")
	h.record(took)
	return err
}

// atRest measures the store while nothing else happens. It must have so many events of sensors and orders.
func (e *expiry) atRest(when string, want int) error {
	appends, scans, chance := new(histogram), new(histogram), actor.NewRand(1)
	for range min(quietAppends, e.events) {
		_, took, err := e.ask("ESCAN", "order-"+strconv.Itoa(chance.Intn(min(orders, e.events/10))), "-", "+", "COUNT", "1")
		scans.record(took)
		if err == nil {
			err = e.append(appends)
		}
		if err != nil {
			return err
		}
	}
	began, got, from := time.Now(), 0, "0"
	for more := true; more; {
		page, _, err := e.ask("EPREAD", "*", "FROM", from, "EVENTS", "Recorded", "COUNT", "1000")
		if err != nil {
			return err
		}
		got, from = got+len(field(page, "events").Elems), field(page, "position").Text()
		more, _ = field(page, "has_more").Bool()
	}
	if got != want {
		return fmt.Errorf("%s the expiry, %d events are read, expected %d", when, got, want)
	}
	segments, others, err := e.size()
	fmt.Fprintf(e.out, "%s: segments %d MB, other files %d MB; append %s; one event at random %s; all %d in %.1f s\n",
		when, segments/1e6, others/1e6, spread(appends), spread(scans), got, time.Since(began).Seconds())
	return err
}

func spread(h *histogram) string {
	return fmt.Sprintf("p50 %.0f µs, p99 %.0f µs, max %.0f µs", micros(h.quantile(0.5)), micros(h.quantile(0.99)),
		micros(h.max))
}

// expire lets all events of sensors expire, and appends until they have left the files.
func (e *expiry) expire(ctx context.Context) error {
	began, before, h := time.Now(), cpuTime(e.server.pid()), new(histogram)
	if _, _, err := e.ask("EKEEP", "PREFIX", "sensor-", "MAXAGE", "1000"); err != nil {
		return err
	}
	for position, done := "", false; !done; {
		var err error
		for i := 0; i < askEvery && err == nil; i++ {
			err = errors.Join(e.append(h), ctx.Err())
		}
		if err == nil {
			position, done, err = e.progress(position)
		}
		if err != nil {
			return err
		}
	}
	fmt.Fprintf(e.out, "meanwhile: %.0f s, %.1f s of processor time with %d appends; append %s\n",
		time.Since(began).Seconds(), cpuBetween(before, cpuTime(e.server.pid())).Seconds(), h.n, spread(h))
	return nil
}

// progress asks whether the deletions up to a position have left the files. Without one, it returns that of the end
// once the events have expired.
func (e *expiry) progress(position string) (_ string, done bool, err error) {
	if position != "" {
		v, _, err := e.ask("EDELETED", position)
		done, _ = field(v, "done").Bool()
		return position, done, err
	}
	v, _, err := e.ask("ESTREAMS", "PREFIX", "sensor-", "COUNT", "1")
	if err != nil || len(field(v, "streams").Elems) > 0 {
		return "", false, err
	}
	if v, _, err = e.ask("EPREAD", "*", "FROM", "LATEST", "COUNT", "0"); err == nil {
		position = field(v, "position").Text()
		_, _, err = e.ask("EDELETED", position, "NOW")
	}
	return position, false, err
}

// size returns the bytes of all segments, with the space reserved behind the last ones, and of the other files.
func (e *expiry) size() (segments, others int64, err error) {
	err = filepath.WalkDir(filepath.Join(e.dir, "data"), func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil && filepath.Ext(name) == ".seg" {
			segments += info.Size()
		} else if err == nil {
			others += info.Size()
		} else if errors.Is(err, fs.ErrNotExist) { // index files are merged meanwhile
			return nil
		}
		return err
	})
	return segments, others, err
}
