package loop

import (
	"sync/atomic"
	"time"
)

// watch looks at a loop while that has work: whether a task is stuck, and whether files come from a disk.
type watch struct {
	running atomic.Bool
	cold    atomic.Int32 // for so many more looks
}

// coldLooks is how many looks a loop stays cold. The system counts a read when it begins, and a disk may take its time.
const coldLooks = 20

// While a loop has had fewer than busyTurns since the last look, and is in none, the next look comes after calmPause:
// each wakes a thread, which costs more than a request.
const calmPause, busyTurns = 50 * time.Millisecond, 400

func (w *watch) start(l *Loop) {
	if !w.running.Load() && !w.running.Swap(true) {
		go w.run(l)
	}
}

func (w *watch) run(l *Loop) {
	for turns, blocks, pause := l.turns.Load(), blocksRead(), calmPause; ; {
		time.Sleep(pause)
		turnsBefore, blocksBefore := turns, blocks
		turns, blocks = l.turns.Load(), blocksRead()
		w.cold.Store(max(w.cold.Load()-1, 0))
		if blocks != blocksBefore {
			w.cold.Store(coldLooks)
		}
		pause = calmPause
		if turns%2 == 1 || turns-turnsBefore > busyTurns {
			pause = patience
		}
		switch {
		case turns != turnsBefore:
		case turns%2 == 1:
			Turn{l, turns}.Leave()
		case w.cold.Load() > 0: // such a loop may get no task that would start the watch again
		default:
			// A task that has begun just now may have found the watch running.
			w.running.Store(false)
			if l.turns.Load() == turns || w.running.Swap(true) {
				return
			}
		}
	}
}

// Cold reports whether the process has had to ask a disk for a file a moment ago. Then even small reads should not be
// made on the loop: there they would wait for the disk one after the other.
func (l *Loop) Cold() bool { return l.watch.cold.Load() > 0 }
