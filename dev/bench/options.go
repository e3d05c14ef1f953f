package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sierradb/dev/bench/internal/bulk"

	"github.com/spf13/pflag"
)

// storeMin is the fewest events of a bulk store that has enough streams for all questions.
const storeMin = 10_000

// options are the flags.
type options struct {
	rows            []string
	loadNames       []string
	loads           []shape // nil: those of the table
	buckets         []int   // nil: those of the table
	setups          []string
	costs           []string
	seconds, warmup float64
	rounds          int
	events          int
	settings        []string
	out, parent     string

	binPath, beforePath, redisPath, postgresPath, weedPath string

	clients, features       []string // nil: all
	callers, eventBytes     int
	syncDelay               time.Duration
	beforeClients, profiles string

	operations      []string
	clusterSizes    []int // nil: those of the table
	overloads       []string
	nodeCounts      []int // nil: one node and three
	overloadScale   float64
	ageSizes        []int
	ageStores       string
	packStreams     int
	moveBytes       int64
	jobs            int
	archiveEvents   int
	archiveInterval time.Duration

	args   []string
	method string // the flags that were given and that affect the figures
}

func (o *options) flags() *pflag.FlagSet {
	f := pflag.NewFlagSet("bench", pflag.ContinueOnError)
	f.SortFlags = false
	f.StringSliceVar(&o.rows, "rows", defaultRows, "which tables: "+strings.Join(tableNames(), ", "))
	f.StringSliceVar(&o.loadNames, "loads", nil,
		"connections x pipeline [x bytes], such as 64x16, in place of those of append, volume and replication")
	f.IntSliceVar(&o.buckets, "buckets", nil,
		"bucket counts in place of those of volume, buckets and replication, and of the setups of append")
	f.StringSliceVar(&o.setups, "setups", setupNames(), "which rows of append")
	f.StringSliceVar(&o.costs, "costs", bucketCosts, "which rows of buckets")
	f.StringSliceVar(&o.operations, "operations", operationNames(), "which rows of messages")
	f.IntSliceVar(&o.clusterSizes, "cluster-sizes", nil, "numbers of nodes in place of those of scale and messages")
	f.StringSliceVar(&o.clients, "clients", nil, "which columns of clients: "+strings.Join(clientNames, ", "))
	f.StringSliceVar(&o.features, "features", nil, "which rows of clients: "+strings.Join(featureNames(), ", "))
	f.IntVar(&o.callers, "callers", defaultCallers, "callers of the concurrent rows of clients")
	f.IntVar(&o.eventBytes, "event-bytes", defaultEventBytes, "size of the events of clients")
	f.DurationVar(&o.syncDelay, "sync-delay", 0,
		"what strace adds to each sync of SierraDB and Redis in clients, such as 2ms for a network volume")
	f.StringVar(&o.profiles, "profiles", "",
		"existing directory for a profile of each harness of clients, which then leaves out the baselines")
	f.StringSliceVar(&o.overloads, "overloads", overloadNames(), "which rows of overload")
	f.IntSliceVar(&o.nodeCounts, "nodes", nil, "1 or 3: only the rows of overload with so many nodes")
	f.Float64Var(&o.overloadScale, "overload-scale", 1, "factor for the times and sizes of overload")
	f.Float64Var(&o.seconds, "seconds", 0.4, "length of each measurement")
	f.Float64Var(&o.warmup, "warmup", 0.1, "seconds of load before each measurement")
	f.IntVar(&o.rounds, "rounds", 11, "measurements of each cell; the slowest rows have at most 3, 5 or 11")
	f.IntVar(&o.events, "events", 100_000,
		"events of the stores of buckets, read, cold, postgres and cycle; those of messages have a tenth")
	f.StringArrayVar(&o.settings, "set", nil, "setting key=value for all SierraDB servers, repeatable")
	f.StringVar(&o.out, "out", "", "folder of the manual, in whose pages the tables are replaced")
	f.StringVar(&o.parent, "dir", "", "existing directory on the disk to measure (default: that for temporary files)")
	f.StringVar(&o.binPath, "sierradb", "auto", "server binary; auto: build ./cmd/sierradb")
	f.StringVar(&o.beforePath, "before", "",
		"older server that takes turns in append, volume, replication, read, cold, clients, services and overload; "+
			"its figures are only printed")
	f.StringVar(&o.beforeClients, "before-clients", "",
		"older checkout whose clients take turns in clients and services, on the server of --before if that is given")
	f.StringVar(&o.redisPath, "redis", "auto", "redis-server to compare with; auto: the one in PATH, none: no comparison")
	f.StringVar(&o.postgresPath, "postgres", "auto",
		"directory with initdb, postgres, psql and pgbench; auto: in PATH or /usr/lib/postgresql, none: no comparison")
	f.StringVar(&o.weedPath, "weed", "auto",
		"SeaweedFS, the S3 server of the archive; auto: the one in PATH, none: the archive is a directory")
	f.IntSliceVar(&o.ageSizes, "age-sizes", []int{200_000, 20_000_000},
		"events of the young and the old store of age, 1.2 kB of disk each with the backups")
	f.StringVar(&o.ageStores, "age-stores", "", "directory that keeps the prepared stores of age for later runs")
	f.IntVar(&o.packStreams, "pack-streams", 15_000, "streams of pack and archive-size, 20 events and 25 kB of disk each")
	f.Int64Var(&o.moveBytes, "move-bytes", 1<<30, "size of the store of move")
	f.IntVar(&o.jobs, "jobs", 10_000_000,
		"pending jobs of the table jobs; a tenth as many more, up to 200,000, are due")
	f.IntVar(&o.archiveEvents, "archive-events", 20_000_000, "events of archive-restore, 800 bytes of disk each")
	f.DurationVar(&o.archiveInterval, "archive-interval", 5*time.Second, "backup.interval_ms of the archive")
	return f
}

func tableNames() (names []string) {
	for _, t := range tables {
		names = append(names, t.name)
	}
	return names
}

// parse reads the flags, and returns an error for invalid ones.
func (o *options) parse(args []string, stderr io.Writer) error {
	flags := o.flags()
	flags.SetOutput(stderr)
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q: all settings are flags", flags.Arg(0))
	}
	for _, name := range o.loadNames {
		s, err := parseShape(name)
		if err != nil {
			return err
		}
		o.loads = append(o.loads, s)
	}
	o.args = args
	o.method = methodOf(flags)
	return errors.Join(o.checkSelection(), o.checkSizes(), o.checkClients())
}

func (o *options) checkSelection() error {
	for _, name := range o.rows {
		if !slices.Contains(tableNames(), name) {
			return fmt.Errorf("--rows %s: expected %s", name, strings.Join(tableNames(), ", "))
		}
	}
	for _, name := range o.setups {
		if !slices.Contains(setupNames(), name) {
			return fmt.Errorf("--setups %s: expected %s", name, strings.Join(setupNames(), ", "))
		}
	}
	for _, name := range o.costs {
		if !slices.Contains(bucketCosts, name) {
			return fmt.Errorf("--costs %s: expected %s", name, strings.Join(bucketCosts, ", "))
		}
	}
	for _, n := range o.buckets {
		if n < 1 || n > manyPartitions {
			return fmt.Errorf("--buckets %d: expected 1 to %d", n, manyPartitions)
		}
	}
	for _, name := range o.overloads {
		if !slices.Contains(overloadNames(), name) {
			return fmt.Errorf("--overloads %s: expected %s", name, strings.Join(overloadNames(), ", "))
		}
	}
	if slices.ContainsFunc(o.nodeCounts, func(n int) bool { return n != 1 && n != 3 }) {
		return fmt.Errorf("--nodes %d: expected 1 or 3", o.nodeCounts)
	}
	for _, name := range o.operations {
		if !slices.Contains(operationNames(), name) {
			return fmt.Errorf("--operations %s: expected %s", name, strings.Join(operationNames(), ", "))
		}
	}
	if slices.ContainsFunc(o.clusterSizes, func(n int) bool { return n < 1 || n > scaleBuckets }) {
		return fmt.Errorf("--cluster-sizes %d: expected 1 to %d", o.clusterSizes, scaleBuckets)
	}
	isPart := o.loads != nil || o.buckets != nil || !slices.Equal(o.costs, bucketCosts) ||
		o.clusterSizes != nil || !slices.Equal(o.operations, operationNames()) ||
		o.nodeCounts != nil || !slices.Equal(o.overloads, overloadNames()) || !slices.Equal(o.setups, setupNames())
	if isPart && o.out != "" {
		return errors.New("--out replaces whole tables: leave it out, or leave out " +
			"--loads, --setups, --buckets, --costs, --operations, --cluster-sizes, --overloads and --nodes")
	}
	if o.binPath != "auto" && !isIsolated() && slices.Contains(o.rows, ageRows) {
		return errors.New("--rows age needs a server that is built here, with small index tables; expected --sierradb auto")
	}
	return nil
}

func (o *options) checkSizes() error {
	isStore := func(events int) bool { return events >= storeMin && events <= bulk.EventsMax }
	const storeMax = uint64(bulk.EventsMax)
	switch {
	case !(o.seconds > 0 && o.seconds <= 3600):
		return fmt.Errorf("--seconds %g: expected above 0, up to 3600", o.seconds)
	case !(o.warmup >= 0 && o.warmup <= 3600):
		return fmt.Errorf("--warmup %g: expected 0 to 3600", o.warmup)
	case !(o.overloadScale >= 0.01 && o.overloadScale <= 100):
		return fmt.Errorf("--overload-scale %g: expected 0.01 to 100", o.overloadScale)
	case o.rounds < 1:
		return fmt.Errorf("--rounds %d: expected at least 1", o.rounds)
	case o.events < 1 || o.events%filterSizeUnit != 0:
		return fmt.Errorf("--events %d: expected a multiple of %d", o.events, filterSizeUnit)
	case len(o.ageSizes) != 2 || !isStore(o.ageSizes[0]) || !isStore(o.ageSizes[1]):
		return fmt.Errorf("--age-sizes %d: expected two sizes of %d to %d", o.ageSizes, storeMin, storeMax)
	case o.packStreams < 1:
		return fmt.Errorf("--pack-streams %d: expected at least 1", o.packStreams)
	case o.moveBytes < 1:
		return fmt.Errorf("--move-bytes %d: expected at least 1", o.moveBytes)
	case o.jobs < 1 || o.jobs%jobUnit != 0:
		return fmt.Errorf("--jobs %d: expected a multiple of %d", o.jobs, jobUnit)
	case !isStore(o.archiveEvents):
		return fmt.Errorf("--archive-events %d: expected %d to %d", o.archiveEvents, storeMin, storeMax)
	case o.archiveInterval < 100*time.Millisecond || o.archiveInterval > stallMax/2:
		return fmt.Errorf("--archive-interval %s: expected 100ms to %s", o.archiveInterval, stallMax/2)
	}
	return nil
}

func (o *options) checkClients() error {
	const callersMax, eventBytesMin, eventBytesMax, delayMax = 1000, 20, 100_000, time.Second
	for _, name := range o.clients {
		if !slices.Contains(clientNames, name) {
			return fmt.Errorf("--clients %s: expected %s", name, strings.Join(clientNames, ", "))
		}
	}
	for _, name := range o.features {
		if !slices.Contains(featureNames(), name) {
			return fmt.Errorf("--features %s: expected %s", name, strings.Join(featureNames(), ", "))
		}
	}
	switch {
	case o.callers < 1 || o.callers > callersMax:
		return fmt.Errorf("--callers %d: expected 1 to %d", o.callers, callersMax)
	case o.eventBytes < eventBytesMin || o.eventBytes > eventBytesMax:
		return fmt.Errorf("--event-bytes %d: expected %d to %d", o.eventBytes, eventBytesMin, eventBytesMax)
	case o.syncDelay < 0 || o.syncDelay > delayMax:
		return fmt.Errorf("--sync-delay %s: expected 0 to %s", o.syncDelay, delayMax)
	case o.out != "" && (o.clients != nil || o.features != nil || o.profiles != ""):
		return errors.New("--out replaces whole tables: leave it out, or leave out --clients, --features and --profiles")
	case o.beforeClients != "" && !isDirectory(filepath.Join(o.beforeClients, "clients")):
		return fmt.Errorf("--before-clients %s: expected the root of a checkout", o.beforeClients)
	case o.profiles != "" && (!isDirectory(o.profiles) || !slices.Equal(o.rows, []string{clientRows})):
		return fmt.Errorf("--profiles %s: expected an existing directory, and --rows clients", o.profiles)
	}
	return nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// methodOf returns the flags that were given, without those that select tables or name paths.
func methodOf(flags *pflag.FlagSet) (line string) {
	flags.Visit(func(f *pflag.Flag) {
		switch f.Name {
		case "rows", "out", "dir", "age-stores", "sierradb", "before", "before-clients", "redis", "postgres", "weed":
		case "set":
			for _, setting := range f.Value.(pflag.SliceValue).GetSlice() {
				line += " --set " + setting
			}
		default:
			line += " --" + f.Name + " " + strings.Trim(f.Value.String(), "[]")
		}
	})
	return line
}

// orElse returns the values of a flag, or those of a table if the flag was not given.
func orElse[T any](given []T, usual ...T) []T {
	if len(given) > 0 {
		return given
	}
	return usual
}

func (o *options) window() time.Duration { return seconds(o.seconds) }
func (o *options) warm() time.Duration   { return seconds(o.warmup) }

// readRounds are fewer than those of appends, because reads don't wait for the disk and so vary less.
func (o *options) readRounds() int { return min(o.rounds, 5) }

// slowRounds are those of measurements that take seconds.
func (o *options) slowRounds() int { return min(o.rounds, 3) }

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
