package runner

import (
	"testing"
	"time"
)

func TestLoadPace_YieldsToSlowSyncs(t *testing.T) {
	const calm, slow = time.Millisecond, 5 * time.Millisecond
	var p loadPace
	now := time.Unix(1, 0)
	// f lets some syncs pass beside loads, and then eight loads end at once.
	f := func(when string, syncs int, took time.Duration, isDelayed bool) {
		t.Helper()
		for range syncs {
			now = now.Add(10 * time.Millisecond)
			p.delay(now, 1, time.Millisecond)
			p.noteSync(now, took, took)
		}
		var last time.Duration
		for range 8 {
			last = p.delay(now, 1, time.Millisecond)
		}
		if isDelayed && last < 28*time.Millisecond || !isDelayed && last > 0 {
			t.Errorf("%s, the last load is delayed by %v", when, last)
		}
	}
	p.noteSync(now, calm, calm)
	f("while syncs keep their time", 50, calm, false)
	f("when syncs have become slow", 5, slow, true)
	now = now.Add(2 * pacedFor)
	f("without appends", 0, 0, false)
	f("when syncs are quick again", 600, calm, false)
	f("when syncs are slow whatever the readers do", 700, slow, false)
}
