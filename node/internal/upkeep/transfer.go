package upkeep

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/internal/base/job"
	"sierradb/internal/base/task"
)

const (
	// TransferRequest asks a worker to do the Transfer in Body, or to cancel its transfer if Body is nil. It returns
	// once for each Transfer, with the bytes of the files as its Token, and with Err if there is no replica.
	TransferRequest actor.Kind = iota + 91
	// TransferProgress tells the gateway that the files have Token bytes so far. The gateway sends it back, and only then
	// gets the next one (rule S21).
	TransferProgress
)

const (
	// TransfersMax is how many transfers a node runs at the same time.
	TransfersMax = 2
	// transferBytes are read in one step.
	transferBytes = 4 << 20
	// A simulated store is so small that its transfer would end before anything else happens. So the simulator makes up
	// to slowStepsMax steps small, with a pause of slowPause before each.
	slowStepsMax, slowPause = 48, 200 * actor.Millisecond
)

// ErrCanceled ends a transfer that is no longer wanted.
var ErrCanceled = errors.New("the transfer was canceled")

// transferToken identifies the timer of the worker's present transfer.
func (w *Worker) transferToken() uint64 { return compactionToken + w.transfers }

func (w *Worker) beginTransfer(env *actor.Env, t *job.Job) {
	task.Add(env, t.Task())
	w.transfer = t
	w.transfers = w.transfers + 1
	w.slowSteps = 0
	for range slowStepsMax {
		if env.Hooks.Buggify("indexer/slow-transfer") {
			w.slowSteps++
		}
	}
	env.Tell(TransferPacerID, actor.Event{Kind: turnRequest, Body: w.transferToken()})
}

// awaitTurn sets the timer for the next step of a compaction, a transfer or the scrub.
func (w *Worker) awaitTurn(env *actor.Env, wait actor.Instant, token uint64) {
	if token == w.transferToken() && w.slowSteps > 0 {
		w.slowSteps, wait = w.slowSteps-1, wait+slowPause
	}
	if token == compactionToken {
		w.Activity.note(w.Bucket, env.Now+wait)
	}
	env.After(wait, token)
}

// transferOn does a step of the transfer.
func (w *Worker) transferOn(env *actor.Env) {
	n := int64(transferBytes)
	if w.slowSteps > 0 || env.Hooks.Buggify("indexer/small-steps") {
		n = 1 + int64(env.Rand.Intn(4096))
	}
	done, err := w.transfer.Step(n)
	if !w.progressTold {
		w.progressTold = true
		env.Tell(replicaID(w.Bucket), actor.Event{Kind: TransferProgress, Token: uint64(w.transfer.Bytes())})
	}
	env.Tell(TransferPacerID, actor.Event{Kind: turnTaken, Token: uint64(w.transfer.Counted())})
	if done || err != nil {
		w.endTransfer(env, err)
		return
	}
	env.Tell(TransferPacerID, actor.Event{Kind: turnRequest, Body: w.transferToken()})
}

func (w *Worker) endTransfer(env *actor.Env, err error) {
	if w.transfer == nil {
		return
	}
	bytes := uint64(w.transfer.Bytes())
	w.transfer.Task().Stop()
	w.transfer.Abandon()
	w.transfer, w.slowSteps = nil, 0
	env.Tell(TransferPacerID, actor.Event{Kind: turnsEnded})
	env.Tell(replicaID(w.Bucket), actor.Event{Kind: TransferRequest, Token: bytes, Err: err})
}
