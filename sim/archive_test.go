package sim

import (
	"runtime"
	"testing"
	"time"

	"sierradb/internal/testkit/slowtest"
)

// A run with an archive is as deterministic as any other, although its jobs are coroutines, and leaves none behind.
func TestArchive_SameRunAndNoLeak(t *testing.T) {
	goroutines := runtime.NumGoroutine()
	var restores uint64
	for seed := range slowtest.Size[uint64](4, 2) {
		p := NewPlan(seed + 1)
		p.AddArchive(true)
		parsed, err := ParsePlan(p.Text())
		if err != nil {
			t.Fatal(err)
		}
		first, second := Run(p, options(t)), Run(parsed, options(t))
		if first.Violation != nil || first.Hash != second.Hash {
			t.Errorf("seed %d has the hashes %x and %x: %v", p.Seed, first.Hash, second.Hash, first.Violation)
		}
		restores += first.Counters["restores from the archive"]
	}
	// The goroutine of a task ends a moment after it has handed control back.
	for end := time.Now().Add(time.Minute); runtime.NumGoroutine() > goroutines && time.Now().Before(end); {
		runtime.Gosched()
	}
	if left := runtime.NumGoroutine() - goroutines; left > 0 || restores == 0 {
		t.Errorf("the runs leave %d goroutines, and have restored the archive %d times", left, restores)
	}
}
