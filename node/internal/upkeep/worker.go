package upkeep

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/job"
	"sierradb/internal/base/task"
	"sierradb/vfs"
)

// Worker is the actor that runs the jobs of a bucket beside its replica, which would hold up appends if it did that
// work itself. It also deletes a replica that has moved away, since it knows when nothing more is written there.
type Worker struct {
	Bucket   event.BucketID
	Activity *Activity

	jobs         []*running
	lastToken    uint64
	progressTold bool // the gateway has not returned the last Progress
	stopped      bool
}

// running is a job that a worker has begun.
type running struct {
	*job.Job
	*lane
	token     uint64        // of its turns and timers, which may outlive it
	slowSteps int           // that are left, in the simulator
	steppedAt actor.Instant // when its last step began; 0 before the first
}

// Resume is the event with which a worker or a replica tells itself to go on with what it has postponed.
const Resume actor.Kind = 36

// The events between a worker and others.
const (
	JobRequest    actor.Kind = iota + 56 // Body *job.Job, to the worker
	JobReply                             // the same, back; Err is why it is not done, and Token its Bytes
	PermitChanged                        // Body permit, in both directions
	_                                    // replica.CorruptionFound
	// Discard tells the worker that no replica of its bucket runs any more. Body is a func() error that deletes the
	// replica, or does other work on its files.
	Discard
	Discarded // the answer; Err is that of the function

	CancelTransfer // ends the worker's transfer, if it has one, with ErrCanceled
	// Progress tells the gateway a job's Bytes in Token. The gateway sends it back, and only then gets the next one (rule
	// S21).
	Progress
)

// ErrCanceled ends a transfer that is no longer wanted.
var ErrCanceled = errors.New("the transfer was canceled")

// WorkerID is the actor id of a bucket's worker.
func WorkerID(b event.BucketID) actor.ID { return actor.ID{Role: actor.Indexer, N: uint32(b)} }

func replicaID(b event.BucketID) actor.ID { return actor.ID{Role: actor.Replica, N: uint32(b)} }

// Step takes a job, or goes on with one that it has.
func (w *Worker) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case JobRequest:
		if !w.stopped {
			w.begin(env, ev.Body.(*job.Job))
		}
	case turnReply:
		if state, ok := ev.Body.(permit); ok {
			w.passPermit(env, state)
		} else if r := w.find(ev.Body.(uint64)); r != nil {
			w.awaitTurn(env, r, actor.Instant(ev.Token))
		}
	case actor.Tick, Resume:
		if r := w.find(ev.Token); r != nil {
			w.advance(env, r)
		}
	case PermitChanged:
		w.passPermit(env, ev.Body.(permit))
	case Progress:
		w.progressTold = false
	case CancelTransfer:
		w.abandon(env, func(r *running) bool { return r.Purpose == job.Transfer })
	case actor.Stop: // the next start does what is left
		w.stopped = true
		w.abandon(env, func(*running) bool { return true })
	case Discard:
		w.abandon(env, func(r *running) bool { return r.Purpose != job.Transfer })
		w.passPermit(env, permitNone)
		env.Tell(ScrubPacerID, actor.Event{Kind: rateWanted}) // the bucket has nothing to scrub any more
		env.Tell(ev.From, actor.Event{Kind: Discarded, Err: ev.Body.(func() error)()})
	}
}

// Flush implements [actor.Actor].
func (*Worker) Flush(*actor.Env) {}

func (w *Worker) find(token uint64) *running {
	if i := slices.IndexFunc(w.jobs, func(r *running) bool { return r.token == token }); i >= 0 {
		return w.jobs[i]
	}
	return nil
}

func (w *Worker) begin(env *actor.Env, j *job.Job) {
	w.lastToken++
	r := &running{Job: j, lane: laneOf(j.Purpose), token: w.lastToken}
	w.jobs = append(w.jobs, r)
	task.Add(env, j.Task())
	for i := 0; i < slowStepsMax && j.Purpose == job.Transfer; i++ {
		if env.Hooks.Buggify("indexer/slow-transfer") {
			r.slowSteps++
		}
	}
	if r.isMetered {
		r.askForTurn(env)
	} else {
		w.advance(env, r)
	}
}

func (r *running) askForTurn(env *actor.Env) {
	switch {
	case r.pacer == nil:
		env.Tell(env.Self, actor.Event{Kind: Resume, Token: r.token})
	case r.isMetered:
		env.Tell(*r.pacer, actor.Event{Kind: turnRequest, Body: r.token})
	default:
		env.Tell(*r.pacer, actor.Event{Kind: turnRequest, Token: uint64(r.stepBytes), Body: r.token})
	}
}

// awaitTurn sets the timer for the next step of a job.
func (w *Worker) awaitTurn(env *actor.Env, r *running, wait actor.Instant) {
	if r.slowSteps > 0 {
		r.slowSteps--
		wait += slowPause
	}
	// Only a job's first turn waits for other buckets, and that wait must not cause a pause.
	if r.DelaysAppends && r.steppedAt != 0 {
		wait = max(wait, vfs.PauseAfter(env.Now-r.steppedAt))
	}
	w.noteActivity(r, env.Now+wait)
	env.After(wait, r.token)
}

// advance does a step of a job.
func (w *Worker) advance(env *actor.Env, r *running) {
	w.noteActivity(r, env.Now)
	r.steppedAt = env.Now
	n := r.stepBytes
	if r.slowSteps > 0 || env.Hooks.Buggify("indexer/small-steps") {
		n = 1 + int64(env.Rand.Intn(r.smallBytes))
	}
	done, err := r.Step(n)
	if r.isMetered {
		env.Tell(*r.pacer, actor.Event{Kind: turnTaken, Token: uint64(r.Counted())})
	}
	if done {
		w.remove(env, r)
		w.reply(env, r, err)
		return
	}
	if r.Bytes != nil && !w.progressTold {
		w.progressTold = true
		env.Tell(replicaID(w.Bucket), actor.Event{Kind: Progress, Token: uint64(r.Bytes())})
	}
	r.askForTurn(env)
}

func (w *Worker) noteActivity(r *running, at actor.Instant) {
	if r.lane == compactionLane && r.Purpose != job.Leftovers { // that search may repeat for good
		w.Activity.note(w.Bucket, at)
	}
}

// abandon stops some jobs. Only a transfer gets a reply, because the replica that asked for the others has ended.
func (w *Worker) abandon(env *actor.Env, isMeant func(*running) bool) {
	for _, r := range slices.Clone(w.jobs) {
		if !isMeant(r) {
			continue
		}
		r.Task().Stop()
		if r.Abandon != nil {
			r.Abandon()
		}
		w.remove(env, r)
		if r.Purpose == job.Transfer {
			w.reply(env, r, ErrCanceled)
		}
	}
}

func (w *Worker) remove(env *actor.Env, r *running) {
	w.jobs = slices.DeleteFunc(w.jobs, func(other *running) bool { return other == r })
	if r.isMetered {
		env.Tell(*r.pacer, actor.Event{Kind: turnsEnded})
	}
}

func (w *Worker) reply(env *actor.Env, r *running, err error) {
	ev := actor.Event{Kind: JobReply, Body: r.Job, Err: err}
	if r.Bytes != nil {
		ev.Token = uint64(r.Bytes())
	}
	env.Tell(replicaID(w.Bucket), ev)
}
