package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"sierradb/internal/testkit/servertest"
)

const (
	lightStreams = 32
	lightPause   = 20 * time.Millisecond
	memoryPause  = 50 * time.Millisecond
	probePause   = 500 * time.Millisecond
	probeMax     = 5 * time.Second // a probe fails if it takes longer
)

// A tally has the latencies and the failures of some requests. It is safe for concurrent use until it is read.
type tally struct {
	mu      sync.Mutex
	latency histogram
	failed  int
	first   error
}

// measure makes a request.
func (t *tally) measure(request func() error) {
	began := time.Now()
	t.count(request())
	t.mu.Lock()
	defer t.mu.Unlock()
	t.latency.record(time.Since(began))
}

// count counts an error, unless it is nil.
func (t *tally) count(err error) {
	if err == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed++
	if t.first == nil {
		t.first = err
	}
}

func (t *tally) millis(quantile float64) string {
	return figure(inMillis(t.latency.quantile(quantile)))
}

// A watch is what a cluster and its other clients go through during a load.
type watch struct {
	cluster     *cluster
	withClients bool   // each node has a light client and probes
	lightUser   string // "" if there are no users

	load, light, probes tally
	elections           []string // lines of the logs
	peakMiB, limitMiB   float64  // of one node
}

// watchAll returns a watch with light clients and probes.
func watchAll(c *cluster) *watch { return &watch{cluster: c, withClients: true} }

// during watches a load, and then waits for the requests under way. The results of several calls add up.
func (w *watch) during(ctx context.Context, load func() error) error {
	before, err := w.cluster.logs()
	if err != nil {
		return err
	}
	w.limitMiB = memoryLimit(before[0])
	if len(before) > 1 && len(electionsIn(strings.Join(before, ""))) == 0 {
		return errors.New("the logs of the nodes don't show their first election: adapt electionsIn to their wording")
	}
	if err := w.accompany(ctx, load); err != nil {
		return err
	}
	after, err := w.cluster.logs()
	for i := range after {
		w.elections = append(w.elections, electionsIn(after[i][len(before[i]):])...)
	}
	return err
}

func (w *watch) accompany(ctx context.Context, load func() error) error {
	var running sync.WaitGroup
	defer running.Wait()
	loading, stop := context.WithCancel(ctx)
	defer stop()
	repeat := func(pause time.Duration, do func()) {
		running.Go(func() {
			for again := true; again; again = loading.Err() == nil {
				do()
				wait(loading, pause)
			}
		})
	}
	repeat(memoryPause, w.sampleMemory)
	if !w.withClients {
		return load()
	}
	for _, n := range w.cluster.nodes {
		conn, err := n.connectAs(ctx, w.lightUser)
		if err != nil {
			return err
		}
		repeat(lightPause, lightClient(conn, &w.light))
		repeat(probePause, func() { w.probes.measure(n.probeInfo) })
		for _, path := range []string{"/metrics", "/readyz"} {
			repeat(probePause, func() { w.probes.measure(func() error { return n.probeHTTP(ctx, path) }) })
		}
	}
	return load()
}

// lightClient returns a function that appends one event, each time to the next of its streams.
func lightClient(conn *servertest.Conn, t *tally) func() {
	appended := 0
	return func() {
		appended++
		t.measure(func() error {
			_, _, err := ask(conn, appendTo(fmt.Sprint("light-", appended%lightStreams)))
			return err
		})
	}
}

func (w *watch) sampleMemory() {
	for _, n := range w.cluster.nodes {
		bytes, err := n.Memory(ownMemory)
		w.peakMiB = max(w.peakMiB, float64(bytes>>20))
		if err != nil {
			w.peakMiB = math.NaN()
		}
	}
}

func (s *server) probeInfo() error {
	conn, err := servertest.Dial(s.addr, probeMax)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, _, err = ask(conn, []byte("INFO\r\n"))
	return err
}

func (s *server) probeHTTP(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	defer http.DefaultClient.CloseIdleConnections() // a probe includes the wait for a connection
	_, err := servertest.Request(ctx, http.MethodGet, "http://"+s.addr+path, "")
	return err
}

// logs returns the log of each node, or an error if one has ended.
func (c *cluster) logs() (all []string, _ error) {
	for i, n := range c.nodes {
		if n.Ended(0) {
			return nil, fmt.Errorf("node %d has ended: %s", i, n.LastWords())
		}
		text, err := os.ReadFile(filepath.Join(c.nodeDir(i), "output"))
		if err != nil {
			return nil, err
		}
		all = append(all, string(text))
	}
	return all, nil
}

// electionsIn returns the lines of a log that report a won election. The metric would also count handovers.
func electionsIn(log string) (lines []string) {
	for line := range strings.SplitSeq(log, "\n") {
		if strings.Contains(line, "leads the bucket now") && !strings.Contains(line, "handed over") {
			lines = append(lines, line)
		}
	}
	return lines
}

var limitPattern = regexp.MustCompile(`"ready for clients".* memory=(\d+)([KMG]i)?B`)

// memoryLimit returns the limits.memory of a node's log in MiB, or NaN.
func memoryLimit(log string) float64 {
	m := limitPattern.FindStringSubmatch(log)
	if m == nil {
		return math.NaN()
	}
	n, _ := strconv.ParseFloat(m[1], 64) // it has only digits
	return math.Ldexp(n, map[string]int{"": -20, "Ki": -10, "Mi": 0, "Gi": 10}[m[2]])
}

// cells returns the last cells of a row.
func (w *watch) cells() []string {
	light, probes := absent, absent
	if w.light.latency.n > 0 {
		light = w.light.millis(0.5) + " / " + w.light.millis(1)
	}
	if w.withClients {
		probes = fmt.Sprintf("%d / %s", w.probes.failed, w.probes.millis(1))
	}
	return []string{
		strconv.Itoa(len(w.elections)), thousands(float64(w.load.failed + w.light.failed)), light, probes,
		figure(w.peakMiB) + " / " + figure(w.limitMiB),
	}
}

// details returns the first election and the first error of each kind.
func (w *watch) details() (lines []string) {
	if len(w.elections) > 0 {
		lines = append(lines, w.elections[0])
	}
	for _, t := range []*tally{&w.load, &w.light, &w.probes} {
		if t.first != nil {
			lines = append(lines, strings.TrimSpace(t.first.Error()))
		}
	}
	return lines
}
