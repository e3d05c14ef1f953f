package logging

import (
	"log/slog"
	"sync"
	"time"

	"sierradb/core/event"
)

// summaryEvery is how long the repetitions of routine work are summed up. Each bucket compacts and expires by itself,
// so single lines would crowd all others out of the log.
const summaryEvery = time.Minute

// A routine is a kind of work whose repetitions share a line.
type routine struct {
	message string
	rule    event.Rule // zero unless events expire
}

// routineWork is what a routine has done since its last line.
type routineWork struct {
	since   time.Time
	buckets map[event.BucketID]bool
	totals  []slog.Attr
}

// summaries logs the first occurrence of a routine at once, so that a wrong policy shows without delay, and from then
// on one line in each summaryEvery. Safe for concurrent use.
type summaries struct {
	log *slog.Logger

	mu     sync.Mutex
	recent map[routine]*routineWork // has a routine while a timer is set for it
}

// add counts an occurrence. Of its figures, those of the kind Uint64 are summed, the commit time is the earliest, and
// the others keep their last value.
func (s *summaries) add(r routine, bucket event.BucketID, figures ...slog.Attr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	work, isRecent := s.recent[r]
	if !isRecent {
		work = new(routineWork)
		s.recent[r] = work
	}
	if work.buckets == nil {
		work.since = time.Now()
		work.buckets = make(map[event.BucketID]bool)
	}
	work.buckets[bucket] = true
	for i, total := range work.totals {
		if total.Value.Kind() == slog.KindUint64 {
			figures[i].Value = slog.Uint64Value(total.Value.Uint64() + figures[i].Value.Uint64())
		}
		areCommitTimes := total.Key == committedKey && figures[i].Key == committedKey
		if areCommitTimes && total.Value.Time().Before(figures[i].Value.Time()) {
			figures[i] = total
		}
	}
	work.totals = figures
	if !isRecent {
		s.endPeriod(r)
	}
}

// endPeriod logs the work of a routine and begins its next period, or drops a routine that has done nothing.
func (s *summaries) endPeriod(r routine) {
	if !s.write(r) {
		delete(s.recent, r)
		return
	}
	time.AfterFunc(summaryEvery, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.endPeriod(r)
	})
}

// write logs what a routine has done since its last line, and reports whether there was anything.
func (s *summaries) write(r routine) bool {
	work := s.recent[r]
	if work.buckets == nil {
		return false
	}
	var fields []any
	if r.rule.Limits() {
		scope := "prefix"
		if r.rule.Exact {
			scope = "stream"
		}
		fields = append(fields, scope, r.rule.Prefix, "max_age_ms", r.rule.MaxAge, "max_length", r.rule.MaxLength)
	}
	for _, total := range work.totals {
		fields = append(fields, total)
	}
	s.log.Info(r.message, append(fields, "buckets", len(work.buckets), "since", work.since.UTC())...)
	*work = routineWork{}
	return true
}

// Flush logs the routine work that is not logged yet. A node calls it when it stops.
func (j *EventLogger) Flush() {
	s := &j.summaries
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.recent {
		s.write(r)
	}
}
