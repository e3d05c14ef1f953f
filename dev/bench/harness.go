package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// harnessPatience is how long a harness may take for one request.
const harnessPatience = 2 * time.Minute

// A harness is a program that runs workloads through a client, and the same through the client's baseline. Its source
// is in the folder bench of that client, and the script run-harness starts it.
//
// A harness first prints a line with the names of its workloads. It then reads one [request] a line, as JSON:
//
//  1. It prepares the workload, and prints "ready".
//  2. It reads an empty line, makes the calls, and prints the sum of their results. This step is measured.
//  3. It ends what it has started for the workload, and prints "done".
//
// The harness keeps its client and that of the baseline between requests. For the workload "close", it closes both,
// and only prints "done". BENCH_ORDER has the data of each event, and BENCH_POSTGRES the URL of the SQL database.
type harness struct {
	*coprocess
	workloads []string
	log       string // the file with its messages, which matter only if it fails
}

// A request asks a harness for one measurement.
type request struct {
	Workload string `json:"workload"`
	Baseline bool   `json:"baseline"`
	Address  string `json:"address"`
	Name     string `json:"name"` // of a consumer group, or the prefix of the names of read models
	Calls    int    `json:"calls"`
	Callers  int    `json:"callers"` // they take the calls in turn
	Pause    int    `json:"pause"`   // the milliseconds that a job takes

	// The call with the number i concerns the stream Prefix + (i / Repeats % Streams).
	Prefix  string `json:"prefix"`
	Streams int    `json:"streams"`
	Repeats int    `json:"repeats"`
}

// hasOlderSide reports whether an older server or older clients take turns. The other part is then the current one.
func (b *bench) hasOlderSide() bool { return b.before != "" || b.beforeClients != "" }

// olderServer returns the binary of the older side, or "" if there is no such side.
func (b *bench) olderServer() string {
	if !b.hasOlderSide() {
		return ""
	}
	return cmp.Or(b.before, b.binary)
}

// startHarness starts a harness on the client of this checkout, or on that of the older side.
func (b *bench) startHarness(ctx context.Context, name string, isOlder bool, env ...string) (*harness, error) {
	script, err := inModule(ctx, "dev/bench/run-harness")
	if err != nil {
		return nil, err
	}
	checkout, profile := filepath.Join(filepath.Dir(script), "..", ".."), ""
	if isOlder {
		checkout = cmp.Or(b.beforeClients, checkout)
	} else if b.profiles != "" {
		if profile, err = filepath.Abs(filepath.Join(b.profiles, name)); err != nil {
			return nil, err
		}
	}
	cmd := exec.CommandContext(ctx, script, name, checkout)
	cmd.Env = append(append(os.Environ(), "BENCH_PROFILE="+profile), env...)
	h, err := b.attachHarness(cmd)
	if err != nil {
		return nil, fmt.Errorf("start the harness %s on %s: %w", name, checkout, err)
	}
	return h, nil
}

func (b *bench) attachHarness(cmd *exec.Cmd) (*harness, error) {
	log, err := os.CreateTemp(b.dir, "harness-")
	if err != nil {
		return nil, err
	}
	defer log.Close() // the process has its own handle
	cmd.Stderr = log
	program, err := b.startCoprocess(cmd)
	if err != nil {
		return nil, err
	}
	h := &harness{coprocess: program, log: log.Name()}
	b.stops = append(b.stops, h.end)
	names, err := h.line()
	h.workloads = strings.Fields(names)
	return h, err
}

// end lets the harness write its profile.
func (h *harness) end() error {
	h.in.Close()
	h.Ended(stopMax)
	return nil
}

func (h *harness) line() (string, error) {
	line, err := h.out.ReadString('\n')
	if err != nil {
		const most = 4000
		messages, _ := os.ReadFile(h.log)
		return "", fmt.Errorf("the harness has ended, or was ended after %s; its last messages are:\n%s", harnessPatience,
			messages[max(len(messages)-most, 0):])
	}
	return strings.TrimSpace(line), nil
}

func (h *harness) expect(word string) error {
	line, err := h.line()
	if err == nil && line != word {
		err = fmt.Errorf("the harness has printed %q, expected %q", line, word)
	}
	return err
}

func (h *harness) send(r request) error { return json.NewEncoder(h.in).Encode(r) }

func (h *harness) closeClients() error {
	defer time.AfterFunc(harnessPatience, h.Kill).Stop()
	return errors.Join(h.send(request{Workload: "close"}), h.expect("done"))
}

// An assignment is the same request for some harnesses, which run it at the same time.
type assignment struct {
	request
	harnesses []*harness
	servers   []*server
	result    int // that each call must have

	// These may be nil. They run when the harnesses are ready, and when they have begun.
	whenReady, whenBegun func() error
}

// measure returns a sample that counts the calls of all harnesses.
func (a assignment) measure() (*sample, error) {
	var ids []int
	for _, h := range a.harnesses {
		defer time.AfterFunc(harnessPatience, h.Kill).Stop()
		ids = append(ids, h.Cmd.Process.Pid)
	}
	if err := a.prepare(); err != nil {
		return nil, err
	}
	all, clients := startMeter(append(pids(a.servers), ids...)...), startMeter(ids...)
	if err := a.run(); err != nil {
		return nil, err
	}
	clientCPU := clients.sample(0).cpu
	got := all.sample(uint64(a.Calls * len(a.harnesses)))
	got.clientCPU = clientCPU
	return got, a.each(func(h *harness) error { return h.expect("done") })
}

func (a assignment) prepare() error {
	err := a.each(func(h *harness) error { return h.send(a.request) })
	if err == nil {
		err = a.each(func(h *harness) error { return h.expect("ready") })
	}
	if err == nil && a.whenReady != nil {
		err = a.whenReady()
	}
	return err
}

func (a assignment) run() error {
	err := a.each(func(h *harness) error {
		_, err := fmt.Fprintln(h.in)
		return err
	})
	if err == nil && a.whenBegun != nil {
		err = a.whenBegun()
	}
	if err != nil {
		return err
	}
	return a.each(func(h *harness) error { return h.expect(strconv.Itoa(a.Calls * a.result)) })
}

func (a assignment) each(do func(*harness) error) error {
	for _, h := range a.harnesses {
		if err := do(h); err != nil {
			return err
		}
	}
	return nil
}

// callsFor returns how many calls take about a window, as a multiple of unit, if some calls took a time. The number
// grows in steps, because a few calls say little about many.
func callsFor(window time.Duration, unit, calls int, took time.Duration) int {
	const growthMax = 16
	growth := min(window.Seconds()/took.Seconds(), growthMax)
	return unit * max(int(float64(calls)*growth/float64(unit)+0.5), 1)
}

// sizedByTime returns a measurement whose number of calls follows from the previous sample, so that it takes about
// --seconds. It first makes calls for the time of a warm-up, and until their number is settled.
func (b *bench) sizedByTime(warm time.Duration, unit int, run func(calls int) (*sample, error)) (measurement, error) {
	calls := unit
	measure := func() (*sample, error) {
		got, err := run(calls)
		if err == nil {
			calls = callsFor(b.window(), unit, calls, got.elapsed)
		}
		return got, err
	}
	if warm > 0 {
		// The first calls connect and load code, so their time says nothing about the others.
		if _, err := run(unit); err != nil {
			return nil, err
		}
	}
	for isGrowing := false; warm > 0 || isGrowing; {
		last := calls
		got, err := measure()
		if err != nil {
			return nil, err
		}
		warm -= got.elapsed
		isGrowing = calls > 4*last
	}
	return measure, nil
}

// warmOf returns the time for which a harness warms up. Node.js and Java compile meanwhile.
func (o *options) warmOf(harness string) time.Duration {
	switch harness {
	case "typescript", "emmett", "java":
		return 5 * o.warm()
	}
	return o.warm()
}

// harnessRounds are limited, because the tables of harnesses have hundreds of cells.
func (o *options) harnessRounds() int { return min(o.rounds, 11) }
