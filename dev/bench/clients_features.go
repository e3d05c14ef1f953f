package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	defaultCallers    = 64
	defaultEventBytes = 230
	transactionEvents = 100 // as in the harnesses
	tagCount          = 100
	taggedEvents      = 50 // that have the same tag
)

// A feature is a row of the table of clients, and a value of --features.
type feature struct {
	name, label string
	workload    string // of the harnesses
	callers     int
	perCaller   int           // each caller makes a multiple of so many calls
	pause       time.Duration // that a job takes
	stored      layout        // what the store has before the first measurement
	result      int           // of one call
	events      int           // of one call, if the rate counts events

	// arrange completes the request, and stores what one measurement needs. It may be nil.
	arrange func(*featureStore, *request) error
}

// A layout is streams of equal length, whose events take turns.
type layout struct {
	streams, length int
	isFeed          bool // Redis has all their events in one stream
}

func (l layout) events() int { return l.streams * l.length }

// fewer reduces a number of events if they are large, so that a store fits into the memory of Redis.
func (o *options) fewer(n int) int { return n / (1 + o.eventBytes/2048) }

// allFeatures returns the features for the sizes that the flags ask for.
func (o *options) allFeatures() []feature {
	short := layout{streams: o.fewer(200), length: 10}
	long := layout{streams: 1, length: o.fewer(10_000)}
	store := layout{streams: o.fewer(1000), length: 10, isFeed: true}
	orders := layout{streams: o.fewer(500), length: 10, isFeed: true}
	fewOrders := layout{streams: o.fewer(200), length: 10, isFeed: true} // for the slowest model
	const slow = 20 * time.Millisecond
	all := []feature{
		{name: "append", label: "one append", workload: "append"},
		{name: "append-typed", label: "one typed append", workload: "append-typed"},
		{name: "append-concurrent", label: fmt.Sprint(o.callers, " concurrent appends"), workload: "append",
			callers: o.callers},
		{name: "transaction", label: "a transaction of 100 typed events", workload: "transaction",
			result: transactionEvents, events: transactionEvents, arrange: withStreamForEachCall},
		loading("load-10", "a load of 10 events", "load", short),
		loading("load-10-snapshots", "the same with snapshots on", "load-snapshots", short),
		loading("load-10k", "a load of "+thousands(float64(long.length))+" events", "load", long),
		loading("load-10k-snapshots", "the same from a snapshot", "load-snapshots", long),
		{name: "decide-once", label: "a decision with `once`", workload: "decide", perCaller: decisionsOfStream,
			arrange: withHistories},
		{name: "decide-concurrent", label: fmt.Sprint(o.callers, " concurrent decisions"), workload: "decide",
			callers: o.callers, perCaller: decisionsOfStream, arrange: withHistories},
		{name: "decide-contended", label: "8 deciders on one stream", workload: "decide", callers: 8, perCaller: 4,
			arrange: withSharedStreams},
		{name: "pages", label: "a catch-up in pages", workload: "pages", stored: store, result: store.events(),
			events: store.events()},
		readingAll("follow", "`follow`, with parsing", store),
		readingAll("model-simple", "a read model with a statement for each event", fewOrders),
		readingAll("model-queued", "the same with `queued`", orders),
		readingAll("model-batched", "the same with `batched`", orders),
		{name: "model-wait", label: "an append and `wait`, ms", workload: "model-wait", result: orderCents,
			arrange: withStreamForEachCall},
		{name: "worker-instant", label: "a worker with an instant handler", workload: "worker", perCaller: 10,
			arrange: withJobs(10)},
		{name: "worker-once", label: "a worker that appends with `once`", workload: "worker-once", perCaller: 10,
			arrange: withJobs(1)},
		{name: "worker-20ms", label: "a worker with a handler of 20 ms", workload: "worker", perCaller: 10, pause: slow,
			arrange: withJobs(1)},
		{name: "workers-20ms", label: fmt.Sprint(o.callers, " such workers"), workload: "worker", callers: o.callers,
			perCaller: 20, pause: slow, arrange: withJobs(1)},
		burst(16, 16, 200*time.Millisecond),
		burst(100, 32, 100*time.Millisecond),
		{name: "tags", label: "50 events by tag, over PostgreSQL", workload: "tags", result: taggedEvents,
			stored: layout{streams: o.fewer(tagCount), length: taggedEvents}},
	}
	for i := range all {
		f := &all[i]
		for _, n := range []*int{&f.callers, &f.perCaller, &f.result, &f.events} {
			*n = max(*n, 1)
		}
	}
	return all
}

func featureNames() (names []string) {
	for _, f := range new(options).allFeatures() {
		names = append(names, f.name)
	}
	return names
}

func (o *options) selectedFeatures() []feature {
	return slices.DeleteFunc(o.allFeatures(), func(f feature) bool {
		return len(o.features) > 0 && !slices.Contains(o.features, f.name)
	})
}

func loading(name, label, workload string, stored layout) feature {
	f := feature{name: name, label: label, workload: workload, stored: stored, result: stored.length * orderCents}
	if stored.streams == 1 && workload == "load" {
		f.events = stored.length
	}
	return f
}

func readingAll(name, label string, stored layout) feature {
	events := stored.events()
	return feature{name: name, label: label, workload: name, stored: stored, result: events * orderCents, events: events}
}

// burst is jobs that arrive at once for idle workers. It has no baseline.
func burst(jobs, workers int, pause time.Duration) feature {
	return feature{
		name: fmt.Sprint("burst-", jobs), workload: "burst", callers: workers, pause: pause,
		label: fmt.Sprintf("%d jobs of %d ms for %d idle workers, over the shortest time", jobs, pause.Milliseconds(),
			workers),
		arrange: func(s *featureStore, r *request) error {
			r.Calls = jobs
			return s.createGroup(r)
		},
	}
}

func (f feature) isBurst() bool { return f.workload == "burst" }

func (f feature) hasGroup() bool { return f.isBurst() || strings.HasPrefix(f.workload, "worker") }

func (f feature) needsPostgres() bool {
	return f.workload == "tags" || strings.HasPrefix(f.workload, "model")
}

// shortest returns the time that some jobs take if no worker is idle while a job waits.
func (f feature) shortest(jobs int) time.Duration {
	return time.Duration((jobs+f.callers-1)/f.callers) * f.pause
}

func withStreamForEachCall(_ *featureStore, r *request) error {
	r.Streams = r.Calls
	return nil
}

// withSharedStreams lets all callers decide on one stream, and go on to the next before it gets long.
func withSharedStreams(_ *featureStore, r *request) error {
	r.Streams = r.Calls
	r.Repeats = 32
	return nil
}

// decisionsOfStream is fixed, so that a faster side does not load longer streams.
const decisionsOfStream = 4

// withHistories gives each caller streams of its own, with 10 events each.
func withHistories(s *featureStore, r *request) error {
	r.Streams = r.Calls / decisionsOfStream
	return s.fill(r.Prefix, layout{streams: r.Streams, length: 10})
}

// withJobs makes a group with a job for each call, in streams of a length.
func withJobs(length int) func(*featureStore, *request) error {
	return func(s *featureStore, r *request) error {
		if err := s.createGroup(r); err != nil {
			return err
		}
		return s.fill(r.Prefix, layout{streams: r.Calls / length, length: length, isFeed: true})
	}
}
