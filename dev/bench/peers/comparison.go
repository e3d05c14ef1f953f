package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"sierradb/internal/testkit/servertest"
)

// A comparison is one run of the program.
type comparison struct {
	*options
	table
	data    *dataset
	holders []*contestant // for each server, the contestant that stores and probes the dataset
}

func run(ctx context.Context, o *options) error {
	began, load := time.Now(), loadAverage()
	dir, err := os.MkdirTemp(o.dir, "peers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c := comparison{options: o, data: newDataset(o.events / longLength)}
	if err := c.choose(ctx, dir); err != nil {
		return err
	}
	for _, h := range c.holders {
		defer h.server.stop(syscall.SIGKILL)
	}
	fmt.Printf("UmaDB %s, Kafka %s. %d stored events, %d cores, %d rounds of %v. xN: N workers.\n",
		umaVersion, kafkaVersion, o.events, runtime.NumCPU(), o.rounds, o.turn)
	fmt.Println("A cell has events, loads or cycles a second, and the processor µs for one (server + client).")
	fmt.Print("If it says cold, Kafka was not warm within --kafka-warm-up, and its figures are too poor.\n\n")
	c.head()
	steps := []func(context.Context) error{c.fill, c.restart, c.connect, c.warmUpKafka, c.read, c.write, c.deliver}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	c.servers("MiB of memory at the end", func(s *server) string { return short(s.memory()) })
	fmt.Printf("\nThe run took %v. The load average was %s before it, and %s after it.\n",
		time.Since(began).Round(time.Second), load, loadAverage())
	return nil
}

func loadAverage() string {
	text, _ := os.ReadFile("/proc/loadavg")
	first, _, _ := strings.Cut(string(text), " ")
	return first
}

// choose installs the wanted systems, and gives them their columns.
func (c *comparison) choose(ctx context.Context, dir string) error {
	addresses, err := servertest.FreeAddresses(4)
	if err != nil {
		return err
	}
	if slices.Contains(c.systems, "sierradb") {
		program := c.sierradb
		if program == "" {
			program = filepath.Join(dir, "server")
			if err := execute(ctx, "go", "build", "-C", "../../..", "-o", program, servertest.Server); err != nil {
				return fmt.Errorf("run this program in dev/bench/peers, or give it --sierradb: %w", err)
			}
		}
		c.columns = sierraContestants(program, filepath.Join(dir, "sierradb"), addresses[0])
	}
	if slices.Contains(c.systems, "umadb") {
		program, err := installUma(ctx, c.cache)
		if err != nil {
			return err
		}
		c.rivals = append(c.rivals, umaContestant(program, filepath.Join(dir, "umadb"), addresses[1]))
	}
	if slices.Contains(c.systems, "kafka") {
		jars, err := installKafka(ctx, c.cache)
		if err != nil {
			return err
		}
		both, err := kafkaContestants(ctx, jars, filepath.Join(dir, "kafka"), addresses[2], addresses[3])
		if err != nil {
			return err
		}
		c.rivals = append(c.rivals, both...)
	}
	c.columns = append(c.columns, c.rivals...)
	c.holders = slices.DeleteFunc(slices.Clone(c.columns), func(x *contestant) bool { return !catchersUp(x) })
	return nil
}

// fill starts the servers, and stores the dataset in each.
func (c *comparison) fill(ctx context.Context) error {
	for _, h := range c.holders {
		err := h.server.start(ctx)
		if err == nil && h.server.prepare != nil {
			err = h.server.await(ctx, h.server.prepare)
		}
		if err != nil {
			return err
		}
		s, err := h.connect()
		if err != nil {
			return err
		}
		for batch := range c.data.batches() {
			if err := s.fill(ctx, batch); err != nil {
				return fmt.Errorf("fill %s: %w", h.server.name, err)
			}
		}
		s.close()
		h.server.settle(200*time.Millisecond, 5*time.Second)
	}
	return nil
}

// restart kills each server and then stops it in order, and measures the time from a start until it answers a read.
func (c *comparison) restart(ctx context.Context) error {
	const name = "restart"
	if !c.rows.MatchString(name) {
		return nil
	}
	afterKill, afterStop, disk := map[*server]string{}, map[*server]string{}, map[*server]string{}
	for _, h := range c.holders {
		s := h.server
		s.stop(syscall.SIGKILL)
		var err error
		if afterKill[s], err = c.timeStart(ctx, h); err != nil {
			return err
		}
		s.settle(200*time.Millisecond, 2*time.Second)
		s.stop(syscall.SIGTERM)
		occupied, written, err := s.diskBytes()
		if err != nil {
			return err
		}
		disk[s] = fmt.Sprintf("%.0f / %.0f", written/float64(c.events), occupied/float64(c.events))
		if afterStop[s], err = c.timeStart(ctx, h); err != nil {
			return err
		}
		s.settle(200*time.Millisecond, 2*time.Second)
	}
	c.servers("disk bytes for an event: written / with reserved space", func(s *server) string { return disk[s] })
	c.servers(name+" after SIGKILL, ms (processor ms)", func(s *server) string { return afterKill[s] })
	c.servers(name+" after SIGTERM, ms (processor ms)", func(s *server) string { return afterStop[s] })
	c.servers("MiB of memory after it", func(s *server) string { return short(s.memory()) })
	return nil
}

func (c *comparison) timeStart(ctx context.Context, h *contestant) (string, error) {
	began := time.Now()
	if err := h.server.start(ctx); err != nil {
		return "", err
	}
	err := h.server.await(ctx, func(ctx context.Context) error {
		s, err := h.connect()
		if err != nil {
			return err
		}
		defer s.close()
		return s.probe(ctx, c.data.short[0])
	})
	return fmt.Sprintf("%d (%d)", time.Since(began).Milliseconds(), h.server.processorTime().Milliseconds()), err
}

func (c *comparison) connect(context.Context) (err error) {
	for _, x := range c.columns {
		if x.store, err = x.connect(); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) warmUpKafka(ctx context.Context) error {
	at := slices.IndexFunc(c.columns, func(x *contestant) bool { return x.isKafka })
	if at < 0 {
		return nil
	}
	return warmUpBroker(ctx, c.columns[at].server, 5*c.warmUp)
}

func (c *comparison) chosen(rows []row) []row {
	return slices.DeleteFunc(rows, func(r row) bool { return !c.rows.MatchString(r.name) })
}

func (c *comparison) measure(ctx context.Context, rows []row) error {
	for _, r := range rows {
		cells, err := r.measure(ctx, c.columns, c.options)
		if err != nil {
			return err
		}
		c.rates(r.name, cells)
	}
	return nil
}

// read first reads everything once, which checks the dataset and fills the caches of the servers.
func (c *comparison) read(ctx context.Context) error {
	all := catchUpRow(c.data, "", "", false)
	for _, h := range c.holders {
		if err := all.worker(h, h.store, 0)(ctx); err != nil {
			return fmt.Errorf("check %s: %w", h.server.name, err)
		}
	}
	if err := c.measure(ctx, c.chosen(readRows(c.data))); err != nil {
		return err
	}
	c.servers("MiB of memory after the reads", func(s *server) string { return short(s.memory()) })
	return nil
}

func (c *comparison) write(ctx context.Context) error {
	rows := c.chosen(writeRows(c.data))
	if len(rows) == 0 {
		return nil
	}
	for _, x := range c.columns {
		if x.isKafka {
			continue
		}
		if err := checkCondition(ctx, x); err != nil {
			return fmt.Errorf("%s: %w", x.name, err)
		}
	}
	return c.measure(ctx, rows)
}

func (c *comparison) deliver(ctx context.Context) error {
	const name = "append to subscriber, ms: median / 99th percentile"
	if !c.rows.MatchString(name) {
		return nil
	}
	times := map[*contestant][]float64{}
	for range c.rounds {
		for _, x := range c.columns {
			more, err := deliveries(ctx, x, 60)
			if err != nil {
				return fmt.Errorf("%s: %w", x.name, err)
			}
			times[x] = append(times[x], more...)
		}
	}
	c.line(name, func(x *contestant) string {
		return short(median(times[x])) + " / " + short(quantile(times[x], 0.99)) + markIf(x.server.isCold)
	})
	return nil
}
