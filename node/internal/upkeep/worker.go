package upkeep

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/internal/base/job"
	"sierradb/internal/base/task"
)

// Worker is the actor that does the upkeep of a bucket beside its replica, which would hold up appends if it did that
// work itself. The worker writes and merges index files, in small steps and by turns. It also reads files for the
// scrub, compacts and packs segments, and transfers the files of a new replica. And it deletes a replica that has moved
// away, since it knows when nothing more is written there.
type Worker struct {
	Bucket     event.BucketID
	Activity   *Activity
	jobs       []*index.Job
	awake      bool      // a Resume event is on its way
	scrub      ScrubStep // see scrub.go
	scrubs     uint64    // files that were begun
	work       *job.Job  // see compaction.go
	awaitsTurn bool      // for the next step of that
	transfer   *job.Job  // see transfer.go
	transfers  uint64    // that were begun
	slowSteps  int       // of the transfer, in the simulator
	// progressTold says that the gateway has not returned the last TransferProgress.
	progressTold bool
	stopped      bool
}

// Resume is the event with which a worker or a replica tells itself to go on with what it has postponed.
const Resume actor.Kind = 36

// The events between a worker and others.
const (
	indexRequest actor.Kind = iota + 56 // Body *index.Job, to the worker
	IndexReply                          // the same, to the replica; Err is why it is not done
	scrubRequest                        // Body ScrubStep, to the worker
	_                                   // replica.CorruptionFound
	// Discard tells the worker that no replica of its bucket runs any more. Body is a func() error that deletes the
	// replica, or does other work on its files.
	Discard
	Discarded // the answer; Err is that of the function

	workRequest // Body *job.Job or permit, to the worker
	WorkReply   // the same, to the replica; Err is why it is not done

	ScrubReply = scrubRequest // to the replica; Err is what the scrub has found
)

// jobStep is how many records a job takes in one turn, some milliseconds' worth.
const jobStep = 4096

// WorkerID is the actor id of a bucket's worker.
func WorkerID(b event.BucketID) actor.ID { return actor.ID{Role: actor.Indexer, N: uint32(b)} }

func replicaID(b event.BucketID) actor.ID { return actor.ID{Role: actor.Replica, N: uint32(b)} }

// Step takes a job, or goes on with those that it has.
func (w *Worker) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case indexRequest:
		if !w.stopped {
			w.jobs = append(w.jobs, ev.Body.(*index.Job))
		}
	case workRequest:
		if state, ok := ev.Body.(permit); ok {
			w.passPermit(env, state)
		} else if !w.stopped {
			w.work = ev.Body.(*job.Job)
			task.Add(env, w.work.Task())
			w.workOn(env)
		}
	case TransferRequest:
		if t, ok := ev.Body.(*job.Job); !ok {
			w.endTransfer(env, ErrCanceled)
		} else if !w.stopped {
			w.beginTransfer(env, t)
		}
	case TransferProgress:
		w.progressTold = false
	case turnReply:
		if state, ok := ev.Body.(permit); ok {
			w.passPermit(env, state)
		} else {
			w.awaitTurn(env, actor.Instant(ev.Token), ev.Body.(uint64))
		}
	case Resume:
		w.awake = false
	case actor.Stop: // the next start does what is left
		w.jobs = nil
		w.dropWork()
		w.stopped = true
		w.endScrub(env)
		w.endTransfer(env, ErrCanceled)
	case Discard:
		for _, j := range w.jobs {
			j.Abandon()
		}
		w.jobs = nil
		w.dropWork()
		w.passPermit(env, permitNone)
		w.endScrub(env)
		env.Tell(ScrubPacerID, actor.Event{Kind: rateWanted}) // the bucket has nothing to scrub any more
		env.Tell(ev.From, actor.Event{Kind: Discarded, Err: ev.Body.(func() error)()})
	case scrubRequest:
		if !w.stopped {
			w.beginScrub(env, ev.Body.(ScrubStep))
		}
	case actor.Tick:
		switch {
		case ev.Token == w.scrubToken() && w.scrub != nil:
			w.scrubOn(env)
		case ev.Token == compactionToken:
			w.awaitsTurn = false
			w.workOn(env)
		case ev.Token == w.transferToken() && w.transfer != nil:
			w.transferOn(env)
		}
	}
}

// Flush does a step of the next job.
func (w *Worker) Flush(env *actor.Env) {
	if len(w.jobs) == 0 || w.awake {
		return
	}
	j := w.jobs[0]
	w.jobs = append(w.jobs[:0], w.jobs[1:]...)
	n := jobStep
	if env.Hooks.Buggify("indexer/small-steps") {
		n = 1 + env.Rand.Intn(8)
	}
	if done, err := j.Step(n); done || err != nil {
		env.Tell(replicaID(w.Bucket), actor.Event{Kind: IndexReply, Body: j, Err: err})
	} else {
		w.jobs = append(w.jobs, j)
	}
	if len(w.jobs) > 0 {
		w.awake = true
		env.Tell(env.Self, actor.Event{Kind: Resume})
	}
}
