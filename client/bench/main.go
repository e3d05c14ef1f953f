// Bench is the harness of the Go client for the benchmark's table of clients, with baselines on rueidis and pgx.
// dev/bench/harness.go describes its input and output.
//
// With BENCH_PROFILE, it writes a profile of its processor time to that file.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"os"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A request asks for one measurement.
type request struct {
	Workload, Address, Name, Prefix         string
	Baseline                                bool
	Calls, Callers, Streams, Repeats, Pause int
}

type order struct {
	Customer string `json:"customer,omitempty"`
	Cents    int    `json:"cents"`
	Currency string `json:"currency,omitempty"`
	Pad      string `json:"pad"`
	Items    []struct {
		SKU      string `json:"sku"`
		Quantity int    `json:"quantity"`
	} `json:"items,omitempty"`
}

const transactionEvents = 100

var (
	ctx    = context.Background()
	input  = bufio.NewScanner(os.Stdin)
	sample = parse([]byte(os.Getenv("BENCH_ORDER")))
)

func main() {
	if file := os.Getenv("BENCH_PROFILE"); file != "" {
		check(pprof.StartCPUProfile(must(os.Create(file))))
		defer pprof.StopCPUProfile()
	}
	fmt.Println(strings.Join(slices.Sorted(maps.Keys(workloads)), " "))
	var ours *sierra
	var theirs *baseline
	for input.Scan() {
		var r request
		check(json.Unmarshal(input.Bytes(), &r))
		switch {
		case r.Workload == "close":
			ours.close()
			theirs.close()
			ours, theirs = nil, nil
		case r.Baseline:
			if theirs == nil {
				theirs = connectBaseline(r.Address)
			}
			baselines[r.Workload](theirs, r)
		default:
			if ours == nil {
				ours = connectSierra(r.Address)
			}
			workloads[r.Workload](ours, r)
		}
		fmt.Println("done")
	}
}

// timed runs the part of a workload that is measured.
func timed(work func() int) {
	fmt.Println("ready")
	input.Scan()
	fmt.Println(work())
}

// stream names the stream of a call.
func (r request) stream(call int) string { return r.Prefix + strconv.Itoa(call/r.Repeats%r.Streams) }

// repeat divides the calls among the callers, and returns the sum of their results.
func (r request) repeat(call func(i int) int) int {
	var sum atomic.Int64
	var callers sync.WaitGroup
	for first := range r.Callers {
		callers.Go(func() {
			for i := first; i < r.Calls; i += r.Callers {
				sum.Add(int64(call(i)))
			}
		})
	}
	callers.Wait()
	return int(sum.Load())
}

// measure times the calls, each of which gets its stream.
func (r request) measure(call func(stream string) int) {
	timed(func() int { return r.repeat(func(i int) int { return call(r.stream(i)) }) })
}

// A crew is the workers of one measurement.
type crew struct {
	request
	running  sync.WaitGroup
	jobs     atomic.Int64
	finished chan struct{}
}

func newCrew(r request) *crew { return &crew{request: r, finished: make(chan struct{})} }

func (c *crew) start(work func(name string)) {
	for i := range c.Callers {
		c.running.Go(func() { work("worker-" + strconv.Itoa(i)) })
	}
}

// finishJob takes the time of a handler, and counts its job.
func (c *crew) finishJob() {
	time.Sleep(time.Duration(c.Pause) * time.Millisecond)
	if c.jobs.Add(1) == int64(c.Calls) {
		close(c.finished)
	}
}

func (c *crew) awaitJobs() int {
	<-c.finished
	return int(c.jobs.Load())
}

// measure times workers until their last job, and then lets them end.
func (c *crew) measure(work func(name string)) {
	timed(func() int {
		c.start(work)
		return c.awaitJobs()
	})
	c.running.Wait()
}

func parse(payload []byte) (o order) {
	check(json.Unmarshal(payload, &o))
	return o
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
