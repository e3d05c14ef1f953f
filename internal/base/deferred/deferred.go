// Package deferred keeps syncs out of the steps of actors (rule S30). A function that would have to wait for the disk
// returns a [*Work] as its error instead. The actor runs that work as a barrier, and goes on when the barrier has
// ended.
//
// A bucket's gateway and its replica are one actor. If a step waited for a disk that hangs, the gateway could not send
// its clients' requests to other nodes instead. Each operation is still written only once: recovery and the tools call
// the same function, and wait for each sync.
//
// Reads and writes do happen inside steps, so a disk that blocks those holds up the node's clients. A step may also
// wait up to a second for a sync while the process is at its limit of open files.
package deferred

import (
	"errors"

	"sierradb/core/actor"
)

// Work is the part of an operation that waits for the disk.
type Work struct {
	// Run runs beside the actor, so it touches only the files and the copied values that it was given.
	Run func() error
	// Done runs in a step of the actor. It takes the result of Run, and returns that of the operation. It may be nil.
	Done func(error) error
}

// Error implements error.
func (*Work) Error() string { return "the operation has to wait for a sync" }

// Of returns the work that err asks for, or nil.
func Of(err error) *Work {
	if err == nil {
		return nil
	}
	var w *Work
	errors.As(err, &w)
	return w
}

// Then passes the result of an operation to next: at once, or when its deferred work has ended.
func Then(err error, next func(error) error) error {
	w := Of(err)
	if w == nil {
		return next(err)
	}
	return &Work{Run: w.Run, Done: func(err error) error { return next(w.End(err)) }}
}

// Wait returns the result of an operation, and runs its deferred work if there is any. It is for callers that may
// block.
func Wait(err error) error {
	if w := Of(err); w != nil {
		return w.End(w.Run())
	}
	return err
}

// Barrier returns the barrier that runs the work.
func (w *Work) Barrier(token uint64) actor.Barrier {
	return actor.Barrier{Token: token, Work: w.Run}
}

// End takes the result of that barrier, and returns the result of the operation.
func (w *Work) End(err error) error {
	if w.Done == nil {
		return err
	}
	return w.Done(err)
}
