package backup_test

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/backup"
	"sierradb/core/deletion"
	"sierradb/core/event"

	"github.com/google/uuid"
)

func TestUntil_EndsAllBucketsAtOneMoment(t *testing.T) {
	h := newHistory(t, 4) // some buckets have no event, so that their records have no tick
	erased := h.append("a", 1)
	h.append("a", 2)
	h.append("b", 2)
	h.trim(1, "b")
	last := h.append("b", 1)
	older := h.sources()
	time := h.pause()
	h.keep(event.Rule{MaxLength: 1})
	h.erase(erased)
	h.trim(3, "a")
	next := h.append("b", 1)
	h.erase(h.append("a", 1))
	h.compact()

	for _, buckets := range []int{4, 3} {
		o := backup.PlanOptions{Until: &backup.Until{Time: time}, Older: older, Buckets: buckets, Now: h.Now()}
		p, to := restore(t, o, h.sources()...)
		rules := wantStreams(t, to, map[string]string{"a": "ekk", "b": "tkk"})
		want := append(slices.Repeat([]backup.Verdict{backup.Undone}, 4), backup.SparedErasure, backup.Undone)
		if r := p.Revised; len(rules) > 0 || r.Last.ID != last.ID || r.TickIsTime || !slices.Equal(verdicts(r), want) {
			t.Errorf("the policies are %v, and the report is %+v", rules, r)
		}
		if buckets == 4 && !readLogs(t, to)[erased.Bucket].IsErased(deletion.Numbered{Partition: erased.Partition}) {
			t.Error("the new log has no record of the later erasure")
		}
	}
	refusal[*backup.ContentError](t, backup.PlanOptions{Until: &backup.Until{Time: time}}, h.sources())

	_, to := restore(t, backup.PlanOptions{Until: &backup.Until{Before: &next.ID}}, h.sources()...)
	if rules := wantStreams(t, to, map[string]string{"a": "ttt", "b": "tkk"}); len(rules) != 1 {
		t.Errorf("just before the event, the policies are %v", rules)
	}
}

// The ticks are a day ahead of the commit times, and stand still while the server is stopped.
func TestUntil_TicksAreAhead(t *testing.T) {
	h := newHistory(t, 1)
	h.record(0, deletion.Record{Kind: deletion.Upgrade})
	h.SetTick((h.Now() + 86_400_000) * 1e6)
	var times []int64
	for version := range event.Version(3) {
		_, err := h.AppendEvent(event.NewEvent{Stream: "a", Name: "Noted", Payload: payloadOf("a", version)})
		must(t, err)
		times = append(times, h.pause())
	}
	for time, want := range map[int64]string{times[0] - 1000: "k", times[0] + 1000: "k", times[1]: "kk"} {
		_, to := restore(t, backup.PlanOptions{Until: &backup.Until{Time: time}}, h.sources()...)
		wantStreams(t, to, map[string]string{"a": want})
	}
}

func TestUntil_WithoutCommitTimes(t *testing.T) {
	h := newHistory(t, 2)
	begin := h.Now()
	h.append("a", 2)
	time := h.Now()
	h.append("a", 1)
	until := func(time int64) backup.PlanOptions { return backup.PlanOptions{Until: &backup.Until{Time: time}} }
	p, to := restore(t, until(time), h.sources()...)
	wantStreams(t, to, map[string]string{"a": "kk"})
	if !p.Revised.TickIsTime {
		t.Error("the report does not say that ticks were taken for times")
	}
	if got := refusal[*backup.TimeError](t, until(begin), h.sources()); got.Late || got.Limit != begin+1 {
		t.Errorf("before the log: %+v", got)
	}
	for _, late := range []int64{h.Now() + 1, event.TimestampMax} {
		if got := refusal[*backup.TimeError](t, until(late), h.sources()); !got.Late || got.Limit != h.Now() {
			t.Errorf("behind the log: %+v", got)
		}
	}
}

func TestUntil_NoMoment(t *testing.T) {
	h := newHistory(t, 1)
	f := func(u backup.Until, want error) {
		t.Helper()
		if _, err := backup.NewPlan(h.sources(), backup.PlanOptions{Until: &u}); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", u, err, want)
		}
	}
	withoutTick, err := h.AppendEvent(event.NewEvent{Stream: "old", Name: "Noted"})
	must(t, err)
	f(backup.Until{Time: h.Now()}, backup.ErrNoTicks)
	h.append("a", 1)
	f(backup.Until{Before: &withoutTick.ID}, backup.ErrNoTicks)
	f(backup.Until{Before: &uuid.UUID{1}}, backup.ErrNoEvent)
}
