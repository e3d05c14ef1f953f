package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"sierradb/core/event"
	"sierradb/internal/testkit/servertest"
)

// A worker takes jobs from the consumer group. It acknowledges most of them, and ends the others in each way that a
// lease can end. It belongs to one goroutine.
type worker struct {
	r    *round
	name string
	rand *rand.Rand
}

func newWorker(r *round, number int) *worker {
	return &worker{r: r, name: fmt.Sprint("worker-", number), rand: rand.New(rand.NewPCG(^r.seed, uint64(1+number)))}
}

var errQuit = errors.New("it quits without an answer")

// run works until ctx ends, and picks a node again after each error.
func (w *worker) run(ctx context.Context) {
	for rest(ctx, 50*time.Millisecond) {
		node := pick(w.rand, w.r.cluster.others())
		conn, err := dial(w.r.cluster.servers[node].client)
		if err != nil {
			continue
		}
		for err == nil && ctx.Err() == nil {
			err = w.step(ctx, conn)
		}
		conn.Close()
		w.r.history.note("%s leaves node %d: %v", w.name, node, err)
	}
}

// step reads some jobs, and answers for them.
func (w *worker) step(ctx context.Context, conn *servertest.Conn) error {
	reply, err := w.ask(conn, "EGREAD", groupName, w.name, "COUNT", strconv.Itoa(1+w.rand.IntN(50)), "BLOCK", "200")
	if err != nil {
		return err
	}
	jobs := reply.jobs()
	if err := errors.Join(reply.err, w.r.group.deliver(jobs)); err != nil {
		w.r.violate("%s of the consumer group: %v", w.name, err)
	}
	if len(jobs) == 0 {
		return nil
	}
	w.r.history.note("%s gets %+v", w.name, jobs)
	switch w.rand.IntN(100) {
	case 0:
		return errQuit
	case 1: // the lease has just ended, so another worker probably has the jobs
		rest(ctx, groupLease+upTo(w.rand, 20*time.Millisecond))
	default:
		rest(ctx, upTo(w.rand, 30*time.Millisecond))
	}
	if err := w.extend(conn, jobs[w.rand.IntN(len(jobs))]); err != nil {
		return err
	}
	for _, command := range w.answers(jobs) {
		w.r.history.note("%s sends %s", w.name, command)
		if _, err := w.ask(conn, command...); err != nil {
			return err
		}
	}
	return nil
}

// extend renews the lease of a job. The worker also answers for a job that it has lost, so that late receipts occur.
func (w *worker) extend(conn *servertest.Conn, j job) error {
	isTaken := w.r.group.isTaken(j)
	reply, err := w.ask(conn, "EGEXTEND", groupName, j.receipt)
	if err != nil {
		return err
	}
	renewed := reply.list("receipts")
	if reply.err != nil {
		w.r.violate("%s gets a malformed answer to EGEXTEND: %v", w.name, reply.err)
	}
	if isTaken && len(renewed) > 0 {
		w.r.violate("%s of the consumer group keeps a stream that the same leader has delivered again: %+v", w.name, j)
	}
	return nil
}

// ask sends a command. Faults explain most errors, but not those that would end a real worker.
func (w *worker) ask(conn *servertest.Conn, args ...string) (*fields, error) {
	reply, err := ask(conn, args...)
	if reply.v.IsError() && slices.Contains([]string{"INVALIDARG", "NOTFOUND"}, firstWord(reply.v.Text())) {
		w.r.violate("%s of the consumer group: %v", w.name, err)
	}
	return reply, err
}

// answers decides about the jobs of a reply, and returns the commands that say so.
func (w *worker) answers(jobs []job) (commands [][]string) {
	var acked []string
	returned := make(map[string]bool) // the streams whose later jobs go back to the group
	for _, j := range jobs {
		if returned[j.stream] {
			continue
		}
		delay := strconv.Itoa(w.rand.IntN(300))
		switch w.rand.IntN(100) {
		case 0:
			w.r.group.finish(j, true)
			commands = append(commands, []string{"EGFAIL", groupName, j.receipt, "PARK"})
		case 1, 2:
			commands = append(commands, []string{"EGFAIL", groupName, j.receipt, "DELAY", delay})
		case 3:
			commands = append(commands, []string{"EGRELEASE", groupName, j.receipt})
		default:
			w.r.group.finish(j, false)
			acked = append(acked, j.receipt)
			continue
		}
		returned[j.stream] = true
	}
	if len(acked) > 0 {
		commands = append(commands, append([]string{"EGACK", groupName}, acked...))
	}
	return commands
}

// jobs reads the events of a reply of the consumer group.
func (f *fields) jobs() (jobs []job) {
	for _, v := range f.list("events") {
		e := fields{v: v}
		j := job{Event: e.stored(), stream: e.text("partition_key") + "/" + e.text("stream_id"), receipt: e.text("receipt")}
		receipt, ok := event.ParseReceipt([]byte(j.receipt))
		if !ok {
			e.keep(fmt.Errorf("%q is no receipt", j.receipt))
		}
		j.lease = receipt.Lease
		f.keep(e.err)
		jobs = append(jobs, j)
	}
	return jobs
}
