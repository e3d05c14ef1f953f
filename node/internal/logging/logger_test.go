package logging

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"sierradb/core/event"
	"sierradb/core/fact"
)

// TestEventLogger_Corruption: each read of a large corrupt range finds another corrupt place. One line is enough for
// all of them.
func TestEventLogger_Corruption(t *testing.T) {
	j, lines := New(nil, nil, 0), 0
	now := time.Unix(0, 0)
	for range 2 {
		for offset := range int64(1000) {
			if j.isNews(corruptPlace{"1.seg", offset}, now.Add(time.Duration(offset)*time.Millisecond)) {
				lines++
			}
		}
	}
	if lines != 1 {
		t.Errorf("1000 damaged places of a file make %d lines within a second, want 1", lines)
	}
	if !j.isNews(corruptPlace{"2.seg", 0}, now) {
		t.Error("damage of another file is not logged")
	}
	now = now.Add(corruptEvery)
	if j.isNews(corruptPlace{"1.seg", 0}, now) || !j.isNews(corruptPlace{"1.seg", 9}, now) {
		t.Error("later, a place is logged that was, or one is not that was not")
	}
}

func TestEventLogger_DeletionsFull(t *testing.T) {
	var log strings.Builder
	j := New(slog.New(slog.NewTextHandler(&log, nil)), nil, 0)
	for _, need := range []int64{0, 1001, 1002, 0, 1001} {
		j.memoryOutgrown(&fact.MemoryNeeded{Limit: 1000, DeletionsNeed: need})
	}
	if n := strings.Count(log.String(), "no further stream is trimmed"); n != 2 {
		t.Errorf("the limit was reached twice, and the log has %q", &log)
	}
}

func TestEventLogger_MemoryOutgrown(t *testing.T) {
	var log strings.Builder
	j := New(slog.New(slog.NewTextHandler(&log, nil)), nil, 0)
	for _, step := range []struct {
		indexes int64
		warns   bool
	}{{0, false}, {500, false}, {600, true}, {600, false}, {400, false}, {750, false}, {751, true}} {
		log.Reset()
		j.memoryOutgrown(&fact.MemoryNeeded{Limit: 1000, Indexes: step.indexes})
		if warns := strings.Contains(log.String(), "limits.memory"); warns != step.warns {
			t.Errorf("with indexes of %d bytes, the log has %q; a warning is due: %t", step.indexes, &log, step.warns)
		}
	}
}

// TestEventLogger_Amnesia: a graceful stop under load can leave the same files as a crash, so the log must not report a
// crash or corruption as a fact.
func TestEventLogger_Amnesia(t *testing.T) {
	for _, isPrecaution := range []bool{false, true} {
		var log strings.Builder
		New(slog.New(slog.NewTextHandler(&log, nil)), nil, 0).amnesia(&fact.Amnesia{Precaution: isPrecaution})
		if text := log.String(); !strings.Contains(text, "under load") || strings.Contains(text, "corruption") {
			t.Errorf("the log has %q", text)
		}
	}
}

type countingMeter struct {
	Meter
	leaders, repairs int
}

func (m *countingMeter) LeaderChanged() { m.leaders++ }
func (m *countingMeter) Repaired()      { m.repairs++ }

func TestEventLogger_CountsLeadersAndRepairs(t *testing.T) {
	m := new(countingMeter)
	j := New(slog.New(slog.DiscardHandler), m, 0)
	j.Observe(&fact.Leading{Reason: "no word from node 1"})
	j.Observe(&fact.Leading{}) // a replica that is alone
	j.Observe(&fact.Repaired{})
	j.Observe(&fact.Repaired{Failed: true})
	if m.leaders != 1 || m.repairs != 1 {
		t.Errorf("%d changes of leader and %d repairs are counted, want one of each", m.leaders, m.repairs)
	}
}

func TestEventLogger_Retention(t *testing.T) {
	var log strings.Builder
	j := New(slog.New(slog.NewTextHandler(&log, nil)), nil, 0)
	f := func(want string, fact any) {
		t.Helper()
		log.Reset()
		j.Observe(fact)
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has %q, want %q", &log, want)
		}
	}
	one := event.Rule{Prefix: "cart-1", MaxLength: 2, Exact: true}
	f("stream=cart-1 max_age_ms=0 max_length=2 streams=1 events=5", &fact.RuleApplied{Rule: one, Streams: 1, Events: 5})
	f("user=ada committed=2023-11-14T22:13:20.007Z\n", &fact.DeletionRecorded{User: "ada", Committed: 1_700_000_000_007})
	f("user=ada\n", &fact.DeletionRecorded{User: "ada"})
	f("compactions=1 events=7", &fact.Compacted{Segment: 3, Events: 7})
	f("format=5", &fact.FormatRaised{Format: 5})
}

type trimMeter struct {
	Meter
	events uint64
}

func (m *trimMeter) Trimmed(events uint64) { m.events += events }

func TestEventLogger_CountsTrimmedEvents(t *testing.T) {
	meter := new(trimMeter)
	j := New(slog.New(slog.DiscardHandler), meter, 0)
	j.Observe(&fact.RuleApplied{Events: 5})
	j.Observe(&fact.StreamTrimmed{Events: 2})
	if meter.events != 7 {
		t.Errorf("%d events are counted", meter.events)
	}
}

func TestEventLogger_GivesAReasonForNoLeader(t *testing.T) {
	var out strings.Builder
	New(slog.New(slog.NewTextHandler(&out, nil)), nil, 0).Observe(&fact.Leaderless{Buckets: 2})
	if !strings.Contains(out.String(), `reason="an election has not ended"`) {
		t.Errorf("the log has %q", &out)
	}
}
