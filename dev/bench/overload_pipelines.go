package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"sierradb/commands/resp3"
	"sierradb/core/access"
	"sierradb/internal/testkit/servertest"
)

const (
	bulkEvents = 100 // in a transaction
	bulkKeys   = 10  // partition keys, which the transactions of a pipeline take in turn

	// rateSeconds is the time over which a rate is taken. It is the same for all rows, since a growing store slows down.
	rateSeconds = 4
	// timeoutSeconds is above append.timeout_ms, so that a load can get TIMEOUT.
	timeoutSeconds = 11
)

var bulkPayload = strings.Repeat("x", 32)

func bulkStream(key int) string { return fmt.Sprintf("bulk-{%d}", key) }

// bulkCommands returns one transaction for each key.
var bulkCommands = sync.OnceValue(func() (commands []byte) {
	for key := range bulkKeys {
		words := []string{"EMAPPEND", fmt.Sprintf("{%d}", key)}
		for range bulkEvents {
			words = append(words, bulkStream(key), "Bench", "PAYLOAD", bulkPayload)
		}
		commands = resp3.AppendCommand(commands, words...)
	}
	return commands
})

// pipeline sends bulkCommands some number of times, as fast as the node takes them. It adds the acknowledged events to
// a counter, and the error replies to a tally. It closes the connection.
func pipeline(conn *servertest.Conn, times int, acknowledged *atomic.Uint64, errs *tally) error {
	var sender sync.WaitGroup
	defer sender.Wait()
	defer conn.Close()
	sender.Go(func() {
		for range times {
			if conn.Send(bulkCommands()) != nil {
				return // the reader fails too
			}
		}
	})
	for range times * bulkKeys {
		frame, err := conn.Frame()
		if err != nil {
			return err
		}
		if r := summarize(frame); r.items == bulkEvents {
			acknowledged.Add(bulkEvents)
		} else {
			errs.count(fmt.Errorf("a transaction is answered with %.200q", frame))
		}
	}
	return nil
}

// lonePipeline appends at least so many events through one connection.
func lonePipeline(ctx context.Context, s *server, events int) (*sample, error) {
	conn, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	var acknowledged atomic.Uint64
	var errs tally
	m := startMeter()
	err = pipeline(conn, 1+(events-1)/(bulkKeys*bulkEvents), &acknowledged, &errs)
	return m.sample(acknowledged.Load()), errors.Join(err, errs.first)
}

// A flood is endless pipelines that are spread over the nodes of a new cluster.
type flood struct {
	pipelines int
	seconds   float64
	withUsers bool
	settings  []string
}

func (t *trial) pipelines(ctx context.Context) error {
	best := 0.0
	for _, fewer := range []int{1, 4, 16} {
		rate, _, err := t.flood(ctx, flood{pipelines: fewer, seconds: rateSeconds})
		if err != nil {
			return err
		}
		fmt.Fprintf(t.stderr, "bench: pipelines: %d, events/s: %s\n", fewer, thousands(rate))
		best = max(best, rate)
	}
	for i, label := range []string{"48 pipelines", "48 pipelines, with users"} {
		rate, w, err := t.flood(ctx, flood{pipelines: 48, seconds: timeoutSeconds, withUsers: i == 1})
		if err != nil {
			return err
		}
		t.add(label, fmt.Sprintf("%s events/s, %s of fewer", thousands(rate), figure(rate/best)), w)
	}
	return nil
}

func (t *trial) crowd(ctx context.Context) error {
	for _, f := range []flood{
		{pipelines: 400, seconds: timeoutSeconds},
		{pipelines: 400, seconds: rateSeconds, settings: []string{"limits.memory=256MiB"}},
	} {
		rate, w, err := t.flood(ctx, f)
		if err != nil {
			return err
		}
		t.add("400 pipelines", thousands(rate)+" events/s", w)
	}
	return nil
}

// flood returns the events that are acknowledged in a second.
func (t *trial) flood(ctx context.Context, f flood) (rate float64, w *watch, err error) {
	c := t.newCluster(t.binary, f.settings...)
	w = watchAll(c)
	user := ""
	if f.withUsers {
		user, w.lightUser = "batch", "checkout"
		path, err := writeUsers(t.dir, user, w.lightUser)
		if err != nil {
			return 0, nil, err
		}
		c.settings = append(c.settings, "auth.users="+path)
	}
	if err := t.start(ctx, c); err != nil {
		return 0, nil, err
	}
	loading, stop := context.WithCancel(ctx)
	defer stop()
	conns := make([]*servertest.Conn, f.pipelines)
	for i := range conns {
		if conns[i], err = c.nodes[i%t.nodes].connectAs(loading, user); err != nil {
			return 0, nil, err
		}
	}
	err = w.during(ctx, func() error {
		var acknowledged atomic.Uint64
		var running sync.WaitGroup
		m := startMeter()
		for _, conn := range conns {
			running.Go(func() {
				if err := pipeline(conn, math.MaxInt/bulkKeys, &acknowledged, &w.load); loading.Err() == nil {
					w.load.count(err)
				}
			})
		}
		wait(ctx, t.pace(rateSeconds))
		rate = m.sample(acknowledged.Load()).rate()
		wait(ctx, t.pace(f.seconds-rateSeconds))
		stop()
		running.Wait()
		return ctx.Err()
	})
	return rate, w, errors.Join(err, t.stopAll())
}

// writeUsers writes a file of users whose names are their passwords. Probes need no login.
func writeUsers(dir string, names ...string) (path string, err error) {
	text := "default read=none\n"
	for _, name := range names {
		text += fmt.Sprintf("%s %s read=* write=*\n", name, access.HashOf(name))
	}
	path = filepath.Join(dir, "users")
	return path, os.WriteFile(path, []byte(text), 0o600)
}

// connectAs is connect with the login of a user of writeUsers, unless that is "".
func (s *server) connectAs(ctx context.Context, user string) (*servertest.Conn, error) {
	conn, err := s.connect(ctx)
	if err == nil && user != "" {
		_, _, err = ask(conn, resp3.AppendCommand(nil, "AUTH", user, user))
	}
	return conn, err
}
