package cli

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// logQueueMax is how many bytes of the log wait for whoever reads it: about 1,500 lines.
	logQueueMax = 256 << 10
	// lastLinesMax is how long the end of the process waits for a reader of its last lines.
	lastLinesMax = time.Second
)

// logQueue is a writer of lines that never waits. If nobody reads the log, or its disk is full, lines are dropped and
// counted, and the log says how many are missing as soon as it can be written again. Otherwise a full pipe would hold
// up whoever has something to say: replicas, the accept loop, the end of the process.
//
// A descriptor that does not block would need no queue. But that setting affects all programs that share the
// descriptor, and a file on a network volume would still block. With the queue, kill -9 loses the last lines.
type logQueue struct {
	to      io.Writer
	missing func(lines int) []byte // returns the line that says so
	done    chan struct{}          // closed when all was written after close

	mu      sync.Mutex // guards the fields below
	changed *sync.Cond
	lines   []byte // to be written
	dropped int    // lines that came after these
	closed  bool
}

func newLogQueue(to io.Writer, missing func(lines int) []byte) *logQueue {
	q := &logQueue{to: to, missing: missing, done: make(chan struct{})}
	q.changed = sync.NewCond(&q.mu)
	go q.run()
	return q
}

// Write takes whole lines. It implements [io.Writer].
func (q *logQueue) Write(p []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	// What follows a dropped line is dropped, too, so that the gap has one place.
	if q.dropped > 0 || len(q.lines)+len(p) > logQueueMax {
		q.dropped += bytes.Count(p, []byte{'\n'})
	} else {
		q.lines = append(q.lines, p...)
	}
	q.changed.Signal()
	return len(p), nil
}

// close waits until everything is written, or until nobody reads it for lastLinesMax.
func (q *logQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.changed.Signal()
	q.mu.Unlock()
	select {
	case <-q.done:
	case <-time.After(lastLinesMax):
	}
}

// run writes the lines. It alone waits for the reader of the log.
func (q *logQueue) run() {
	defer close(q.done)
	var lines []byte
	gap := 0        // lines that are missing before the next one
	failed := false // the last write: the next one is tried when there is something new to say
	torn := false   // the last line has no end
	for {
		q.mu.Lock()
		for len(q.lines) == 0 && q.dropped == 0 && (gap == 0 || failed) && !q.closed {
			q.changed.Wait()
		}
		lines, q.lines = q.lines, lines[:0]
		dropped, last := q.dropped, q.closed
		q.dropped = 0
		q.mu.Unlock()

		failed = false
		if gap > 0 {
			note := q.missing(gap)
			if torn {
				note = append([]byte{'\n'}, note...)
			}
			if _, err := q.to.Write(note); err != nil {
				failed = true
			} else {
				gap, torn = 0, false
			}
		}
		if len(lines) > 0 {
			if n, err := q.to.Write(lines); err != nil {
				failed, torn = true, torn || n > 0 && lines[n-1] != '\n'
				gap += bytes.Count(lines[n:], []byte{'\n'})
			}
		}
		gap += dropped
		if last && (gap == 0 || failed) {
			return
		}
	}
}
