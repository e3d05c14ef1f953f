package backup_test

import (
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/internal/recovery/backup"
)

// A stream counts as appended to from the first deletion that is undone, and not from a policy before that.
func TestUndo_NamesStreams(t *testing.T) {
	h := newHistory(t, 1)
	for _, stream := range []string{"c", "b", "a"} {
		h.append(stream, 2)
	}
	undo := &backup.Undo{Since: h.pause()}
	h.keep(event.Rule{MaxLength: 1})
	h.append("a", 1)
	h.trim(1, "c", "b")
	h.append("c", 1)
	h.append("b", 1)
	h.trim(1, "a")
	p, _ := restore(t, backup.PlanOptions{Undo: undo}, h.sources()...)
	if r := p.Revised; !slices.Equal(r.Streams, []string{"a", "b", "c"}) || !slices.Equal(r.Appended, []string{"b", "c"}) {
		t.Errorf("%q get events back, and %q have taken appends", r.Streams, r.Appended)
	}
}

// The time is the earliest one that an undo takes in. The last one of the logs is not behind their end.
func TestUndo_SinceTheTimeOfATrim(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 2)
	h.trim(1, "a")
	since := h.Now()
	_, to := restore(t, backup.PlanOptions{Undo: &backup.Undo{Since: since}}, h.sources()...)
	wantStreams(t, to, map[string]string{"a": "kk"})
	refusal[*backup.NothingToUndoError](t, backup.PlanOptions{Undo: &backup.Undo{Since: since, Prefix: "b"}}, h.sources())
}

func TestUndo_NamesAPolicyJustBefore(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 1)
	rule := event.Rule{Prefix: "a", MaxLength: 1}
	h.keep(event.Rule{Prefix: "b", MaxLength: 1})
	h.keep(event.Rule{Prefix: "ab"})
	h.keep(rule)
	o := backup.PlanOptions{Undo: &backup.Undo{Since: h.Now() + 1, Prefix: "a"}}
	if got := refusal[*backup.NothingToUndoError](t, o, h.sources()).JustBefore; got == nil || got.Rule != rule {
		t.Errorf("the refusal names %+v", got)
	}
}

// An undo of all streams leaves to each policy what is too old for that one. It is refused if nothing else is left.
func TestUndo_OfAllStreamsWithSeveralAges(t *testing.T) {
	h := newHistory(t, 1)
	h.keep(event.Rule{Prefix: "a", MaxAge: 15_000})
	h.keep(event.Rule{Prefix: "b", MaxAge: 25_000})
	for range 3 {
		h.append("a", 1)
		h.append("b", 1)
		h.pause()
	}
	undo := &backup.Undo{Since: h.Now()}
	h.expire("a")
	h.expire("b")
	_, to := restore(t, backup.PlanOptions{Undo: undo, Now: h.Now()}, h.sources()...)
	wantStreams(t, to, map[string]string{"a": "uuk", "b": "ukk"})
	if log := readLogs(t, to)[0]; log.Expired("a") == 0 || log.Expired("b") == 0 {
		t.Error("the policies cost a record for each stream")
	}
	refusal[*backup.PolicyError](t, backup.PlanOptions{Undo: undo, Now: h.Now() + 60_000}, h.sources())
}

// An expiry with a shorter prefix is in the way only if it has deleted an event with the prefix that was still there.
func TestUndo_WiderExpiryBehindAPurge(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a-old", 2)
	undo := &backup.Undo{Since: h.pause(), Prefix: "a-"}
	h.keep(event.Rule{Prefix: "a-", MaxLength: 9})
	h.trim(2, "a-old")
	h.purge()
	h.expire("a")
	h.append("a-new", 2)
	h.trim(1, "a-new")
	_, to := restore(t, backup.PlanOptions{Undo: undo}, h.sources()...)
	wantStreams(t, to, map[string]string{"a-old": "tt", "a-new": "kk"})
}

func TestUndo_NamesEachSharedTagOnce(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 2, "revived", "shared")
	h.append("a", 1, "earlier")
	undo := &backup.Undo{Since: h.pause()}
	h.trim(2, "a")
	later := h.append("a", 2, "earlier", "later", "shared")
	p, _ := restore(t, backup.PlanOptions{Undo: undo}, h.sources()...)
	want := []backup.SharedTag{{Partition: later.Partition, Name: "Noted", Tag: "shared"}}
	if !slices.Equal(p.Revised.SharedTags, want) {
		t.Errorf("the shared tags are %v", p.Revised.SharedTags)
	}
}
