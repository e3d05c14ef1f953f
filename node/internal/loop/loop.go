// Package loop is an event loop: it serves many sockets, and runs the tasks that their input causes, on one goroutine.
// Waking another thread costs more than most requests, and a loop wakes no thread: it reads what has come, runs the
// tasks, and writes.
//
// No task can hold up the other tasks for long. The time for which a task has the loop is its [Turn]. A task that is
// about to wait calls [Turn.Leave], and another goroutine goes on with the loop. The loop is also taken from a task
// that takes too long, such as on a disk that hangs. Nor can thousands of clients hold it up: see [Client].
//
// The package knows nothing of actors. It needs epoll; elsewhere [New] returns [errors.ErrUnsupported].
package loop

import (
	"sync"
	"sync/atomic"
	"time"
)

// A Task is work for a loop.
type Task interface{ Run(Turn) }

const (
	// ReadMax is the most bytes that a loop reads from a socket while other tasks wait.
	ReadMax = 8 << 10
	// idleReadMax is the same while none does. The appends of a client's pipeline share their sync if one read has all.
	idleReadMax = 32 << 10
)

// A Taker takes the input of a [Socket] on its loop. Neither method may block.
type Taker interface {
	// Wants reports whether Take may be called. If not, the input goes to the Read that waits.
	Wants() bool
	// Take keeps p.
	Take(p []byte)
}

// Phase says when a task runs.
type Phase uint8

// The phases.
const (
	Soon     Phase = iota // before and after each of the others
	Gathered              // once input has ceased to come, so that it finds all requests that are there
	Send                  // after those and after Last, so that it finds all that they have for another machine
	Last                  // when all else is done, because it takes a while
	Client                // as Soon, but only a few in each step, so that a crowd of them delays no other task
	phases
)

// round is what follows each look at the sockets. What comes of a Last task may take two steps to reach a socket.
var round = [...]Phase{Soon, Gathered, Send, Soon, Last, Soon, Send, Soon}

const (
	// gatherMax is how often the sockets are looked at anew while Gathered tasks wait.
	gatherMax = 4
	// clientsMax is how many Client tasks one step runs.
	clientsMax = 64
	// patience is how long a task keeps the loop for certain. After twice that time it has lost a busy one.
	patience = 5 * time.Millisecond
	// sparesMax is how many goroutines that have left the loop wait to get it again, with their stacks grown.
	sparesMax = 32
)

// Loop is an event loop. It is safe for concurrent use.
type Loop struct {
	poller *poller
	closed atomic.Bool

	mu     sync.Mutex // guards the fields below
	queues [phases]queue
	asleep bool // it waits for sockets, and nobody has woken it yet
	users  int  // its sockets, and its owner until Close

	// turns is odd while a task runs. Whoever makes it even decides which goroutine goes on with the loop.
	turns  atomic.Uint64
	spare  chan struct{} // a spare goroutine takes the loop from it
	spares atomic.Int32
	ended  chan struct{}
	watch  watch

	// These belong to the goroutine that has the loop.
	step    int  // in round
	left    int  // tasks of that step
	gathers int  // looks at the sockets in this round
	input   bool // the last of them found some
}

// New starts a loop.
func New() (*Loop, error) {
	p, err := newPoller()
	if err != nil {
		return nil, err
	}
	l := &Loop{poller: p, users: 1, spare: make(chan struct{}), ended: make(chan struct{})}
	go l.work()
	return l, nil
}

// Post has a task run once. Those of a phase begin in the order in which they were posted. It never blocks.
func (l *Loop) Post(t Task, when Phase) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users == 0 {
		go t.Run(Turn{})
		return
	}
	l.queues[when].push(t)
	l.wake()
}

// wake ends the wait for sockets. The caller holds l.mu.
func (l *Loop) wake() {
	if l.asleep {
		l.asleep = false
		l.poller.wake()
	}
}

// Idle reports whether no task waits.
func (l *Loop) Idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.idle()
}

// ReadLimit returns how many bytes the loop would read from a socket now.
func (l *Loop) ReadLimit() int {
	if l.Idle() {
		return idleReadMax
	}
	return ReadMax
}

func (l *Loop) idle() bool {
	for i := range l.queues {
		if l.queues[i].len() > 0 {
			return false
		}
	}
	return true
}

// Sockets returns how many sockets the loop watches.
func (l *Loop) Sockets() int { return l.poller.count() }

// Close ends the loop, and waits for that. A loop that still has sockets ends when the last of them is closed. Tasks
// that are left, or come later, still run.
func (l *Loop) Close() {
	if !l.closed.Swap(true) && l.release() {
		<-l.ended
	}
}

// acquire keeps the loop for another user, and reports false if it has ended.
func (l *Loop) acquire() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users == 0 {
		return false
	}
	l.users++
	return true
}

// release reports whether the last user has gone, which ends the loop.
func (l *Loop) release() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.users--
	if l.users > 0 {
		return false
	}
	l.wake()
	return true
}

// work is a goroutine of the loop: it has the loop, loses it, and waits to be needed again.
func (l *Loop) work() {
	for l.lead() {
		if l.spares.Add(1) > sparesMax {
			l.spares.Add(-1)
			return
		}
		select {
		case <-l.spare:
			l.spares.Add(-1)
		case <-l.ended:
			return
		}
	}
}

// lead runs tasks. It returns true when another goroutine has taken over, false when the loop has ended.
func (l *Loop) lead() bool {
	for {
		for l.left == 0 {
			if !l.advance() {
				l.poller.close()
				close(l.ended)
				return false
			}
		}
		l.left--
		l.mu.Lock()
		task := l.queues[round[l.step]].pop()
		l.mu.Unlock()
		n := l.turns.Add(1)
		l.watch.start(l)
		task.Run(Turn{l, n})
		if !l.turns.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// advance goes to the next step, and looks at the sockets if that is the first. It returns false at the loop's end.
func (l *Loop) advance() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	expectsRequests := l.input || l.queues[Client].len() > 0
	if l.step == 0 && expectsRequests && l.gathers < gatherMax && l.queues[Gathered].len() > 0 {
		l.gathers++
	} else {
		l.step, l.gathers = (l.step+1)%len(round), 0
	}
	if l.step == 0 {
		idle := l.idle()
		if idle && l.users == 0 {
			return false
		}
		l.asleep = idle
		l.mu.Unlock()
		l.input = l.poller.wait(idle)
		l.mu.Lock()
		l.asleep = false
		l.mu.Unlock()
		l.poller.serve()
		l.mu.Lock()
	}
	if round[l.step] == Soon {
		for range min(l.queues[Client].len(), clientsMax) {
			l.queues[Soon].push(l.queues[Client].pop())
		}
	}
	l.left = l.queues[round[l.step]].len()
	return true
}

// A Turn is the time for which a task has its loop. The zero Turn stands for a goroutine that has none.
type Turn struct {
	l *Loop
	n uint64
}

// Loop returns the loop that waits for the task, or nil if none does.
func (t Turn) Loop() *Loop {
	if t.l == nil || t.l.turns.Load() != t.n {
		return nil
	}
	return t.l
}

// Leave lets another goroutine go on with the loop, so that the task may take its time.
func (t Turn) Leave() {
	if t.l == nil || !t.l.turns.CompareAndSwap(t.n, t.n+1) {
		return
	}
	select {
	case t.l.spare <- struct{}{}:
	default:
		go t.l.work()
	}
}

// queue holds tasks in their order.
type queue struct {
	tasks []Task
	head  int
}

func (q *queue) len() int    { return len(q.tasks) - q.head }
func (q *queue) push(t Task) { q.tasks = append(q.tasks, t) }

func (q *queue) pop() Task {
	t := q.tasks[q.head]
	q.head++
	if q.head >= q.len() {
		n := copy(q.tasks, q.tasks[q.head:])
		clear(q.tasks[n:])
		q.tasks, q.head = q.tasks[:n], 0
	}
	return t
}
