package client

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
)

// This file keeps track of the jobs that a worker holds, from their reply until the group knows their outcome.

// ackEvery is how long acknowledgements are gathered while their streams have further jobs.
const ackEvery = 100 * time.Millisecond

// A heldJob is in one of the lists waiting, running, done and unwanted of its worker.
type heldJob struct {
	Job
	reply  *jobReply
	stream *heldStream

	renewed      time.Time // since when the lease lasts for the group's Timeout
	lateRenewals int
	isLost       bool

	began     time.Time
	isOverdue bool                    // the handler has taken longer than MaxLease
	interrupt context.CancelCauseFunc // ends the context of the handler; nil unless that is running
	expiry    *time.Timer             // calls interrupt when the lease runs out
}

// A jobReply is what the jobs of one read share. Those of one stream have one lease.
type jobReply struct {
	arrived time.Time
	letGo   func() // see [slot.holdOpen]
}

type streamKey struct {
	partitionKey uuid.UUID
	id           string
}

// A heldStream has a running job, or jobs that wait.
type heldStream struct {
	key     streamKey
	running *heldJob
	waiting int
	reply   *jobReply // the last one with jobs of the stream
}

func anyJob(*heldJob) bool { return true }

func (j *heldJob) lose() {
	j.isLost = true
	if j.interrupt != nil {
		j.interrupt(ErrLeaseLost)
	}
}

func (w *working) heldCount() int {
	return len(w.waiting) + len(w.running) + len(w.done) + len(w.unwanted)
}

// busyHandlers counts the running jobs that the worker has not given up. The others may never end.
func (w *working) busyHandlers() (n int) {
	for j := range w.running {
		if !j.isOverdue {
			n++
		}
	}
	return n
}

// receive queues the jobs of a reply.
func (w *working) receive(jobs []Job, isSuspect bool) {
	wasIdle := w.heldCount() == 0
	reply := &jobReply{arrived: time.Now(), letGo: w.source.holdOpen(len(jobs))}
	held := make([]*heldJob, len(jobs))
	for i := range jobs {
		key := streamKey{jobs[i].PartitionKey, jobs[i].Stream}
		s := w.streams[key]
		if s == nil {
			s = &heldStream{key: key}
			w.streams[key] = s
		}
		s.waiting++
		s.reply = reply
		held[i] = &heldJob{Job: jobs[i], reply: reply, stream: s, renewed: reply.arrived}
		if s.running != nil { // the group hands out a stream only when its last lease has ended
			s.running.lose()
			isSuspect = isSuspect && !s.running.isOverdue // or one handler that hangs would stop the whole worker
		}
	}
	w.giveUp(func(j *heldJob) bool { return isSuspect || j.reply != j.stream.reply })
	w.waiting = append(w.waiting, held...)
	w.isolates = isSuspect
	if wasIdle {
		w.scheduleRenewal()
	}
}

// takeWaiting removes jobs from those that wait, and returns them.
func (w *working) takeWaiting(isTaken func(*heldJob) bool) (taken []*heldJob) {
	w.waiting = slices.DeleteFunc(w.waiting, func(j *heldJob) bool {
		if !isTaken(j) {
			return false
		}
		taken = append(taken, j)
		j.stream.waiting--
		w.dropIfEmpty(j.stream)
		return true
	})
	return taken
}

// giveUp has waiting jobs released.
func (w *working) giveUp(isUnwanted func(*heldJob) bool) {
	w.unwanted = append(w.unwanted, w.takeWaiting(isUnwanted)...)
}

// vacate frees the slot and the stream of a running job.
func (w *working) vacate(j *heldJob) {
	delete(w.running, j)
	j.stream.running = nil
	w.dropIfEmpty(j.stream)
}

func (w *working) dropIfEmpty(s *heldStream) {
	if s.running == nil && s.waiting == 0 {
		delete(w.streams, s.key)
		w.nextAck = time.Time{} // the group hands out the stream's next event only after the acknowledgement
	}
}

// letGoOf is the last call for jobs that the worker has taken from its lists.
func letGoOf(jobs []*heldJob) {
	for _, j := range jobs {
		j.reply.letGo()
	}
}

// settle acknowledges what is done, and releases what the worker will not start, unless that is under way or can wait.
func (w *working) settle() {
	isLastChance := len(w.running) == 0
	gathers := w.mayTakeAhead() && !isLastChance && time.Now().Before(w.nextAck)
	isDue := len(w.unwanted) > 0 || len(w.done) > 0 && !gathers
	if !isDue || w.isSettling || w.wasRefused && !w.mayRepeat && !isLastChance {
		return
	}
	w.isSettling, w.nextAck = true, time.Now().Add(ackEvery)
	w.mayRepeat = false
	done, unwanted := slices.Clone(w.done), slices.Clone(w.unwanted)
	w.spawn(func() func() {
		err := w.tell("EGACK", done)
		if err == nil {
			err = w.tell("EGRELEASE", unwanted)
		}
		return func() {
			w.isSettling = false
			// The client has already retried during an outage. A refusal ends the worker only if it lasts.
			w.wasRefused = err != nil && !isLastChance && !retryRead.allows(err, true)
			if w.wasRefused {
				w.giveUp(anyJob)
				return
			}
			w.done = slices.Delete(w.done, 0, len(done))
			w.unwanted = slices.Delete(w.unwanted, 0, len(unwanted))
			letGoOf(done)
			letGoOf(unwanted)
			w.noteError(err)
		}
	})
}

func (w *working) tell(name string, jobs []*heldJob) error {
	if len(jobs) == 0 {
		return nil
	}
	_, err := w.ask(w.ctx, w.about(name, jobs))
	return err
}

func (w *working) about(name string, jobs []*heldJob) *command {
	cmd := newCommand(name, w.Group)
	for _, j := range jobs {
		cmd.word(j.Receipt)
	}
	return cmd
}
