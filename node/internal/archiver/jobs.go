package archiver

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/archive"
	"sierradb/node/replica"
)

// jobsMax is how many jobs of shippers run at a time, as far as their memory allows.
const jobsMax = 16

// jobs are those that wait or run.
type jobs struct {
	waiting []job
	running []job
	bytes   int64 // of the running ones
	tokens  uint64
	// fewer is how many jobs less than jobsMax may run. It rises while they fail, because they may share a link that is
	// too slow for their deadlines.
	fewer int
}

// job is a job with its owner.
type job struct {
	*archive.Job
	bucket  *bucket       // nil for a job of the point writer
	startBy actor.Instant // for a job of a shipper: later, its leader may have been deposed for too long
	token   uint64
	store   archive.Store
}

func (js *jobs) add(j job) { js.waiting = append(js.waiting, j) }

// startJobs starts the waiting jobs in their order. One job always fits.
func (a *Archiver) startJobs(env *actor.Env) {
	js := &a.jobs
	for len(js.waiting) > 0 {
		j := js.waiting[0]
		isLate := env.Now > j.startBy
		// A quarter of the memory is for the records of a purge.
		fits := js.bytes == 0 || js.bytes+j.Bytes <= a.o.Memory/4*3
		if !isLate && (!fits || len(js.running) >= jobsMax-js.fewer) {
			return
		}
		js.waiting = slices.Delete(js.waiting, 0, 1)
		if isLate {
			env.Hooks.Sometimes("archive: job waited too long")
			a.giveBack(env, j)
		} else {
			a.start(env, j)
		}
	}
}

func (a *Archiver) start(env *actor.Env, j job) {
	js := &a.jobs
	js.tokens++
	j.token = js.tokens
	j.store = a.o.Store.Within(a.o.PutLimit())
	js.running = append(js.running, j)
	js.bytes += j.Bytes
	env.Out.Barriers = append(env.Out.Barriers, actor.Barrier{Token: j.token, Work: func() error {
		j.Run(j.store)
		return nil
	}})
}

func (a *Archiver) jobEnded(env *actor.Env, token uint64) {
	js := &a.jobs
	i := slices.IndexFunc(js.running, func(j job) bool { return j.token == token })
	j := js.running[i]
	js.running = slices.Delete(js.running, i, i+1)
	js.bytes -= j.Bytes
	// A node.Host that was written for an earlier release ignores the work of a barrier. The actor then has to wait.
	if !j.HasRun() {
		j.Run(j.store)
	}
	switch {
	case j.bucket == nil:
	case j.Err() == nil:
		js.fewer = max(js.fewer-1, 0)
	case !errors.Is(j.Err(), event.ErrCorrupt):
		js.fewer += (jobsMax - js.fewer) / 2
	default:
		env.Hooks.Observe(&event.Unreadable{Err: j.Err()})
		env.Tell(replica.ID(j.bucket.id), actor.Event{Kind: replica.CorruptionFound, Err: j.Err()})
	}
	a.giveBack(env, j)
}

// giveBack hands a job to its owner, whether it has run or not.
func (a *Archiver) giveBack(env *actor.Env, j job) {
	if b := j.bucket; b != nil {
		b.isBusy = false
		b.finished = j.Job
		a.visit(env, b)
		return
	}
	a.points.isBusy = false
	if w := a.points.writer; w != nil {
		w.Finish(j.Job, env.Now)
	}
}
