// Groups measures the processor time that a server takes for the events of a group: go run ./cmd/bench/groups
//
// One worker takes 10,000 events, and then acknowledges each by its receipt within a second, again and again. The
// server's time is read from /proc between these steps, so it needs Linux.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/cmd/process"
)

const (
	rate    = 10_000 // acknowledgements a second
	seconds = 5      // for each way to send them
	streams = 30_000
)

// ways are how many receipts a command has, and how many commands are sent at once.
var ways = []struct{ receipts, pipeline int }{{100, 1}, {10, 1}, {1, 100}, {1, 1}}

func main() {
	dir, err := os.MkdirTemp("", "groups")
	if err == nil {
		err = run(dir)
		os.RemoveAll(dir)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func run(dir string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	program := filepath.Join(dir, "sierradb")
	if err := process.Build(ctx, program, process.Server); err != nil {
		return err
	}
	addresses, err := process.FreeAddresses(1)
	if err != nil {
		return err
	}
	server, err := process.Start(exec.Command(program, "--client-address", addresses[0]), filepath.Join(dir, "log"))
	if err != nil {
		return err
	}
	defer server.Kill()
	if err := server.Await(ctx, func() error { return process.Ping(addresses[0]) }); err != nil {
		return err
	}
	conn, err := process.Dial(addresses[0], time.Minute)
	if err != nil {
		return err
	}
	w := &worker{Conn: conn, pid: server.Cmd.Process.Pid}
	w.fill((len(ways)*seconds + 1) * rate)
	w.measure()
	return w.err
}

// worker keeps its first error, and does nothing after that.
type worker struct {
	*process.Conn
	pid int
	err error
}

// exchange sends the commands that were added, and returns the sum of their replies, as far as those are numbers.
func (w *worker) exchange(commands int) (sum int) {
	if w.err == nil {
		w.err = w.Flush()
	}
	for i := 0; i < commands && w.err == nil; i++ {
		reply, err := w.Result()
		sum, w.err = sum+int(reply.Int), err
	}
	return sum
}

func (w *worker) fill(events int) {
	payload := strings.Repeat("x", 256)
	for i := range events {
		w.Add("EAPPEND", "order-"+strconv.Itoa(i%streams), "Placed", "PAYLOAD", payload)
		if i%500 == 499 {
			w.exchange(500)
		}
	}
	w.Add("EGROUP", "CREATE", "g")
	w.exchange(1)
}

func (w *worker) measure() {
	fmt.Println("| receipts in a command | commands at once | EGACK | EGREAD COUNT 100 | as many PINGs |")
	fmt.Println("| --- | --- | --- | --- | --- |")
	for _, way := range ways {
		var acks, reads, pings []time.Duration
		for range seconds {
			var receipts []string
			reads = append(reads, w.cost(func() { receipts = w.take() }))
			if w.err != nil {
				return
			}
			done := 0
			acks = append(acks, w.cost(func() {
				done = w.pace(rate/way.receipts, way.pipeline, func(i int) {
					w.Add(append([]string{"EGACK", "g"}, receipts[i*way.receipts:][:way.receipts]...)...)
				})
			}))
			if done != rate && w.err == nil {
				w.err = fmt.Errorf("%d of %d acknowledgements have counted", done, rate)
			}
			pings = append(pings, w.cost(func() { w.pace(rate/way.receipts, way.pipeline, func(int) { w.Add("PING") }) }))
		}
		fmt.Printf("| %d | %d | %s | %s | %s |\n", way.receipts, way.pipeline, share(acks), share(reads), share(pings))
	}
}

// take reads events for a second of acknowledgements.
func (w *worker) take() (receipts []string) {
	for len(receipts) < rate && w.err == nil {
		reply, err := w.Do("EGREAD", "g", "w", "COUNT", strconv.Itoa(min(100, rate-len(receipts))))
		events, _ := reply.Get("events")
		w.err = err
		if err == nil && len(events.Elems) == 0 {
			w.err = fmt.Errorf("the group has handed out only %d events", len(receipts))
		}
		for _, ev := range events.Elems {
			receipt, _ := ev.Get("receipt")
			receipts = append(receipts, strings.Clone(receipt.Text()))
		}
	}
	return receipts
}

// pace spreads commands over a second.
func (w *worker) pace(commands, pipeline int, add func(i int)) (sum int) {
	began := time.Now()
	for i := range commands {
		add(i)
		if (i+1)%pipeline == 0 {
			sum += w.exchange(pipeline)
			time.Sleep(time.Until(began.Add(time.Second * time.Duration(i+1) / time.Duration(commands))))
		}
	}
	return sum
}

// cost returns the processor time that the server takes during a step.
func (w *worker) cost(step func()) time.Duration {
	before := w.processorTime()
	step()
	return w.processorTime() - before
}

// processorTime adds up what the server's threads have run. Its count of clock ticks would be too coarse.
func (w *worker) processorTime() (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", w.pid))
	for _, name := range threads {
		var ran time.Duration
		if text, err := os.ReadFile(name); err == nil {
			fmt.Sscan(string(text), &ran) // a thread that has just ended counts as 0
		}
		sum += ran
	}
	if sum == 0 && w.err == nil {
		w.err = fmt.Errorf("/proc does not say how long process %d has run", w.pid)
	}
	return sum
}

// share words times as parts of a second: the median, the least and the most.
func share(times []time.Duration) string {
	slices.Sort(times)
	percent := func(i int) float64 { return 100 * times[i].Seconds() }
	return fmt.Sprintf("%.1f %% [%.1f..%.1f]", percent(len(times)/2), percent(0), percent(len(times)-1))
}
