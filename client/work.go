package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
)

// A Job is an event that a group has handed out.
type Job struct {
	Event
	Tries int // how often, with this time

	receipt string
}

// ErrPark parks the event without further tries, if a handler returns or wraps it.
var ErrPark = errors.New("park the event")

// A Worker handles events of a group. Fields that are zero have their default.
type Worker struct {
	Group string
	// Handle returns nil if the event is done. After an error it comes again, and later events of its stream wait.
	Handle func(context.Context, Job) error
	Name   string        // what EGROUP STATE shows; the host and the process
	Count  int           // events that it takes at once, all of which it must handle within the group's Timeout; 10
	Delay  time.Duration // before the second try, 1 s; it doubles with each further one, up to 64 times as long
}

const (
	// workWait is how long one request waits for events, in milliseconds: less than the client waits for a silent node.
	workWait = 1000
	// ackEvery is how long acknowledgements are gathered while a worker has further events.
	ackEvery = 100 * time.Millisecond
)

// Work handles events of a group, one after the other, until ctx ends, the client is closed, or there is an error that
// no waiting mends. Call it from as many goroutines and programs as shall share the work. The events of a stream come
// in order and to one worker at a time, and each at least once.
//
// When ctx ends, the events that the worker has taken are still handled: the context of Handle does not end with it.
func (c *Client) Work(ctx context.Context, w Worker) error {
	if w.Name == "" {
		host, _ := os.Hostname() // it only helps people to tell workers apart
		w.Name = fmt.Sprintf("%.100s-%d", host, os.Getpid())
	}
	ask, done := c.consumer() // the node takes the events back as soon as this connection closes
	defer done()
	read := newCommand("EGREAD", w.Group, w.Name, "COUNT", strconv.Itoa(cmp.Or(w.Count, 10)), "BLOCK").number(workWait)
	for {
		v, err := ask(ctx, read)
		if err == nil {
			r := fieldReader{v: v}
			jobs := r.jobs()
			if err = r.err; err == nil {
				err = c.handle(context.WithoutCancel(ctx), ask, &w, jobs)
			}
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil && (!c.reached.Load() || !retryRead.allows(err, true)):
			return err
		case err != nil:
			if err := c.wait(ctx, c.o.Retry.Max); err != nil {
				return err
			}
		}
	}
}

// handle works through the events of one reply.
func (c *Client) handle(ctx context.Context, ask asker, w *Worker, jobs []Job) error {
	failed := make(map[source]bool)
	var done []string
	since := time.Now()
	ack := func() (err error) {
		if len(done) > 0 {
			_, err = ask(ctx, newCommand(append([]string{"EGACK", w.Group}, done...)...))
		}
		done, since = done[:0], time.Now()
		return err
	}
	for _, j := range jobs {
		stream := source{stream: j.Stream, key: j.PartitionKey}
		if failed[stream] {
			continue // it has gone back with the one that failed
		}
		var err error
		if why := w.Handle(ctx, j); why != nil {
			c.o.Logger.Warn("an event has failed", "group", w.Group, "event", j.ID, "tries", j.Tries, "error", why)
			failed[stream] = true
			_, err = ask(ctx, w.failure(&j, why))
		} else if done = append(done, j.receipt); time.Since(since) >= ackEvery {
			err = ack()
		}
		if err != nil {
			return err
		}
	}
	return ack()
}

func (w *Worker) failure(j *Job, why error) *command {
	if errors.Is(why, ErrPark) {
		return newCommand("EGFAIL", w.Group, j.receipt, "PARK")
	}
	delay := cmp.Or(w.Delay, time.Second) << min(max(j.Tries-1, 0), 6)
	return newCommand("EGFAIL", w.Group, j.receipt, "DELAY", millisOf(min(delay, 24*24*time.Hour)))
}

// jobs reads the events of a reply about a group.
func (r *fieldReader) jobs() []Job {
	list := r.get("events")
	events, err := eventsFrom(list)
	r.err = cmp.Or(r.err, err)
	jobs := make([]Job, len(events))
	for i := range jobs {
		of := fieldReader{v: list.Elems[i]}
		receipt, _ := of.v.Get("receipt")
		jobs[i] = Job{Event: events[i], Tries: int(of.count("tries")), receipt: receipt.Text()}
		r.err = cmp.Or(r.err, of.err)
	}
	return jobs
}
