// Package job describes upkeep: work on the files of a bucket that takes too long for a step of its replica.
//
// The owner of the files makes a [Job], the bucket's worker (node/internal/upkeep) runs it in steps, and the owner then
// ends it. Only [Job.Step] needs a task, so opening and closing a bucket use [Unpaced] instead.
//
// All kinds of upkeep are one type, because each kind would otherwise need its own events, timers and code for ending,
// and would have to keep its progress between steps in fields. A job must not touch the state that its bucket changes
// meanwhile, which only the race detector checks.
package job

import "sierradb/internal/base/task"

// Purpose says what a job is for, and so at which rate it runs and whom its failure concerns.
type Purpose uint8

// The purposes.
const (
	Compaction Purpose = iota // a segment loses deleted content
	Reindexing                // an index file loses deleted terms, or gets a newer format
	Snapshot                  // the snapshot of deletions is saved, or one of its tables is rebuilt
	Packing                   // a segment is compressed, only to save space
	Unpacking                 // a packed segment becomes a plain one, which a repair can write
	Inventory                 // segments are opened after a start, or listed for the next one
	Leftovers                 // files that repairs have kept are looked for, or merged tables are removed
	Indexing                  // an index file is written, or some are merged
	Scrub                     // a file is read, to find corruption
	Transfer                  // a new replica gets the files of another node
)

// ServesDeletions says whether deletions wait for a job. The files that it writes name the last applied record.
func (p Purpose) ServesDeletions() bool { return p == Compaction || p == Reindexing || p == Snapshot }

// Job is one piece of upkeep. Each function but Run may be nil.
type Job struct {
	Purpose Purpose
	// DelaysAppends says that appends may have to wait for a step, so the worker pauses after each (vfs.PauseAfter).
	DelaysAppends bool
	// Run does the work. It runs beside the bucket, so it must use nothing of the bucket that changes.
	Run func(*Pace) error
	// End lets the bucket use the result of Run, and may return a job that has to follow at once. Only the jobs of a
	// [Compactor] have it, and that calls it.
	End func(failed error) (next *Job, err error)
	// Abandon closes the files of a job that will not be ended. The worker calls it, and so does a bucket that is
	// closed, since the job may be in the mail.
	Abandon func()
	// Bytes returns how many bytes the job has produced so far, for reports of progress.
	Bytes func() int64

	pace Pace
	err  error // of Run
}

// Task returns the task in which Step calls Run. Whoever calls Step must stop it, unless the job gets done.
func (j *Job) Task() *task.Task {
	if j.pace.task == nil {
		j.pace.task = task.New(func(*task.Task) { j.err = j.Run(&j.pace) })
	}
	return j.pace.task
}

// Step lets Run go through about n more bytes. Once Run has returned, done is true and err is its result.
func (j *Job) Step(n int64) (done bool, err error) {
	j.pace = Pace{StepBytes: n, task: j.Task()}
	done = j.Task().Resume()
	return done, j.err
}

// Counted returns the sum of [Pace.Count] in the last step.
func (j *Job) Counted() int64 { return j.pace.counted }

// Pace divides the work of a job into steps.
type Pace struct {
	StepBytes int64 // the size of the present step

	spent   int64
	counted int64
	task    *task.Task // nil: the job never pauses
}

// Unpaced returns a pace at which work runs to its end on the caller's goroutine.
func Unpaced() *Pace { return &Pace{StepBytes: 4 << 20} }

// Pause ends the present step, and returns in the next one.
func (p *Pace) Pause() {
	p.spent = 0
	if p.task != nil {
		p.task.Pause()
	}
}

// Left returns after how many more bytes Spend pauses.
func (p *Pace) Left() int64 { return p.StepBytes - p.spent }

// Spend notes work on some bytes, and pauses if that has used up the step.
func (p *Pace) Spend(bytes int64) (hasPaused bool) {
	p.spent += bytes
	if p.Left() > 0 {
		return false
	}
	p.Pause()
	return true
}

// Count notes bytes that have come from the disk or the network. Only those count towards the rate of the scrub and of
// transfers, whose steps may instead be spent on decompressing or checking.
func (p *Pace) Count(bytes int64) { p.counted += bytes }

// Repeat calls part once in each step, with the step's size, until it is done or fails.
func (p *Pace) Repeat(part func(n int64) (done bool, err error)) error {
	for {
		if done, err := part(p.StepBytes); done || err != nil {
			return err
		}
		p.Pause()
	}
}
