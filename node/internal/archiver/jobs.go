package archiver

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/recovery/archive"
	"sierradb/node/replica"
)

// jobsMax is how many jobs of shippers run at a time, as far as their memory allows.
const jobsMax = 16

// jobs are those that wait or run.
type jobs struct {
	waiting [archive.Lanes][]job
	running []job
	tokens  uint64
	// fewer is how many jobs less than jobsMax may run. It rises while shipping fails, because the jobs may share a link
	// that is too slow for their deadlines.
	fewer int
}

// job is a job with its owner.
type job struct {
	*archive.Job
	bucket    *bucket        // nil unless it is a job of a shipper
	fence     *archive.Fence // nil unless it is a probe
	visitedAt actor.Instant  // for a job of a shipper: when the read index of its visit was asked for
	token     uint64
	store     archive.Store
}

func (js *jobs) add(j job) { js.waiting[j.Lane] = append(js.waiting[j.Lane], j) }

// load returns how many jobs of shippers run in a lane, and their memory.
func (js *jobs) load(lane archive.Lane) (count int, bytes int64) {
	for _, j := range js.running {
		if j.bucket != nil && j.Lane == lane {
			count++
			bytes += j.Bytes
		}
	}
	return count, bytes
}

// jobMemory is what the running jobs may take. The last quarter is for the records of a purge.
func (a *Archiver) jobMemory() int64 { return a.o.Memory / 4 * 3 }

// room returns the memory that upkeep leaves for shipping.
func (a *Archiver) room() int64 {
	_, bytes := a.jobs.load(archive.Upkeep)
	return max(a.jobMemory()-bytes, archive.SpareBytes)
}

// isBehind says whether a shipping job is older than an interval.
func (a *Archiver) isBehind(now actor.Instant) bool {
	isOld := func(j job) bool {
		return j.bucket != nil && j.Lane == archive.Shipping && now-j.visitedAt > a.o.Interval
	}
	waiting := a.jobs.waiting[archive.Shipping]
	return len(waiting) > 0 && isOld(waiting[0]) || slices.ContainsFunc(a.jobs.running, isOld)
}

// startJobs starts the waiting jobs of each lane in their order, and those that ship first.
func (a *Archiver) startJobs(env *actor.Env) {
	isBehind := a.isBehind(env.Now)
	for lane := range archive.Lanes {
		waiting := &a.jobs.waiting[lane]
		for len(*waiting) > 0 && a.dispatch(env, (*waiting)[0], isBehind) {
			*waiting = slices.Delete(*waiting, 0, 1)
		}
	}
}

// dispatch starts a job or gives it back. It returns false if the job has to wait.
func (a *Archiver) dispatch(env *actor.Env, j job, isBehind bool) bool {
	switch {
	case env.Now > j.visitedAt+a.o.QueueLimit(): // its leader may have been deposed for too long
		env.Hooks.Sometimes("archive: job waited too long")
		a.giveBack(env, j)
	case j.IsJoin && isBehind, a.ask.IsPaused:
		a.giveBack(env, j)
	case a.fits(j, isBehind):
		a.start(env, j)
	default:
		return false
	}
	return true
}

// fits says whether a job may start. Upkeep gets half of the slots and of the memory. But each lane may always have one
// job of any size, as long as the shipping jobs beside a large job of upkeep are small.
func (a *Archiver) fits(j job, isBehind bool) bool {
	shipping, shippingBytes := a.jobs.load(archive.Shipping)
	upkeep, upkeepBytes := a.jobs.load(archive.Upkeep)
	slots := jobsMax - a.jobs.fewer
	hasSlot, hasMemory := shipping+upkeep < slots, shippingBytes+upkeepBytes+j.Bytes <= a.jobMemory()
	isShippingWaiting := len(a.jobs.waiting[archive.Shipping]) > 0
	switch {
	case j.Lane == archive.Shipping:
		isAlone := shippingBytes+upkeepBytes == 0
		isSpare := upkeepBytes > 0 && shippingBytes+j.Bytes <= archive.SpareBytes
		return (hasSlot || shipping == 0) && (hasMemory || isAlone || isSpare)
	case upkeep == 0:
		// It must not take the memory for which the next shipping job waits.
		isInTheWay := isShippingWaiting && a.jobs.waiting[archive.Shipping][0].Bytes+j.Bytes > a.jobMemory()
		return j.Bytes == 0 || !isInTheWay && (hasMemory || shippingBytes <= archive.SpareBytes)
	}
	if j.MayBeSlow && slices.ContainsFunc(a.jobs.running, func(other job) bool { return other.MayBeSlow }) {
		return false
	}
	isInShare := upkeep < slots/2 && upkeepBytes+j.Bytes <= a.jobMemory()/2
	return hasSlot && hasMemory && isInShare && !isBehind && !isShippingWaiting
}

func (a *Archiver) start(env *actor.Env, j job) {
	js := &a.jobs
	js.tokens++
	j.token = js.tokens
	j.store = a.o.Store.Within(a.o.PutLimit())
	js.running = append(js.running, j)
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
	switch {
	case j.bucket == nil:
	case j.Err() == nil:
		js.fewer = max(js.fewer-1, 0)
	case errors.Is(j.Err(), event.ErrCorrupt):
		env.Hooks.Observe(&fact.Unreadable{Err: j.Err()})
		env.Tell(replica.ID(j.bucket.id), actor.Event{Kind: replica.CorruptionFound, Err: j.Err()})
	case j.Lane == archive.Shipping:
		js.fewer += (jobsMax - js.fewer) / 2
	}
	a.giveBack(env, j)
}

// giveBack hands a job to its owner, whether it has run or not.
func (a *Archiver) giveBack(env *actor.Env, j job) {
	if b := j.bucket; b != nil {
		b.isBusy[j.Lane] = false
		b.finished[j.Lane] = j.Job
		a.visit(env, b)
		return
	}
	if j.fence != nil {
		a.probeEnded(env, j)
		return
	}
	a.points.isBusy[j.Lane] = false
	if w := a.points.writer; w != nil {
		w.Finish(j.Job, env.Now)
	}
}
