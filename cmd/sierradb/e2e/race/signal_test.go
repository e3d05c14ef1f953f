package race

import (
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// TestSIGTERM_Drains ends a server while it is written to. What it answered is
// stored, and it leaves with exit code 0.
func TestSIGTERM_Drains(t *testing.T) {
	s := e2e.Start(t, "", "--config", e2e.WriteConfig(t, e2e.SmallSegments))
	l := e2e.NewLedger()
	var counter atomic.Int64
	var writers []*e2e.Writer
	var wg sync.WaitGroup
	for i := range 3 {
		w := &e2e.Writer{Number: i, C: e2e.Dial(t, s.Addr), Next: make(map[e2e.StreamName]int64),
			Counter: func() int { return int(counter.Add(1)) }}
		writers = append(writers, w)
		wg.Go(func() { w.Run(func() bool { return true }) })
	}
	// A writer sends its next pipeline only when the last one is answered. That has fewer than 8 numbers for each command.
	e2e.Eventually(t, "a pipeline is answered", func() bool { return counter.Load() > 3*8*e2e.PipelineMax })
	s.Signal(syscall.SIGTERM)
	if code := s.ExitCode(t); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
	wg.Wait()
	for _, w := range writers {
		if w.Err != nil {
			t.Errorf("writer %d: %v", w.Number, w.Err)
		}
		l.Add(w.Sent)
	}
	if l.Acked() == 0 {
		t.Fatal("nothing was acknowledged before the signal")
	}
	again := s.Restart(t)
	d, err := e2e.DumpStore(e2e.Dial(t, again.Addr), e2e.DefaultPartitions)
	if err != nil {
		t.Fatal(err)
	}
	if faults := l.Check(d); len(faults) > 0 {
		t.Errorf("%d faults\n%s", len(faults), e2e.First(faults))
	}
	t.Logf("%d events acknowledged, %d of unknown fate", l.Acked(), len(l.ByID)-l.Acked())
}
