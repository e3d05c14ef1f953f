package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"sierradb/cmd/process"
	"sierradb/commands/resp3"
)

const (
	// coldGets are those of each client in a round. With many more, the page cache would soon have the whole index.
	coldGets   = 32
	coldEvents = 400_000
	coldPause  = 2 * time.Millisecond // between two appends
)

// coldReads compares appends alone with appends beside clients whose EGETs wait for a slow disk.
func (t *trial) coldReads(ctx context.Context) error {
	c, disks, err := t.startOnSlowDisks(ctx, t.binary)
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
		if err := errors.Join(disks.delay(0, 0), c.restartCold(ctx), disks.delay(time.Millisecond, 0)); err != nil {
			return err
		}
		more, err := coldRound(ctx, w, &alone, gets, disks)
		if err = errors.Join(err, alone.first); err != nil {
			return err
		}
		reads += more
	}
	fmt.Fprintf(t.stderr, "bench: %s reads of the disk for each EGET\n",
		figure(reads/float64(t.slowRounds()*manyClients.conns*coldGets)))
	ratio := float64(w.light.latency.quantile(0.5)) / float64(alone.latency.quantile(0.5))
	t.add("64 clients with cold `EGET`s", fmt.Sprintf("an append takes %s times as long", figure(ratio)), w)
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
	conn, err := l.nodes[0].connect(ctx)
	if err != nil {
		return 0, err
	}
	// The first pass takes the writer's own cold reads.
	for _, appendOne := range []func(){lightClient(conn, new(tally)), lightClient(conn, alone)} {
		for range lightStreams {
			appendOne()
			wait(ctx, coldPause)
		}
	}
	before := disks.reads()
	err = w.during(ctx, func() error {
		ended := make(chan error, 1)
		go func() { ended <- together(ctx, readers, getSome) }()
		appendOne := lightClient(conn, &w.light)
		for {
			select {
			case err := <-ended:
				return err
			case <-time.After(coldPause):
				appendOne()
			}
		}
	})
	return disks.reads() - before, err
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
		again, err := process.Start(exec.Command(c.binary, n.Cmd.Args[1:]...), filepath.Join(n.Cmd.Dir, "output"))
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
