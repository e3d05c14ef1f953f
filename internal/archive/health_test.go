package archive_test

import (
	"testing"

	"sierradb/core/event"
	"sierradb/internal/archive"
)

func TestCondition_OKNeedsAPoint(t *testing.T) {
	r := newRig(t, 1)
	r.want(event.ArchiveUnknown, "")
	r.store.refused = []string{"put log"}
	r.grow()
	r.want(event.ArchiveFilling, "bucket 0: node 2: ")
	r.store.refused = nil
	r.grow()
	r.want(event.ArchiveOK, "")
}

func TestCondition_UnreadableObjects(t *testing.T) {
	for name, spoil := range map[string]func(*refusingStore){
		"cold in the listing": func(s *refusingStore) { s.isCold = true },
		"pieces refused":      func(s *refusingStore) { s.refused = []string{"get log"} },
		"points refused":      func(s *refusingStore) { s.refused = []string{"get points"} },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 2)
			r.grow()
			spoil(&r.store)
			r.pass(rigListEvery)
			r.want(event.ArchiveBroken, "node 2: the object")
			if r.ask.IsFailing() {
				t.Error("a stop would not wait for its point")
			}
			r.store.isCold, r.store.refused = false, nil
			r.pass(rigCheckEvery + r.o.Interval)
			r.want(event.ArchiveOK, "")
		})
	}
}

// The loss is noticed long before the next periodic listing.
func TestCondition_AllObjectsAreLost(t *testing.T) {
	r := newRig(t, 2)
	r.grow()
	for _, name := range r.store.Names() {
		must(t, r.store.Delete(name))
	}
	r.store.refused = []string{"put log"}
	r.pass(rigCheckEvery + r.o.Interval)
	r.want(event.ArchiveBroken, "is missing", event.ArchiveLost)
	r.store.refused = nil
	r.pass(rigCheckEvery)
	r.want(event.ArchiveOK, "", event.ArchiveLost)
	if names := r.store.Names(); r.lost != len(names) {
		t.Errorf("%d objects are counted as lost, and %q were written again", r.lost, names)
	}
}

func TestCondition_OutlastsAChangeOfLeader(t *testing.T) {
	r := newRig(t, 1)
	r.grow()
	r.changeLeader()
	for range 16 {
		r.want(event.ArchiveOK, "")
		r.pass(1)
	}
}

func TestCondition_IsEmptyBesideAnOlderLeader(t *testing.T) {
	r := newRig(t, 1)
	r.grow()
	r.writer.Take(&archive.Report{Buckets: []archive.Progress{{Term: 2}}}, r.now)
	r.stepWriter()
	r.want("", "")
}

func TestProgress_FlawIsAnErrorForAnOlderWriter(t *testing.T) {
	f := func(asked event.ArchiveCondition, failure, want string) {
		t.Helper()
		p := archive.Progress{Err: failure, Verdict: archive.Verdict{Condition: event.ArchiveBroken, Flaw: "cold"}}
		p.FitTo(&archive.Ask{State: event.ArchiveState{Condition: asked}})
		if p.Err != want {
			t.Errorf("the error is %q, expected %q", p.Err, want)
		}
	}
	f("", "", "cold")
	f("", "full", "full")
	f(event.ArchiveOK, "", "")
}

func TestWarnings_AreNoErrors(t *testing.T) {
	for _, refused := range []string{"delete log", "delete points"} {
		r := newRig(t, 5)
		r.store.refused, r.store.hasVersions = []string{refused}, true
		r.grow()
		r.want(event.ArchiveOK, "", event.ArchiveLocked, event.ArchiveVersions)
		r.store.refused = nil
		r.grow()
		r.want(event.ArchiveOK, "", event.ArchiveVersions)
	}
}
