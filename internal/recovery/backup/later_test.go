package backup_test

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

func TestRestore_RepeatsTheErasuresOfALaterArchive(t *testing.T) {
	h := newHistory(t, 2)
	erased := h.append("a", 2)
	h.append("a", 1)
	h.append("b", 2)
	h.append("c", 2)
	since := h.pause()
	h.trim(1, "c")
	h.trim(1, "b")
	moment := h.pause()
	h.append("d", 1)
	earlier := h.archived()
	h.erase(erased)
	h.append("b", 1)
	h.trimAndErase(3, "b")
	h.trim(2, "c")
	later := h.archived()

	p, to := restore(t, backup.PlanOptions{Later: later}, earlier...)
	wantStreams(t, to, map[string]string{"a": "kek", "b": "tt", "c": "uk", "d": "k"})
	if p.ErasedLater != 3 {
		t.Errorf("%d events are erased again", p.ErasedLater)
	}
	_, to = restore(t, backup.PlanOptions{Later: later, Undo: &backup.Undo{Since: since}}, earlier...)
	wantStreams(t, to, map[string]string{"a": "kek", "b": "tt", "c": "kk", "d": "k"})
	_, to = restore(t, backup.PlanOptions{Later: later, Until: &backup.Until{Time: moment}}, earlier...)
	wantStreams(t, to, map[string]string{"a": "kek", "b": "tt", "c": "uk"})

	// Without further erasures, the restore is a plain one.
	if p, _ := restore(t, backup.PlanOptions{Later: later}, later...); p.Revised != nil {
		t.Errorf("the restore revises %+v", p.Revised)
	}
}

// After a loss, another event may have the sequence of the erased one.
func TestRestore_ErasesNoOtherEventForALaterArchive(t *testing.T) {
	h, later := newHistory(t, 1), newHistory(t, 1)
	h.append("a", 1)
	later.pause()
	later.erase(later.append("a", 1))
	_, to := restore(t, backup.PlanOptions{Later: later.archived()}, h.archived()...)
	wantStreams(t, to, map[string]string{"a": "k"})
}

// splitArchive returns the plan of a split, and the archive of its result.
func splitArchive(t *testing.T, o backup.PlanOptions, from []backup.Source) (*backup.Plan, []backup.Source) {
	t.Helper()
	p, to := restore(t, o, from...)
	must(t, p.WhyNoSplit())
	return p, openArchive(t, ship(t, to), archivefs.Options{})
}

func TestRestore_RepeatsTheErasuresFromBeforeASplit(t *testing.T) {
	h := newHistory(t, 2)
	h.append("forgotten", 2)
	erased := h.append("erased", 1)
	both := h.append("both", 1)
	h.append("trimmed", 2)
	first := h.archived()
	undo := &backup.Undo{Since: h.pause()}
	h.trim(1, "trimmed")
	h.erase(erased)
	h.erase(both)
	h.trim(1, "both")
	h.trimAndErase(2, "forgotten")
	second := h.archived()
	_, third := splitArchive(t, backup.PlanOptions{Buckets: 4}, second)
	_, fourth := splitArchive(t, backup.PlanOptions{Buckets: 8}, third)

	f := func(o backup.PlanOptions, from []backup.Source, both, trimmed string) {
		t.Helper()
		p, to := restore(t, o, from...)
		wantStreams(t, to, map[string]string{"forgotten": "tt", "erased": "e", "both": both, "trimmed": trimmed})
		if p.ErasesSplitTrims != (trimmed == "tk") {
			t.Errorf("the trims of a split count as erasures: %t", p.ErasesSplitTrims)
		}
	}
	f(backup.PlanOptions{Later: third}, first, "t", "tk")
	f(backup.PlanOptions{Later: slices.Concat(third, fourth)}, first, "t", "tk")
	f(backup.PlanOptions{Later: fourth}, first, "t", "tk")
	// The logs that were split tell trims from erasures, so that a wrong trim can still be undone.
	f(backup.PlanOptions{Later: slices.Concat(second, third, fourth)}, first, "e", "kk")
	undo.Prefix = "trimmed"
	f(backup.PlanOptions{Later: third, Undo: undo}, second, "t", "kk")
}

func TestSplit_RepeatsLaterErasures(t *testing.T) {
	h := splittable(t)
	erased := h.append("b", 1)
	h.append("c", 1)
	earlier := h.archived()
	h.erase(erased)
	h.trimAndErase(2, "a")
	want := map[string]string{"a": "ttk", "b": "e", "c": "k"}
	p, to := restore(t, backup.PlanOptions{Buckets: 8, Later: h.archived()}, earlier...)
	wantStreams(t, to, want)
	if p.WhyNoSplit() != nil || p.LeftGroups || p.ErasedLater != 3 {
		t.Errorf("%d events are erased, and the groups are left out: %t; %v", p.ErasedLater, p.LeftGroups, p.WhyNoSplit())
	}
	// The new store knows them as erasures when the archive in between is gone.
	_, to = restore(t, backup.PlanOptions{Later: openArchive(t, ship(t, to), archivefs.Options{})}, earlier...)
	wantStreams(t, to, want)
}

func TestUndo_TakesTheArchivesOfAllEarlierRestores(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 3)
	undo := &backup.Undo{Since: h.pause()}
	h.trim(2, "a")
	first := h.archived()
	_, second := restore(t, backup.PlanOptions{Compact: true}, first...)
	between := openArchive(t, ship(t, second), archivefs.Options{})
	_, third := restore(t, backup.PlanOptions{}, between...)
	from := backup.Source{FS: third}
	if _, err := backup.NewPlan([]backup.Source{from}, backup.PlanOptions{Undo: undo, Older: first}); err == nil {
		t.Error("the erasures of the archive in between are not checked")
	}
	_, to := restore(t, backup.PlanOptions{Undo: undo, Older: append(first, between...)}, from)
	wantStreams(t, to, map[string]string{"a": "kkk"})
}

// A running server may compact a segment for a trim that came after the first reading of the log.
func TestUndo_LeavesLaterTombstonesOfOtherStreams(t *testing.T) {
	h := newHistory(t, 1)
	h.append("log-1", 3)
	h.keep(event.Rule{Prefix: "log-", MaxLength: 1})
	h.append("filler", 20)
	h.append("a-1", 2)
	undo := &backup.Undo{Since: h.pause(), Prefix: "a-"}
	h.trim(1, "a-1")
	read := h.sources()
	h.trim(2, "log-1")
	h.compact()
	name := inspect.SegmentPath(0, 1)
	compacted, err := h.FS.ReadFile(name)
	must(t, err)
	must(t, vfs.WriteFile(read[0].FS, name, compacted))
	p, err := backup.NewPlan(read, backup.PlanOptions{Undo: undo})
	if err != nil || p.Revised.Revived != 1 {
		t.Fatalf("the plan is %+v: %v", p, err)
	}
}

func TestUntil_SaysThatItCutsOffAnErasure(t *testing.T) {
	h := newHistory(t, 1)
	erased := h.append("a", 2)
	until := &backup.Until{Time: h.pause()}
	h.append("b", 1)
	for _, want := range []bool{false, true} {
		if p, _ := restore(t, backup.PlanOptions{Until: until}, h.sources()...); p.Revised.CutsFinal != want {
			t.Errorf("the plan is %+v", p.Revised)
		}
		h.erase(erased)
	}
}

func TestRestore_KeepsErasuresApartFromTrimsWithOtherBuckets(t *testing.T) {
	h := newHistory(t, 2)
	h.append("partly", 3)
	both := h.append("both", 1)
	erased := h.append("erased", 1)
	h.trim(2, "partly")
	h.trimAndErase(1, "partly")
	h.erase(both)
	h.trim(1, "both")
	h.erase(erased)
	for _, buckets := range []int{1, 4} { // only the second one is a split
		_, to := restore(t, backup.PlanOptions{Buckets: buckets}, h.archived()...)
		id, _, err := core.ReadIdentity(to)
		must(t, err)
		erasures := deletion.NewState(id.Partitions)
		must(t, inspect.EachEvent(to, id, func(ev *event.Event) {
			if record, isErasure := inspect.ErasureOf(ev, id.Partitions); isErasure {
				erasures.Apply(&record)
			}
		}))
		var got []string
		must(t, inspect.EachEvent(to, id, func(ev *event.Event) {
			if erasures.HasErased(ev) {
				got = append(got, fmt.Sprint(ev.Stream, "@", ev.Version))
			}
		}))
		slices.Sort(got)
		if want := []string{"both@0", "erased@0", "partly@0"}; !slices.Equal(got, want) {
			t.Errorf("with %d buckets, records erase %q, want %q", buckets, got, want)
		}
	}
}

// The later store may have lost a snapshot, and so could not erase it with its events.
func TestRestore_ErasesTheSnapshotsThatALaterArchiveLacks(t *testing.T) {
	h := newHistory(t, 1)
	erased := h.append("a", 1)
	for _, stream := range []string{"b", "c", "d", "snapshot-{d}"} { // the last one has a program's own events
		h.append(stream, 2)
	}
	h.name = "Snapshot"
	for _, stream := range []string{"snapshot-{a}", "snapshot-{b}", "snapshot-{c}"} {
		h.append(stream, 2)
	}
	earlier := h.archived()
	h.erase(erased)
	h.trimAndErase(2, "b")
	h.trimAndErase(2, "d")
	_, to := restore(t, backup.PlanOptions{Later: h.archived()}, earlier...)
	wantStreams(t, to, map[string]string{
		"a": "e", "b": "tt", "c": "kk", "snapshot-{a}": "tt", "snapshot-{b}": "tt", "snapshot-{c}": "kk",
		"d": "tt", "snapshot-{d}": "kk",
	})
}
