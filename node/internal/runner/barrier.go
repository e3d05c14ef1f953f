package runner

import (
	"sync/atomic"
	"time"

	"sierradb/core/actor"
	"sierradb/node/internal/loop"
)

const (
	// syncSlow is from when on syncs take too long for the sessions of a loop to wait for them.
	syncSlow = time.Millisecond
	// If a disk can sync in syncQuick, slower syncs show a busy machine. The loops of a cluster then wait for up to
	// syncSlowIfBusy, and for two syncs in a row: the messages that gather meanwhile share a round, which lowers the load.
	syncQuick      = 500 * time.Microsecond
	syncSlowIfBusy = 4 * time.Millisecond
)

// logSyncs is what is known of the barriers of replicas and of their journal.
type logSyncs struct {
	open  atomic.Int32 // asked for, and not done
	pace  pace
	reads coldReads

	onLoops, onGoroutines atomic.Int64 // how many have run there
}

// LogBarriers returns how many barriers of logs the event loops have run themselves, and how many ran on goroutines.
func (r *Runner) LogBarriers() (onLoops, onGoroutines int64) {
	return r.syncs.onLoops.Load(), r.syncs.onGoroutines.Load()
}

// begins counts a barrier that runs in a turn.
func (s *logSyncs) begins(turn loop.Turn) {
	if turn.Loop() != nil {
		s.onLoops.Add(1)
	} else {
		s.onGoroutines.Add(1)
	}
}

// ended notes how long a barrier took.
func (s *logSyncs) ended(took time.Duration) {
	s.open.Add(-1)
	s.pace.note(took)
	s.reads.noteSync(took, s.pace.usual())
}

// fitLoop reports whether a loop should wait for a sync itself. It does so for a single quick one, since handing it to
// another thread and hearing of its end would cost more. Several go to the disk side by side, except as syncQuick says.
func (s *logSyncs) fitLoop(inCluster bool) bool {
	if inCluster && s.pace.quickest() < syncQuick {
		return s.open.Load() <= 2 && s.pace.usual() < syncSlowIfBusy
	}
	return s.open.Load() <= 1 && s.pace.usual() < syncSlow
}

// barrier is a barrier that an actor has asked for.
type barrier struct {
	actor.Barrier
	of   *worker
	from *loop.Loop // that has handed it to a goroutine; else nil
}

// syncsLog says whether the barrier is the sync of a log. Work may take long, so no loop runs it.
func (b *barrier) syncsLog() bool {
	role := b.of.env.Self.Role
	return b.Work == nil && (role == actor.Replica || role == actor.Journal)
}

// startBarrier syncs files and directories in order, and reports once.
func (w *worker) startBarrier(of actor.Barrier) {
	b := &barrier{Barrier: of, of: w}
	w.runner.running.Add(1)
	if b.syncsLog() {
		w.runner.syncs.open.Add(1)
		if l := w.turn.Loop(); l != nil {
			l.Post(b, loop.Last)
			return
		}
	}
	go b.Run(loop.Turn{})
}

// Run implements [loop.Task].
func (b *barrier) Run(turn loop.Turn) {
	w, r := b.of, b.of.runner
	if turn.Loop() != nil && !r.syncs.fitLoop(w.home() != nil) {
		b.from = turn.Loop()
		go b.Run(loop.Turn{})
		return
	}
	defer r.running.Done()
	if b.syncsLog() {
		r.syncs.begins(turn)
	}
	began := time.Now()
	err := r.sync(b.Barrier)
	took := time.Since(began)
	if r.meter != nil && len(b.Files)+len(b.Dirs) > 0 {
		r.meter.Synced(took)
	}
	if b.syncsLog() {
		r.syncs.ended(took)
	}
	switch _, wake := w.enqueue(actor.Event{Kind: actor.BarrierDone, Token: b.Token, Err: err}); {
	case !wake:
	case turn.Loop() != nil:
		w.drain(turn)
	case w.isJournalOfFewBuckets() && b.from != nil && w.mayRunOn(b.from):
		b.from.Post(w, loop.Soon) // only a loop runs the journal's next turn after the buckets that it answers
	default:
		w.signal()
	}
}

func (r *Runner) sync(b actor.Barrier) error {
	for _, f := range b.Files {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	for _, dir := range b.Dirs {
		if err := r.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	if b.Work != nil {
		return b.Work()
	}
	return nil
}
