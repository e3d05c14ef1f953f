// Package upkeep keeps the files of a bucket in order while its replica serves: it writes and merges index files,
// compacts, packs and unpacks segments, runs the scrub, and transfers the files of a new replica.
//
// A [Planner] is a part of the replica. It asks the log what is due, and sends each job to the bucket's [Worker], an
// actor of its own. The workers of a node share the disk through one [Pacer] for each lane.
package upkeep

import (
	"math"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/internal/base/job"
)

// Log is what a planner needs of its bucket's log.
type Log interface {
	// NextIndexJob returns work on the files of the index, nil if there is none. merges says whether some may be
	// merged. Another actor can do it; then it is given back with IndexJobDone, done or not.
	NextIndexJob(merges bool) *index.Job
	IndexJobDone(j *index.Job) error

	Compactor() job.Compactor

	// WasSkipped says whether recovery has left a part of the log unread.
	WasSkipped() bool
	// Scrub begins a round at a segment that random chooses. next returns the job of reading the next file, or nil at
	// the end of the round.
	Scrub(random uint64) (next func() *job.Job)
	// StoredBytes is what the log and its index take on disk.
	StoredBytes() int64
}

// Replica is what a planner needs of its replica.
type Replica interface {
	// Ticks returns how many timer ticks have passed since the replica started.
	Ticks() int
	IsHalted() bool
	// IsSingle says whether the bucket has no other member, from which corrupt entries could be repaired.
	IsSingle() bool
	IsRepairing() bool
	// Unshipped returns the first entry that has to stay whole for the archive, or 0.
	Unshipped() uint64
	// SaveApplied begins to store durably that the applied entries are committed.
	SaveApplied(env *actor.Env)
	// Unreadable reports a failed read, and begins the repair if the cause is corruption.
	Unreadable(env *actor.Env, err error)
	// UnpackingEnded takes the result of [Planner.StartUnpacking].
	UnpackingEnded(env *actor.Env, err error)
}

// Options are the settings of a planner.
type Options struct {
	Bucket     event.BucketID
	Patience   int64         // for how many milliseconds deleted content may stay in the files
	ScrubEvery actor.Instant // from one round of the scrub to the next; 0: only a start brings a round
	Activity   *Activity
}

// Planner decides when each kind of upkeep begins. Its methods run in the steps of the replica.
type Planner struct {
	o         Options
	log       Log
	compactor job.Compactor
	replica   Replica
	sent      map[*job.Job]ending // the jobs that the worker has

	indexPause int // up to this timer tick, no work on the index is begun
	mergePause int // up to this timer tick, no index files are merged

	compaction        backoff
	packing           backoff
	unpacking         backoff
	compactionOverdue bool // the log's last answer: deleted content has stayed too long
	isWorking         bool // the worker has one of these three
	permit            permit

	isDue    bool          // see stall.go
	dueSince actor.Instant // or since the last try that followed a success

	scrub scrubbing
}

// NewPlanner returns the planner of a replica.
func NewPlanner(log Log, replica Replica, o Options) *Planner {
	p := &Planner{
		o: o, log: log, compactor: log.Compactor(), replica: replica, sent: make(map[*job.Job]ending),
		compaction: backoff{pauseMax: compactionRetryMax},
		packing:    backoff{pauseMax: packingRetryMax},
		unpacking:  backoff{pauseMax: unpackingRetryMax},
	}
	p.compactor.LimitRewrites(p.mayRewrite)
	return p
}

// ending is what a planner does with the result of a job.
type ending func(env *actor.Env, err error)

func (p *Planner) send(env *actor.Env, j *job.Job, ended ending) {
	p.sent[j] = ended
	env.Tell(WorkerID(p.o.Bucket), actor.Event{Kind: JobRequest, Body: j})
}

// Step takes a JobReply or a PermitChanged.
func (p *Planner) Step(env *actor.Env, ev *actor.Event) {
	if j, isJob := ev.Body.(*job.Job); !isJob {
		p.stepGranted(env)
	} else if ended := p.sent[j]; ended != nil { // else the job belongs to an earlier replica of the bucket
		delete(p.sent, j)
		ended(env, ev.Err)
	}
}

// Stop stops the worker before an orderly end of the process.
func (p *Planner) Stop(env *actor.Env) {
	p.indexPause = math.MaxInt
	env.Tell(WorkerID(p.o.Bucket), actor.Event{Kind: actor.Stop})
}
