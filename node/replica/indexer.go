package replica

import (
	"errors"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
)

// indexLog is the part of a [Log] that finds applied events, and maintains the index that does so.
type indexLog interface {
	// SortStreams prepares Streams, in steps of n streams, and returns true once that is done.
	SortStreams(n int) bool
	// Streams appends to dst the next streams behind one whose ids begin with prefix, in order: at most
	// limit. It leaves out most of those that have no event left. SortStreams must have returned true, with
	// nothing applied since.
	Streams(dst []event.StreamEnd, prefix string, after event.StreamKey, limit int) ([]event.StreamEnd, error)
	// AllStreams does the same with those of the bucket's own partition. It may leave out the streams that have no event
	// behind the entry since.
	AllStreams(
		dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, since uint64,
	) ([]event.StreamEnd, error)
	// Find returns where the event with an id is, in a partition or, with any
	// set, in all of the bucket. With an error it is not found and may be there all the same.
	Find(id uuid.UUID, p event.PartitionID, any bool) (segment.Position, bool, error)
	// LookAhead has to return true before the ids and streams of a transaction are looked up. It returns false if the
	// lookups of this turn are used up. beginsTurn is set for the first call of a turn. A nil transaction frees memory.
	LookAhead(t *event.Transaction, beginsTurn bool) bool
	// Transaction reads the whole transaction that an event at pos belongs to;
	// for telling a retry from a conflict.
	Transaction(pos segment.Position) (segment.Stored, error)

	// IndexBytes estimates the memory that the index takes.
	IndexBytes() int64
	// OldIndexFiles returns how many index files wait to be rebuilt in the format that the store allows.
	OldIndexFiles() int
	// NextIndexJob returns work on the files of the index, nil if there is none. merges says whether some may be
	// merged. Another actor can do it; then it is given back with IndexJobDone, done or not.
	NextIndexJob(merges bool) *index.Job
	IndexJobDone(j *index.Job) error
	// Finish prepares for an orderly end, so that the next start has little to read.
	Finish() error
}

// Indexer writes the index files of a bucket beside its replica, which would hold up appends if it did so itself. It
// does the jobs that the replica sends, in small steps, and by turns: a table can be written while files are merged.
// It also reads files for the scrub, compacts segments, and transfers the files of a new replica. And it deletes a
// replica that has moved away, since it knows when nothing more is written there.
type Indexer struct {
	Bucket     event.BucketID
	jobs       []*index.Job
	awake      bool          // a resume event is on its way
	scrub      scrubStep     // see scrub.go
	scrubs     uint64        // files that were begun
	work       deletion.Work // see compaction.go
	awaitsTurn bool          // for the next step of that
	transfer   Transfer      // see transfer.go
	transfers  uint64        // that were begun
	slowSteps  int           // of the transfer, in the simulator
	// progressTold says that the gateway has not returned the last TransferProgress.
	progressTold bool
	stopped      bool
}

const (
	indexRequest actor.Kind = iota + 56 // Body *index.Job, to the indexer
	indexReply                          // the same, to the replica; Err is why it is not done
	scrubRequest                        // Body scrubStep, to the indexer
	// CorruptionFound tells a replica that something of its bucket is corrupt: Err says what.
	CorruptionFound
	// Discard tells the indexer that no replica of its bucket runs any more. Body is a func() error that deletes the
	// replica, or does other work on its files.
	Discard
	Discarded // the answer; Err is that of the function

	workRequest // Body deletion.Work, to the indexer
	workReply   // the same, to the replica; Err is why it is not done

	scrubReply = scrubRequest // to the replica; Err is what the scrub has found
)

// jobStep is how many records a job takes in one turn, some milliseconds' worth.
const jobStep = 4096

// IndexerID is the actor id of a bucket's indexer.
func IndexerID(b event.BucketID) actor.ID { return actor.ID{Role: actor.Indexer, N: uint32(b)} }

// Step takes a job, or goes on with those that it has.
func (x *Indexer) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case indexRequest:
		if !x.stopped {
			x.jobs = append(x.jobs, ev.Body.(*index.Job))
		}
	case workRequest:
		if !x.stopped {
			x.work = ev.Body.(deletion.Work)
			x.workOn(env)
		}
	case TransferRequest:
		if t, ok := ev.Body.(Transfer); !ok {
			x.endTransfer(env, ErrCanceled)
		} else if !x.stopped {
			x.beginTransfer(env, t)
		}
	case TransferProgress:
		x.progressTold = false
	case turnReply:
		x.awaitTurn(env, actor.Instant(ev.Token), ev.Body.(uint64))
	case resume:
		x.awake = false
	case actor.Stop: // the next start does what is left
		x.jobs = nil
		x.work = nil
		x.stopped = true
		x.endScrub(env)
		x.endTransfer(env, ErrCanceled)
	case Discard:
		for _, j := range x.jobs {
			j.Abandon()
		}
		x.jobs, x.work = nil, nil // the bucket abandons that when it is closed
		x.endScrub(env)
		env.Tell(ScrubPacerID, actor.Event{Kind: rateWanted}) // the bucket has nothing to scrub any more
		env.Tell(ev.From, actor.Event{Kind: Discarded, Err: ev.Body.(func() error)()})
	case scrubRequest:
		if !x.stopped {
			x.beginScrub(env, ev.Body.(scrubStep))
		}
	case actor.Tick:
		switch {
		case ev.Token == x.scrubToken() && x.scrub != nil:
			x.scrubOn(env)
		case ev.Token == compactionToken:
			x.awaitsTurn = false
			x.workOn(env)
		case ev.Token == x.transferToken() && x.transfer != nil:
			x.transferOn(env)
		}
	}
}

// Flush does a step of the next job.
func (x *Indexer) Flush(env *actor.Env) {
	if len(x.jobs) == 0 || x.awake {
		return
	}
	j := x.jobs[0]
	x.jobs = append(x.jobs[:0], x.jobs[1:]...)
	n := jobStep
	if env.Hooks.Buggify("indexer/small-steps") {
		n = 1 + env.Rand.Intn(8)
	}
	if done, err := j.Step(n); done || err != nil {
		env.Tell(ID(x.Bucket), actor.Event{Kind: indexReply, Body: j, Err: err})
	} else {
		x.jobs = append(x.jobs, j)
	}
	if len(x.jobs) > 0 {
		x.awake = true
		env.Tell(env.Self, actor.Event{Kind: resume})
	}
}

// indexRetryTicks is after how many ticks a job that failed is tried again.
const indexRetryTicks = 100

// tickIndex sends work on the index to the indexer.
func (r *Replica) tickIndex(env *actor.Env) {
	if len(r.queue) == 0 {
		r.log.LookAhead(nil, true)
	}
	if r.ticks < r.indexPause {
		return
	}
	merges := r.ticks >= r.mergePause
	for j := r.log.NextIndexJob(merges); j != nil; j = r.log.NextIndexJob(merges) {
		env.Tell(IndexerID(r.o.Bucket), actor.Event{Kind: indexRequest, Body: j})
	}
}

// stepIndexed takes a job back. The next start uses a file only if raft.state says that what it has is committed, so
// that has to be durable, too.
func (r *Replica) stepIndexed(env *actor.Env, j *index.Job, failure error) {
	err := r.log.IndexJobDone(j)
	if failure != nil || err != nil {
		// The index has all that the job was to write. A disk that is full, or fails, is noticed by appends.
		env.Hooks.Sometimes("replica: index file not written")
		if errors.Is(failure, event.ErrCorrupt) { // of a file that was to be merged
			r.unreadable(env, failure)
		}
		r.mergePause = r.ticks + indexRetryTicks
		if !j.IsMerge() {
			r.indexPause = r.mergePause
		}
		return
	}
	if r.halted != "" {
		return
	}
	env.Hooks.Sometimes("replica: index file written")
	// Raft's commit index would be wrong here: its entry may still wait to replace another entry that is on the disk.
	r.wantCommit(env, r.log.Applied())
}
