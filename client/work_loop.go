package client

import (
	"cmp"
	"context"
	"time"
)

// This file has the loop of a worker, and decides when and how much it reads.
//
// One loop serves any number of slots, each of which runs one job at a time. The worker reads for its free slots, and
// for readAheadFor beyond them, so that slow jobs spread over the workers and quick ones need few round trips. One
// connection reads, and another one acknowledges and renews, because a blocked read would delay that.
//
// When a connection closes, the first unacknowledged event of each of its streams loses a try, even if its handler
// never began, and all of its events become suspect. So a worker starts a suspect job only after the group has answered
// all its other acknowledgements and releases. The next crash then costs only the job that has caused it. In return,
// suspect jobs run one after the other. A job in its last try is suspect, too, so many failing jobs slow a worker down,
// unless their handler pauses the group.

const (
	// workWait is how long one request waits for events: less than the client waits for a silent node.
	workWait = time.Second
	// workWaitUntilEnd is the same for a worker that then asks whether the group has ended.
	workWaitUntilEnd = 100 * time.Millisecond
	// readAheadFor is for how long the jobs should last that a worker takes beyond its free slots.
	readAheadFor = 100 * time.Millisecond
	// jobsPerSlotMax and readMax limit one read, because a crash makes all jobs of the worker suspect.
	jobsPerSlotMax = 100
	readMax        = 1000
	// heldMax limits the jobs that pile up in long streams or await their acknowledgement. A command takes 10,000
	// receipts.
	heldMax = 5000
	// meanOver is the number of recent jobs that mostly make up the mean time of a job.
	meanOver = 8
)

// working is a Worker at work. Handlers and requests run in goroutines of their own, and use only the fields of the
// first block. Each of their calls ends by sending the loop a function that applies its result.
type working struct {
	Worker
	c       *Client
	ctx     context.Context // of handlers and requests; a stop does not end it
	stop    context.Context
	read    asker           // on the connection that the leases belong to
	ask     asker           // for the outcomes of jobs, which must not wait behind a read
	aside   asker           // for extensions; always on the second connection
	started chan startedJob // has room for all running jobs
	results chan func()

	source   *slot // of read
	end      func()
	err      error // the first that ends the worker
	underWay int   // calls of the handler, and requests
	handlers int   // goroutines that take started jobs

	waiting        []*heldJob // in the order of their arrival
	running        map[*heldJob]struct{}
	done, unwanted []*heldJob // not acknowledged yet, and not released yet
	streams        map[streamKey]*heldStream

	isReading bool
	nextRead  time.Time     // after an error
	isolates  bool          // the last reply had a suspect job, which must run alone
	jobTime   time.Duration // the recent mean; 0 before the first job has ended

	isSettling bool
	nextAck    time.Time
	wasRefused bool // the last acknowledgement or release was
	mayRepeat  bool // an extension has been due since then

	timeout       time.Duration // of the group; 0 until a node has told it
	tries         uint64        // likewise
	renewal       *time.Timer
	cancelRenewal func() // nil unless an extension is under way
}

func newWorking(c *Client, worker Worker, source *slot, read, aside asker) *working {
	w := &working{
		Worker: worker, c: c, source: source, read: read, ask: aside, aside: aside,
		running: make(map[*heldJob]struct{}), streams: make(map[streamKey]*heldStream),
	}
	w.Concurrency = max(w.Concurrency, 1)
	w.started = make(chan startedJob, w.Concurrency)
	w.results = make(chan func(), w.Concurrency)
	if w.Concurrency == 1 { // it never reads while it has jobs
		w.ask = read
	}
	return w
}

// run works until ctx ends or the worker ends by itself, and then until it has no job and no request left.
func (w *working) run(ctx context.Context) error {
	w.ctx = context.WithoutCancel(ctx)
	w.stop, w.end = context.WithCancel(ctx)
	defer w.end()
	defer close(w.started)
	// A reply that is under way at a stop may have events, which a closed connection would fail.
	reading, cancel := context.WithCancel(w.ctx)
	defer cancel()
	defer context.AfterFunc(w.stop, func() { time.AfterFunc(2*workWait, cancel) })()
	w.renewal = time.NewTimer(renewEvery)
	defer w.renewal.Stop()
	for stopped := w.stop.Done(); ; {
		w.startJobs()
		w.readIfWanted(reading)
		if w.stop.Err() != nil {
			stopped = nil
			w.giveUp(anyJob)
		}
		w.settle()
		if w.cancelRenewal != nil && w.heldCount() == 0 {
			w.cancelRenewal()
		}
		if w.underWay == 0 {
			return cmp.Or(context.Cause(ctx), w.err)
		}
		select {
		case apply := <-w.results:
			w.underWay--
			apply()
		case <-w.renewal.C:
			w.keepAlive()
		case <-stopped:
		}
	}
}

// spawn runs a request in a goroutine, and has the loop call its result.
func (w *working) spawn(request func() (apply func())) {
	w.underWay++
	go func() { w.results <- request() }()
}

// noteError takes the error of a request that the client has stopped repeating, or nil.
func (w *working) noteError(err error) {
	if err == nil {
		return
	}
	w.giveUp(anyJob)
	w.nextRead = time.Now().Add(w.c.o.Retry.Max)
	if w.UntilEnd || !w.c.reached.Load() || !retryRead.allows(err, true) {
		w.err = cmp.Or(w.err, err)
		w.end()
	}
}

func (w *working) noteJobTime(took time.Duration) {
	took = max(took, time.Microsecond)
	mean := cmp.Or(w.jobTime, took)
	w.jobTime = mean + (took-mean)/meanOver
}

// mayTakeAhead reports whether the group is known to have several tries. With one try, a crash parks the first
// unacknowledged job of each stream that the worker holds, so that must be the job which is running.
func (w *working) mayTakeAhead() bool { return w.tries > 1 }

// wanted returns how many jobs the worker should ask for now.
func (w *working) wanted() int {
	if w.wasRefused { // further jobs would be done in vain, and keep the worker from ending
		return 0
	}
	// With one slot, the worker does not ask which jobs are suspect, so each reply must be alone in it.
	if w.Concurrency == 1 && (w.heldCount() > 0 || w.cancelRenewal != nil) {
		return 0
	}
	if w.isolates && (len(w.waiting)+len(w.done)+len(w.unwanted) > 0 || w.busyHandlers() > 0) {
		return 0
	}
	if len(w.waiting) > 0 && w.timeout == 0 {
		return 0
	}
	if !w.mayTakeAhead() {
		return min(w.Concurrency-len(w.streams), cmp.Or(w.Count, readMax), readMax, heldMax-w.heldCount())
	}
	ahead := 0
	if w.jobTime > 0 {
		slots := time.Duration(w.Concurrency)
		ahead = int(min(slots*readAheadFor/w.jobTime, slots*(jobsPerSlotMax-1), readMax))
	}
	// Jobs that wait beside a free slot wait for their streams, and so can't fill it.
	free := w.Concurrency - len(w.running)
	if free == 0 && len(w.waiting) > ahead/2 {
		return 0
	}
	return min(free+max(ahead-len(w.waiting), 0), cmp.Or(w.Count, readMax), readMax, heldMax-w.heldCount())
}

func (w *working) readIfWanted(ctx context.Context) {
	if w.isReading || w.stop.Err() != nil {
		return
	}
	count := w.wanted()
	if count <= 0 {
		return
	}
	w.isReading, w.isolates = true, false
	wait := workWait
	if w.UntilEnd {
		wait = workWaitUntilEnd
	}
	cmd := newCommand("EGREAD", w.Group, w.Name, "COUNT").number(uint64(count)).word("BLOCK").word(millisOf(wait))
	if w.Concurrency > 1 {
		cmd.word("WITHSUSPECT")
	}
	pause, mayEnd := time.Until(w.nextRead), w.UntilEnd && w.heldCount() == 0
	w.spawn(func() func() {
		jobs, isSuspect, err := w.fetch(ctx, cmd, pause)
		hasEnded := false
		if mayEnd && err == nil && len(jobs) == 0 {
			hasEnded, err = w.hasGroupEnded()
		}
		return func() {
			w.isReading = false
			w.noteError(err)
			if hasEnded {
				w.end()
			}
			if err == nil && len(jobs) > 0 {
				w.receive(jobs, isSuspect && w.tries != 1) // with one try, a crash would park it while it waits
			}
		}
	})
}

func (w *working) fetch(ctx context.Context, cmd *command, pause time.Duration) (jobs []Job, isSuspect bool, _ error) {
	if pause > 0 {
		if err := w.c.wait(w.stop, pause); err != nil {
			return nil, false, err
		}
	}
	v, err := w.read(ctx, cmd)
	r := fieldReader{v: v, err: err}
	jobs = r.jobs()
	if r.err == nil && len(jobs) == 1 { // a suspect job has a reply of its own
		_, isSuspect = r.get("events").Elems[0].Get("suspect")
	}
	return jobs, isSuspect, r.err
}

func (w *working) hasGroupEnded() (bool, error) {
	s, err := w.c.GroupState(w.stop, w.Group)
	return err == nil && s.Lag == 0 && s.Delayed == 0 && s.Due == 0, err
}
