// Command cluster compares appends to three nodes of SierraDB with one node, and with etcd and NATS JetStream on
// three nodes, all on this machine. Each system uses TLS between its nodes, and syncs every write on a majority before
// it answers.
//
// It is a module of its own, so that SierraDB does not depend on the others.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	nodes       = 3
	payloadSize = 256
)

// A system is a cluster under load.
type system struct {
	name  string
	start func(ctx context.Context, c *cluster) error
	// dial connects client i to one of the nodes.
	dial func(ctx context.Context, c *cluster, i int) (client, error)
}

// A client appends events on a connection of its own.
type client interface {
	// append writes n events at once and returns when all are acknowledged.
	append(n int) error
	close()
}

var systems = []system{
	{"SierraDB on 1 node", startSierra(1), dialSierra},
	{"SierraDB", startSierra(nodes), dialSierra},
	{"etcd", startEtcd, dialEtcd},
	{"NATS JetStream", startNATS, dialNATS},
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == etcdServer {
		runEtcd(os.Args[1:])
		return
	}
	if len(os.Args) > 1 && os.Args[1] == natsServer {
		runNATS(os.Args[2])
		return
	}
	connections := flag.String("connections", "1,16,64,256", "connections, with commas between them")
	depths := flag.String("pipeline", "1,16", "events that a connection has in flight")
	seconds := flag.Float64("seconds", 3, "length of each measurement")
	rounds := flag.Int("rounds", 3, "measurements of each cell; the table has their median")
	binary := flag.String("sierradb", "", "server binary")
	only := flag.String("only", strings.Join(names(), ","), "systems to measure")
	dir := flag.String("dir", os.TempDir(), "existing directory on the disk to measure")
	flag.Parse()
	systems = slices.DeleteFunc(systems, func(s system) bool {
		return !slices.Contains(strings.Split(*only, ","), s.name)
	})
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	err := run(ctx, *binary, *dir, numbers(*connections), numbers(*depths),
		time.Duration(*seconds*float64(time.Second)), *rounds)
	if err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

func numbers(text string) (out []int) {
	for _, s := range strings.Split(text, ",") {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 {
			fmt.Fprintf(os.Stderr, "cluster: %q is no positive number\n", s)
			os.Exit(2)
		}
		out = append(out, n)
	}
	return out
}

func run(
	ctx context.Context, binary, dir string, connections, depths []int, window time.Duration, rounds int,
) (err error) {
	dir, err = os.MkdirTemp(dir, "cluster-")
	if err != nil {
		return err
	}
	var clusters []*cluster
	defer func() {
		for _, c := range clusters {
			c.stop()
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	for i, s := range systems {
		c := &cluster{system: &systems[i], dir: filepath.Join(dir, strconv.Itoa(i)), binary: binary}
		clusters = append(clusters, c)
		if err := os.Mkdir(c.dir, 0o700); err != nil {
			return err
		}
		if err := s.start(ctx, c); err != nil {
			return fmt.Errorf("start %s: %w", s.name, err)
		}
	}
	fmt.Println("| connections | in flight |", strings.Join(names(), " | "), "|")
	fmt.Println("| ---: | ---: |" + strings.Repeat(" ---: |", len(systems)))
	for _, depth := range depths {
		for _, n := range connections {
			cells := make([][]result, len(clusters))
			for range rounds { // the systems take turns, so that a slow minute of the machine hits all
				for i, c := range clusters {
					r, err := measure(ctx, c, n, depth, window)
					if err != nil {
						return fmt.Errorf("%s, %d connections: %w", c.system.name, n, err)
					}
					cells[i] = append(cells[i], r)
				}
			}
			fmt.Printf("| %d | %d |", n, depth)
			for _, c := range cells {
				slices.SortFunc(c, func(a, b result) int { return int(a.rate - b.rate) })
				r := c[len(c)/2]
				fmt.Printf(" %.0f/s, %.1f and %.1f ms |", r.rate, r.p50.Seconds()*1000, r.p99.Seconds()*1000)
			}
			fmt.Println()
		}
	}
	return nil
}

func names() (out []string) {
	for _, s := range systems {
		out = append(out, s.name)
	}
	return out
}

// result is a measurement: events a second, and how long the acknowledgement of a batch takes.
type result struct {
	rate     float64
	p50, p99 time.Duration
}

// measure loads a cluster from n connections, each of which waits for its events before it sends the next.
func measure(ctx context.Context, c *cluster, n, depth int, window time.Duration) (r result, err error) {
	clients := make([]client, n)
	defer func() {
		for _, c := range clients {
			if c != nil {
				c.close()
			}
		}
	}()
	for i := range clients {
		if clients[i], err = c.system.dial(ctx, c, i); err != nil {
			return r, err
		}
	}
	from := time.Now().Add(window / 5)
	to := from.Add(window)
	times, failed := make([][]time.Duration, n), make([]error, n)
	var running sync.WaitGroup
	for i, c := range clients {
		running.Go(func() {
			for ctx.Err() == nil {
				begin := time.Now()
				failed[i] = c.append(depth)
				if failed[i] != nil {
					return
				}
				end := time.Now()
				if end.After(to) {
					return
				}
				if end.After(from) {
					times[i] = append(times[i], end.Sub(begin))
				}
			}
		})
	}
	running.Wait()
	all := slices.Concat(times...)
	if err := errors.Join(append(failed, ctx.Err())...); err != nil || len(all) == 0 {
		return r, errors.Join(err, errors.New("no measurement"))
	}
	slices.Sort(all)
	return result{float64(len(all)*depth) / window.Seconds(), all[len(all)/2], all[len(all)*99/100]}, nil
}
