package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
)

// A Job is an event that a group has handed out, or has parked.
type Job struct {
	Event
	Tries int // how often, with this time
	// Run is the Again of the [GroupMove] that has brought the event again, and otherwise empty. Parked and Pending
	// leave it empty.
	Run string

	// Receipt names a parked event for ReplayEvents and DiscardEvents. Cause is why it was parked: "failed",
	// "timeout" or "disconnected". Reason has the type and the place of its handler's error, or the text of ErrPark or
	// of an error of the client. Each is empty if the server has none.
	Receipt, Cause, Reason string

	origin *cause // for [Client.Once]; only the job of a handler has one
}

// IdempotencyKey returns the key by which another system can tell a repeat of the job. It is the id of the event, and
// in a Run an id that is derived from both. So it is right only for the job of a handler.
func (j Job) IdempotencyKey() uuid.UUID { return keyInRun(j.ID, j.Run) }

// ErrPark parks the event without further tries, if a handler returns or wraps it. The text around it is stored as
// the Reason, and outlives [Client.Forget], unless the result also wraps another error of the program.
var ErrPark = errors.New("park the event")

// ErrLeaseLost is the cause with which the context of a handler ends when its event may be with another worker.
var ErrLeaseLost = errors.New("the lease has ended")

// A Worker handles events of a group. Fields that are zero have their default.
type Worker struct {
	Group string
	// Handle returns nil if the event is done. After an error it comes again, and later events of its stream wait.
	// The log and the Reason of the event get the type of the error and the place of the handler, but not the error's
	// text: see [Options.LogErrorTexts]. A panic counts as an error, and is logged with its stack. See also [ErrPark],
	// [Later] and [Client.Once]. The context ends with [ErrLeaseLost].
	Handle func(context.Context, Job) error
	Name   string // what EGROUP STATE shows; the host and the process
	// Concurrency is how many calls of Handle may run at once, each for another stream; 1, and at most 1,000.
	Concurrency int
	// Count limits how many events the worker takes with one request. It needs no setting: the worker takes what it can
	// start at once or within about 0.1 s, and returns the events that have waited for a second.
	Count int
	// Delay is the pause before the second try. It doubles with each further one, up to 64 times as long. By default the
	// pauses are 1 s, 10 s, 100 s and then 10 minutes, so that five tries outlast an outage of 11 minutes.
	Delay time.Duration
	// MaxLease is for how long the worker extends its leases while Handle is at one event; 10 minutes. After that, the
	// group's Timeout runs out, and the event goes to another worker.
	MaxLease time.Duration
	// UntilEnd has Work return nil when all events of the group are done or parked, also those that are delayed or not
	// yet due. An outage that outlasts [Retry] then ends Work with its error.
	UntilEnd bool
	// IDsOf names the group that this one replaces. [Client.Once] derives its ids from that name, and so knows what the
	// workers of that group have done.
	IDsOf string
}

// concurrencyMax is the limit of Worker.Concurrency.
const concurrencyMax = 1000

// Work handles events of a group until ctx ends, the client is closed, or there is an error that waiting cannot cure.
// Call it from as many programs as shall share the work. The events of a stream come in order and to one Handle at a
// time, and each at least once. An event that may have crashed a worker, or has its last try, is handled alone.
//
// When ctx ends, each running Handle finishes, because its context does not end with ctx. The worker starts no further
// event, and returns the others to the group. That stop costs no event a try, while [Client.Close] counts as a failure
// of the events that the worker has. Work returns only when no Handle is running.
//
// The worker renews its leases about once a second. If it has lost one, it starts no further event of that stream, but
// still sends the result of a running handler to the group. One read takes at most 100 events for each handler that may
// run at once, and 1,000 in all. An event that the worker can't decode is a failed try. The wait of [Later] lasts at
// least 100 milliseconds, and does not count as lag.
//
// A stopped worker ends within a second after its handlers have returned. If its node does not answer, that can take up
// to about 45 seconds with the default timeouts.
func (c *Client) Work(ctx context.Context, w Worker) error {
	if w.Handle == nil {
		return &Error{Code: "INVALIDARG", Text: "the Worker has no Handle: set the function that handles an event"}
	}
	if w.Concurrency < 0 || w.Concurrency > concurrencyMax {
		return invalidArg("Worker.Concurrency must be from 1 to %d, got %d", concurrencyMax, w.Concurrency)
	}
	if w.Count < 0 {
		return invalidArg("Worker.Count must not be negative, got %d", w.Count)
	}
	mistake := cmp.Or(missingUnit("Worker.Delay", w.Delay), missingUnit("Worker.MaxLease", w.MaxLease))
	if err := c.suspect(mistake); err != nil {
		return err
	}
	if w.Delay > time.Hour {
		c.warn(fmt.Sprintf("Worker.Delay is more than an hour, and doubles with each try; check its unit: it is %s", w.Delay))
	}
	if w.Name == "" {
		host, _ := os.Hostname() // it only helps people to tell workers apart
		w.Name = fmt.Sprintf("%.100s-%d", host, os.Getpid())
	}
	c.checkCases(ctx, &w)
	own := newPool(c, 1) // the node takes the events back as soon as the connection closes that has read them
	own.slots[0].keeps = true
	read, done := c.askerOf(own)
	defer done()
	second := newPool(c, 1) // it connects at its first command
	second.fallback = &own
	aside, doneAside := c.askerOf(second)
	defer doneAside()
	return newWorking(c, w, &own.slots[0], read, aside).run(ctx)
}

// checkCases only warns, because the workers with a new case are deployed before the filter is changed.
func (c *Client) checkCases(ctx context.Context, w *Worker) {
	names := casesOfHandle(ctx, w.Handle).handled
	if len(names) == 0 {
		return
	}
	groups, _ := c.Groups(ctx) // the first read reports what is wrong
	i := slices.IndexFunc(groups, func(g Group) bool { return g.Name == w.Group })
	if i < 0 {
		return
	}
	selected := groups[i].selectedNames()
	isSelected := func(name string) bool { return selected == nil || slices.Contains(selected, name) }
	if skipped := slices.DeleteFunc(slices.Clone(names), isSelected); len(skipped) > 0 {
		c.warn(fmt.Sprintf("the group %q skips events for which its worker has a case; add %s to its filter with "+
			"UpdateGroupFilter. Skipped events don't come again, so if some are stored, move those cases to a new group "+
			"instead", w.Group, strings.Join(skipped, ", ")))
	}
}

// jobs reads the events of a reply about a group.
func (r *fieldReader) jobs() []Job {
	list := r.get("events")
	events, err := eventsFrom(list)
	r.err = cmp.Or(r.err, err)
	jobs := make([]Job, len(events))
	for i := range jobs {
		of := fieldReader{v: list.Elems[i]}
		jobs[i] = Job{
			Event: events[i], Tries: int(of.count("tries")), Run: of.textIfAny("run"),
			Receipt: of.textIfAny("receipt"), Cause: of.textIfAny("cause"), Reason: of.textIfAny("reason"),
		}
		r.err = cmp.Or(r.err, of.err)
	}
	return jobs
}
