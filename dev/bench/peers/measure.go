package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime/pprof"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// A cell is one contestant in one row.
type cell struct {
	*contestant
	operations []operation
	clients    []store
	completed  int64 // operations of all turns
	isCold     bool  // its server was still compiling when the measurement began

	rates, serverMicros, clientMicros []float64 // of each round; the times are for one unit of the rate
}

func (r *row) newCell(c *contestant) (*cell, error) {
	x := &cell{contestant: c}
	for worker := range r.workers {
		s := c.store
		if r.ownClients {
			var err error
			if s, err = c.connect(); err != nil {
				return nil, err
			}
			x.clients = append(x.clients, s)
		}
		x.operations = append(x.operations, r.worker(c, s, worker))
	}
	return x, nil
}

func (x *cell) close() {
	for _, s := range x.clients {
		s.close()
	}
}

// turn runs the workers of a cell. The server's time includes the work that it does shortly afterwards.
func (x *cell) turn(ctx context.Context, r *row, length time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	var done atomic.Int64
	var workers errgroup.Group
	server, client, began := x.server.processorTime(), processorTime(os.Getpid()), time.Now()
	for _, operate := range x.operations {
		workers.Go(func() error {
			for n := 0; n == 0 || n < r.count || r.count == 0 && time.Since(began) < length; n++ {
				if err := operate(ctx); err != nil {
					return fmt.Errorf("%s, %s: %w", r.name, x.name, err)
				}
				done.Add(1)
			}
			return nil
		})
	}
	if err := workers.Wait(); err != nil {
		return err
	}
	elapsed, client := time.Since(began), processorTime(os.Getpid())-client
	x.server.settle(15*time.Millisecond, 400*time.Millisecond)
	x.completed += done.Load()
	units := float64(done.Load()) * float64(r.units)
	x.rates = append(x.rates, units/elapsed.Seconds())
	x.serverMicros = append(x.serverMicros, (x.server.processorTime()-server).Seconds()*1e6/units)
	x.clientMicros = append(x.clientMicros, client.Seconds()*1e6/units)
	if x.unsynced != "" {
		return eachFile(x.unsynced, (*os.File).Sync)
	}
	return nil
}

// measure lets the contestants take turns. The first round warms up, and each round begins with another contestant.
func (r *row) measure(ctx context.Context, contestants []*contestant, o *options) (cells []*cell, _ error) {
	defer func() {
		for _, x := range cells {
			x.close()
		}
	}()
	for _, c := range contestants {
		if r.suits(c) {
			x, err := r.newCell(c)
			if err != nil {
				return nil, err
			}
			cells = append(cells, x)
		}
	}
	for _, x := range cells {
		if x.isKafka {
			if err := x.warmUp(ctx, r, o.warmUp); err != nil {
				return nil, err
			}
		}
	}
	for round := range 1 + o.rounds {
		for i := range cells {
			x := cells[(i+round)%len(cells)]
			if err := x.turn(ctx, r, o.turn); err != nil {
				return nil, err
			}
			if round == 0 {
				x.rates, x.serverMicros, x.clientMicros = nil, nil, nil
			}
		}
	}
	for _, x := range cells {
		if o.profiles != "" && x.isSierraDB() {
			if err := x.profile(ctx, r, o); err != nil {
				return nil, err
			}
		}
	}
	return cells, nil
}

// profile repeats a cell of SierraDB for some seconds, and stores a profile of the server and one of the client.
func (x cell) profile(ctx context.Context, r *row, o *options) error {
	name := filepath.Join(o.profiles, regexp.MustCompile(`\W+`).ReplaceAllString(r.name+" "+x.name, "-"))
	client, err := os.Create(name + ".client.pprof")
	if err != nil {
		return err
	}
	defer client.Close()
	if err := pprof.StartCPUProfile(client); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	fetched := make(chan error, 1)
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", x.server.address, o.profileSeconds)
	go func() { fetched <- download(url, name+".server.pprof") }()
	for len(fetched) == 0 {
		if err := x.turn(ctx, r, time.Second); err != nil {
			return err
		}
	}
	return <-fetched
}

func download(url, path string) error {
	reply, err := http.Get(url)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		return errors.Join(err, fmt.Errorf("%s: %s", url, reply.Status))
	}
	return os.WriteFile(path, body, 0o644)
}

func quantile(values []float64, q float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[int(q*float64(len(sorted)-1)+0.5)]
}

func median(values []float64) float64 { return quantile(values, 0.5) }
