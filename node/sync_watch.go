package node

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"sierradb/core/actor"
)

const (
	// slowSync is how long a sync may take before the disk counts as slow.
	slowSync = time.Second
	// slowSyncMemory is how long a slow sync is reported after its end, and the pause between two warnings.
	slowSyncMemory = time.Minute
)

// syncWatch follows all syncs of a node's data directory. It is no actor, because a sync that hangs may block any of
// them. It is safe for concurrent use. A nil syncWatch has seen no sync.
type syncWatch struct {
	log *slog.Logger

	mu       sync.Mutex
	open     []openSync // by number
	timed    bool       // a timer will call look
	slowTook time.Duration
	slowEnd  time.Time // of the last slow sync, which took slowTook
	warnedAt time.Time
}

// openSync is a sync that has not ended. The zero value is a free place.
type openSync struct {
	name  string
	began time.Time
}

// SyncBegins implements [vfs.SyncWatcher].
func (w *syncWatch) SyncBegins(name string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	number := slices.Index(w.open, openSync{})
	if number < 0 {
		number = len(w.open)
		w.open = append(w.open, openSync{})
	}
	w.open[number] = openSync{name, time.Now()}
	if !w.timed {
		w.timed = true
		time.AfterFunc(slowSync, w.look)
	}
	return number
}

// SyncEnds implements [vfs.SyncWatcher].
func (w *syncWatch) SyncEnds(number int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := time.Since(w.open[number].began); took >= slowSync {
		w.slowTook, w.slowEnd = took, time.Now()
	}
	w.open[number] = openSync{}
}

// oldest returns the sync that has waited longest, if there is one. The caller holds w.mu.
func (w *syncWatch) oldest() (name string, waited time.Duration, ok bool) {
	var first openSync
	for _, s := range w.open {
		if !s.began.IsZero() && (first.began.IsZero() || s.began.Before(first.began)) {
			first = s
		}
	}
	if first.began.IsZero() {
		return "", 0, false
	}
	return first.name, time.Since(first.began), true
}

// look warns of a slow sync while that still waits, since it may never end.
func (w *syncWatch) look() {
	w.mu.Lock()
	name, waited, ok := w.oldest()
	w.timed = ok
	if ok {
		time.AfterFunc(slowSync-waited%slowSync, w.look)
	}
	warns := waited >= slowSync && (w.warnedAt.IsZero() || time.Since(w.warnedAt) >= slowSyncMemory)
	if warns {
		w.warnedAt = time.Now()
	}
	w.mu.Unlock()
	if warns { // without the lock, since the log may be on the same disk
		w.log.Warn("a sync is still waiting: the disk is slow or hangs", "file", name,
			"waited", waited.Round(time.Second).String())
	}
}

// times returns how long the oldest unfinished sync has waited. It also returns how long a slow sync takes or has
// lately taken, or 0 if there was none.
func (w *syncWatch) times() (waiting, slow actor.Instant) {
	if w == nil {
		return 0, 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	_, waited, _ := w.oldest()
	if time.Since(w.slowEnd) < slowSyncMemory {
		slow = actor.Instant(w.slowTook)
	}
	if waited >= slowSync {
		slow = max(slow, actor.Instant(waited))
	}
	return actor.Instant(waited), slow
}
