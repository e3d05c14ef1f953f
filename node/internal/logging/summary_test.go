package logging

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/core/event"
	"sierradb/core/fact"
)

// logLines passes each line of a log to the test.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestEventLogger_SumsUpRoutineWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := make(logLines, 1000)
		j := New(slog.New(slog.NewTextHandler(lines, nil)), nil, 0)
		want := func(after time.Duration, parts ...string) {
			t.Helper()
			<-time.After(after)
			synctest.Wait()
			var log string
			for len(lines) > 0 {
				log += <-lines
			}
			for _, part := range parts {
				if !strings.Contains(log, part) {
					t.Errorf("the log lacks %q:\n%s", part, log)
				}
			}
			if n := strings.Count(log, "\n"); n != len(parts) {
				t.Errorf("the log has %d new lines, want %d:\n%s", n, len(parts), log)
			}
		}
		carts := event.Rule{Prefix: "cart-", MaxAge: 1000}
		for i := range 65 {
			bucket := event.BucketID(i % 32)
			j.Observe(&fact.Compacted{Bucket: bucket, Events: 10})
			j.Observe(&fact.Expired{Bucket: bucket, Rule: carts, Before: int64(i) * 1000})
			j.Observe(&fact.RuleApplied{Bucket: bucket, Rule: carts, Streams: 1, Events: 2})
		}
		want(summaryEvery-1, "compactions=1 events=10 buckets=1", "events expire", "streams=1 events=2 buckets=1")
		want(1, "compactions=64 events=640 buckets=32 since=2000-01-01T00:00:00", "streams=64 events=128 buckets=32",
			"prefix=cart- max_age_ms=1000 max_length=0 stored_before=1970-01-01T00:01:04.000Z buckets=32")

		j.Observe(&fact.RuleApplied{Rule: event.Rule{Prefix: "cart-1", MaxLength: 5, Exact: true}, Events: 3})
		want(0, "stream=cart-1 max_age_ms=0 max_length=5 streams=0 events=3")
		want(2 * summaryEvery)

		j.Observe(&fact.Compacted{Events: 7})
		j.Observe(&fact.Compacted{Events: 8})
		want(0, "events=7")
		j.Flush()
		want(2*summaryEvery, "events=8")
	})
}

func TestSummaries_KeepTheEarliestCommitTime(t *testing.T) {
	var log strings.Builder
	j := New(slog.New(slog.NewTextHandler(&log, nil)), nil, 0)
	for _, committed := range []int64{1, 4, 3, 5} { // the first one gets a line at once
		j.Observe(&fact.RuleApplied{Rule: event.Rule{MaxLength: 1}, Committed: committed})
		j.Observe(&fact.Expired{Rule: event.Rule{MaxAge: 1}, Committed: committed})
	}
	j.Flush()
	if got := log.String(); strings.Count(got, "committed=1970-01-01T00:00:00.003Z") != 2 {
		t.Errorf("the log has %s", got)
	}
}
