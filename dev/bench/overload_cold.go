package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"sierradb/commands/resp3"
	"sierradb/internal/testkit/servertest"
)

const (
	// coldGets are those of each client in a round. With many more, the page cache would soon have the whole index.
	coldGets   = 32
	coldEvents = 400_000
	coldPause  = 2 * time.Millisecond // between two appends
)

// coldReads compares appends alone with appends beside clients whose EGETs wait for a slow disk.
func (t *trial) coldReads(ctx context.Context) error {
	c := t.newCluster(t.binary)
	disks, err := t.startOnSlowDisks(ctx, c, slowReads)
	if err != nil {
		return err
	}
	gets, err := storeForGets(ctx, c.nodes[0], int(coldEvents*t.overloadScale))
	if err != nil {
		return err
	}
	w := &watch{cluster: c}
	var alone tally
	var reads float64
	for range t.slowRounds() {
		if err := errors.Join(disks.speedUp(), c.restartCold(ctx), disks.slowDown()); err != nil {
			return err
		}
		more, err := coldRound(ctx, w, &alone, gets, disks)
		if err != nil {
			return err
		}
		reads += more
	}
	fmt.Fprintf(t.stderr, "bench: %s reads of the disk for each EGET\n",
		figure(reads/float64(t.slowRounds()*manyClients.conns*coldGets)))
	t.add("64 clients with cold `EGET`s", w.slowdown(&alone), w)
	return nil
}

// coldRound measures appends alone and beside the readers, and returns the reads of the disks.
func coldRound(ctx context.Context, w *watch, alone *tally, gets [][]byte, disks slowDisks) (float64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := load{nodes: w.cluster.nodes, shape: manyClients}
	l.script = func(conn int) script { return newChoices(gets, -1, conn) }
	readers, err := l.connect(ctx)
	if err != nil {
		return 0, err
	}
	before := disks.reads()
	err = w.appendBeside(ctx, alone, coldPause, func() error { return together(ctx, readers, getSome) })
	return disks.reads() - before, err
}

// appendBeside lets a light client of the first node append with pauses: first alone, and then beside a load.
func (w *watch) appendBeside(ctx context.Context, alone *tally, pause time.Duration, load func() error) error {
	conn, err := w.cluster.nodes[0].connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	// The first pass takes the writer's own cold reads.
	for _, appendOne := range []func(){lightClient(conn, new(tally)), lightClient(conn, alone)} {
		for range lightStreams {
			appendOne()
			wait(ctx, pause)
		}
	}
	return w.during(ctx, func() error {
		ended := make(chan error, 1)
		go func() { ended <- load() }()
		appendOne := lightClient(conn, &w.light)
		for {
			select {
			case err := <-ended:
				return errors.Join(err, alone.first)
			case <-time.After(pause):
				appendOne()
			}
		}
	})
}

// slowdown compares the median appends of the light client beside a load and alone.
func (w *watch) slowdown(alone *tally) string {
	ratio := float64(w.light.latency.quantile(0.5)) / float64(alone.latency.quantile(0.5))
	return fmt.Sprintf("an append takes %s times as long", figure(ratio))
}

func getSome(_ int, reader *worker) error {
	for range coldGets {
		if err := reader.exchange(1); err != nil {
			return err
		}
	}
	return nil
}

// storeForGets appends at least so many events, and returns an EGET for one of each transaction.
func storeForGets(ctx context.Context, s *server, events int) (gets [][]byte, _ error) {
	conn, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for len(gets)*bulkEvents <= events {
		if err := conn.Send(bulkCommands()); err != nil {
			return nil, err
		}
		for range bulkKeys {
			reply, err := conn.Result()
			if err != nil {
				return nil, fmt.Errorf("fill the store: %w", err)
			}
			id := field(field(reply, "events").Elems[0], "event_id")
			gets = append(gets, resp3.AppendCommand(nil, "EGET", id.Text()))
		}
	}
	return gets, nil
}

// restartCold starts the nodes again, with their indexes in files and with none of their files in the page cache.
func (c *cluster) restartCold(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	for _, n := range c.nodes {
		if err := n.stop(); err != nil {
			return err
		}
		again, err := servertest.Start(exec.Command(c.binary, n.Cmd.Args[1:]...), filepath.Join(n.Cmd.Dir, "output"))
		if err != nil {
			return err
		}
		n.Process = again
		if err := c.awaitRest(ctx); err != nil {
			return err
		}
	}
	if err := c.awaitBalance(ctx); err != nil {
		return err
	}
	awaitIdle(ctx, c.nodes, 100*time.Millisecond, 5*time.Second)
	return runProgram(ctx, "find", c.dir, "-path", "*/buckets/*", "-type", "f",
		"-exec", "dd", "if={}", "iflag=nocache", "count=0", "status=none", ";")
}
