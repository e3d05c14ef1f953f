package runner

import "sierradb/core/actor"

// loadsMax is how many loads of a node wait for the disk at the same time. Each takes a thread.
const loadsMax = 64

// startLoad makes the cold reads of an actor on another goroutine.
func (w *worker) startLoad(l actor.Load) {
	r := w.runner
	r.running.Go(func() {
		r.syncs.reads.run(l.Attempt.Misses(), func() {
			r.loads <- struct{}{}
			if !w.isGone() {
				l.Attempt.Load()
			}
			<-r.loads
		})
		w.post(actor.Event{Kind: actor.Loaded, Body: l.Body})
	})
}

func (w *worker) isGone() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.gone
}
