// Command peers gives SierraDB, UmaDB and Kafka the same work by turns, checks every reply, and prints a table:
//
//	go run -C dev/bench/peers .
//
// It needs Linux, Python 3, Java 17 and Maven, and installs the other servers from their makers' packages. Each server
// is one node on loopback, holds the same events of 256 bytes, and has the settings that its makers ship or measure
// with. SierraDB and UmaDB sync each append and check its condition. Kafka has no conditions and no index, and is
// measured both with and without a sync.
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
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	sierradb, cache, dir, profiles string
	systems                        []string
	rows                           *regexp.Regexp
	events, rounds, profileSeconds int
	turn, warmUp                   time.Duration
}

var allSystems = []string{"sierradb", "umadb", "kafka"}

func main() {
	o, err := parseOptions()
	if err != nil {
		progress("%v", err)
		os.Exit(2)
	}
	// With the tiny heap of this program, a client that allocates would pay far more for collections than in a service.
	ballast := make([]byte, 64<<20)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		progress("%v", err)
		os.Exit(1)
	}
	runtime.KeepAlive(ballast)
}

func progress(format string, args ...any) { fmt.Fprintf(os.Stderr, "peers: "+format+"\n", args...) }

func parseOptions() (*options, error) {
	o := &options{rows: regexp.MustCompile("")}
	cache, _ := os.UserCacheDir() // without one, the default is a folder in the working directory
	flag.StringVar(&o.sierradb, "sierradb", "", "SierraDB's server; by default, it is built from this repository")
	flag.StringVar(&o.cache, "cache", filepath.Join(cache, "sierradb-peers"), "where the other servers are installed")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "an existing directory on the disk to measure")
	flag.StringVar(&o.profiles, "profiles", "", "an existing directory for profiles of SierraDB and its client")
	flag.IntVar(&o.profileSeconds, "profile-seconds", 3, "the length of each profile")
	systems := flag.String("systems", strings.Join(allSystems, ","), "the systems to run")
	flag.TextVar(o.rows, "rows", o.rows, "a regular expression for the names of the rows to run, such as 'load|cycle'")
	flag.IntVar(&o.events, "events", 500_000, "the size of the dataset, a multiple of 10,000")
	flag.IntVar(&o.rounds, "rounds", 5, "rounds of a row, after one that warms up")
	flag.DurationVar(&o.turn, "turn", 300*time.Millisecond, "the length of a turn")
	flag.DurationVar(&o.warmUp, "kafka-warm-up", time.Minute,
		"the longest warm-up of Kafka for a cell; the first warm-up may take five times as long")
	flag.Parse()
	o.systems = strings.Split(*systems, ",")
	switch {
	case runtime.GOOS != "linux":
		return nil, errors.New("this program needs Linux, where it can read the processor time of the servers")
	case flag.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q: there are only flags, which --help lists", flag.Arg(0))
	case o.events < 10_000 || o.events%10_000 != 0 || o.rounds < 1:
		return nil, errors.New("--events must be a multiple of 10,000, and --rounds at least 1")
	case slices.ContainsFunc(o.systems, func(name string) bool { return !slices.Contains(allSystems, name) }):
		return nil, fmt.Errorf("--systems %s: expected some of %s", *systems, strings.Join(allSystems, ","))
	}
	for _, path := range []*string{&o.sierradb, &o.cache, &o.dir} { // the servers run in another directory
		if *path == "" {
			continue
		}
		absolute, err := filepath.Abs(*path)
		if err != nil {
			return nil, err
		}
		*path = absolute
	}
	return o, nil
}
