package archive

import "sierradb/core/actor"

// A Lane runs the jobs of a shipper or of the point writer one after another. Each of them has two, so that new events
// never wait for upkeep.
type Lane int

// The lanes.
const (
	Shipping Lane = iota // new pieces and points, and the listings without which there can be none
	Upkeep               // checking, deleting, purging and joining
	Lanes                // how many there are
)

// Jobs has a job or nil for each lane.
type Jobs [Lanes]*Job

// of returns the jobs with their owner and their lanes filled in.
func (js Jobs) of(owner any) Jobs {
	for lane, j := range js {
		if j != nil {
			j.owner, j.Lane = owner, Lane(lane)
		}
	}
	return js
}

// A Job is a short sequence of requests to the store. It runs beside its actor, so it uses only what it was given, and
// leaves its results for the shipper or the point writer that takes it back.
type Job struct {
	Lane   Lane
	Bytes  int64 // of memory that it needs
	IsJoin bool  // it only saves later requests, so it can wait for any time
	// MayBeSlow marks a join whose size the link has not carried quickly yet. Several at once could crowd out new events.
	MayBeSlow bool

	run   func(Store) error
	done  func(now actor.Instant, err error) // it is called when the job is taken back, if it has run
	owner any
	ran   bool
	err   error

	// See [Inspector].
	hasVersions bool
	expiry      string
}

// Run does the job.
func (j *Job) Run(store Store) {
	j.err = j.run(store)
	j.ran = true
	if inspector, ok := store.(Inspector); ok {
		j.hasVersions = inspector.HasVersions()
		j.expiry = inspector.Expiry()
	}
}

// Err returns why the job has failed, or nil.
func (j *Job) Err() error { return j.err }

// end takes the results of a job over, unless it was that of an earlier term or history.
func (j *Job) end(owner any, now actor.Instant) {
	if j != nil && j.owner == owner && j.ran {
		j.done(now, j.err)
	}
}

// attempts are the tries of one kind of job, with pauses that grow while they fail.
type attempts struct {
	err     error // of the last one
	pause   actor.Instant
	retryAt actor.Instant
}

func (a *attempts) note(now actor.Instant, err error, pauseMax actor.Instant) {
	if err == nil {
		*a = attempts{}
		return
	}
	a.err = err
	a.pause = min(max(2*a.pause, pauseMax/16), pauseMax)
	a.retryAt = now + a.pause
}

func (a *attempts) isDue(now actor.Instant) bool { return now >= a.retryAt }
