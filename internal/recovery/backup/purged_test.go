package backup_test

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/recovery/backup"
)

// purge does what EDELETED ... BACKUP does for all deletions so far.
func (h *history) purge() {
	h.t.Helper()
	for b := range event.BucketID(h.buckets) {
		mark := deletion.MarkOf(h.record(b, deletion.Record{Kind: deletion.Hurry}))
		h.record(b, deletion.Record{Kind: deletion.Purge, Archival: deletion.Archival{Purged: mark}})
	}
}

// wantPurged checks that a restore is refused only for the events that a purge keeps out.
func wantPurged(t *testing.T, o backup.PlanOptions, from []backup.Source, events uint64, streams ...string) {
	t.Helper()
	e := refusal[*backup.ContentError](t, o, from)
	if e.Purged != events || !slices.Equal(e.PurgedStreams, streams) || e.IsCompacted() ||
		!strings.Contains(e.Error(), "final") {
		t.Errorf("the refusal is %+v, expected %d purged events of %q", e.Lost, events, streams)
	}
}

func TestUndo_SparesPurged(t *testing.T) {
	h := newHistory(t, 1)
	for _, stream := range []string{"a-1", "a-2", "a-old", "b", "c"} {
		h.append(stream, 3)
	}
	older := h.sources()
	undo := &backup.Undo{Since: h.pause(), Prefix: "a-", Emptied: true}
	h.trim(1, "a-1", "b")
	h.trim(1, "c")
	h.expire("a-old")
	h.purge()
	nothing := refusal[*backup.NothingToUndoError](t, backup.PlanOptions{Undo: undo, Older: older}, h.sources())
	if len(nothing.Spared) != 2 || nothing.Spared[1].Kind != deletion.Expire || nothing.Unrelated != 1 {
		t.Errorf("the refusal is %+v", *nothing)
	}

	h.trim(2, "a-1", "a-2")
	uncompacted := h.sources()
	h.compact()
	for _, from := range [][]backup.Source{uncompacted, h.sources()} {
		o := backup.PlanOptions{Undo: undo, Older: older, Now: h.Now()}
		wantPurged(t, o, from, 4, "a-1", "a-old")
		o.AcceptLoss = true
		p, to := restore(t, o, from...)
		wantStreams(t, to, map[string]string{"a-1": "tkk", "a-2": "kkk", "a-old": "ttt", "b": "tkk", "c": "tkk"})
		want := []backup.Verdict{backup.SparedPurged, backup.SparedPurged, backup.Undone}
		if !slices.Equal(verdicts(p.Revised), want) || p.Revised.Revived != 3 {
			t.Errorf("the report is %+v", p.Revised)
		}
	}
}

func TestUntil_AppliesPurged(t *testing.T) {
	h := newHistory(t, 1)
	customer := h.append("customer", 2)
	h.append("order", 3)
	h.append("session", 1)
	older := h.sources()
	time := h.pause()
	next := h.append("customer", 2)
	h.append("newcomer", 1)
	h.append("session", 1)
	h.trim(3, "customer")
	h.trim(1, "newcomer")
	h.trim(1, "order")
	h.expire("session")
	h.purge()
	h.trim(2, "order")
	uncompacted := h.sources()
	h.compact()

	for _, buckets := range []int{1, 2} {
		for _, from := range [][]backup.Source{uncompacted, h.sources()} {
			o := backup.PlanOptions{Until: &backup.Until{Time: time}, Older: older, Buckets: buckets, Now: h.Now()}
			wantPurged(t, o, from, 4, "customer", "order", "session")
			o.AcceptLoss = true
			p, to := restore(t, o, from...)
			wantStreams(t, to, map[string]string{"customer": "tt", "order": "tkk", "session": "t"})
			want := append(slices.Repeat([]backup.Verdict{backup.SparedPurged}, 3), backup.Undone)
			if !slices.Equal(verdicts(p.Revised), want) {
				t.Errorf("the report is %+v", p.Revised)
			}
			// A higher first version would delete the next appends.
			first := readLogs(t, to)[0].First(customer.Partition, event.StreamKey{Key: customer.Key, ID: "customer"})
			if buckets == 1 && first != 2 {
				t.Errorf("the stream begins at version %d", first)
			}
		}
	}

	// What is purged does not count as compacted, although no source has it.
	h.purge()
	o := backup.PlanOptions{Until: &backup.Until{Before: &next.ID}}
	wantPurged(t, o, h.sources(), 6, "customer", "order", "session")
	o.AcceptLoss = true
	_, to := restore(t, o, h.sources()...)
	wantStreams(t, to, map[string]string{"customer": "ttt", "order": "ttk", "session": "t"})
}

// A copy of the archive from before a purge has the content, and no record that says so.
func TestUndo_PurgeOutlastsARestoreToAMoment(t *testing.T) {
	for _, isTrimLate := range []bool{false, true} {
		h := newHistory(t, 1)
		h.append("b", 2)
		since := h.pause()
		h.append("a", 3)
		copied, moment := h.archived(), h.pause()
		h.trim(2, "a")
		if !isTrimLate {
			moment = h.pause()
		}
		h.append("c", 1)
		h.purge()
		goBack := backup.PlanOptions{Until: &backup.Until{Time: moment}, AcceptLoss: true, Now: h.Now()}
		_, to := restore(t, goBack, h.archived()...)
		wantStreams(t, to, map[string]string{"a": "ttk", "b": "kk"})
		if got := readLogs(t, to)[0].Archival().Purged; got >= readLogs(t, h.FS)[0].Archival().Purged {
			t.Errorf("with a late trim %t, the purge covers future trims, up to %x", isTrimLate, got)
		}

		o := backup.PlanOptions{Undo: &backup.Undo{Since: since, Prefix: "a"}, Older: copied}
		spared := refusal[*backup.NothingToUndoError](t, o, []backup.Source{{FS: to}}).Spared
		if len(spared) != 1 || spared[0].Verdict != backup.SparedPurged {
			t.Errorf("with a late trim %t, the undo spares %+v, want that trim", isTrimLate, spared)
		}
	}
}

// A purge fails no restore unless it keeps out an event that would otherwise come back.
func TestRestore_EmptiedAndPurgedIsNoLoss(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a-customer", 2)
	h.append("a-order", 3)
	h.append("b", 1)
	time := h.pause()
	h.append("a-customer", 2)
	h.trim(3, "a-customer")
	h.trim(4, "a-customer")
	h.append("a-customer", 1)
	h.purge()
	h.trim(2, "a-order")

	_, to := restore(t, backup.PlanOptions{Until: &backup.Until{Time: time}}, h.sources()...)
	wantStreams(t, to, map[string]string{"a-customer": "tt", "a-order": "kkk", "b": "k"})
	o := backup.PlanOptions{Undo: &backup.Undo{Since: time, Prefix: "a-"}}
	_, to = restore(t, o, h.sources()...)
	wantStreams(t, to, map[string]string{"a-customer": "ttttk", "a-order": "kkk", "b": "k"})
	o.Undo.Emptied = true
	wantPurged(t, o, h.sources(), 4, "a-customer")
}

func TestUndo_PurgedExpiryWithShorterPrefix(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a-old", 2)
	time := h.pause()
	h.expire("a")
	h.purge()
	h.append("a-new", 2)
	h.append("a-other", 2)
	h.trim(1, "a-new")
	h.trim(1, "a-other")

	_, to := restore(t, backup.PlanOptions{Undo: &backup.Undo{Since: time, Prefix: "a-n"}}, h.sources()...)
	wantStreams(t, to, map[string]string{"a-old": "tt", "a-new": "kk", "a-other": "uk"})
	wantPurged(t, backup.PlanOptions{Undo: &backup.Undo{Since: time, Prefix: "a-o"}}, h.sources(), 2, "a-old")
}

// The marks of the old logs would cover deletions that the new logs get later.
func TestRebucket_LeavesOutArchiveRecords(t *testing.T) {
	h := newHistory(t, 2)
	h.append("a", 20)
	h.trim(18, "a")
	h.purge()
	h.record(0, deletion.Record{Kind: deletion.History, Archival: deletion.Archival{History: 7}})
	p, to := restore(t, backup.PlanOptions{Buckets: 3, Now: h.Now()}, h.sources()...)
	wantStreams(t, to, map[string]string{"a": "ttttttttttttttttttkk"})
	for b, log := range readLogs(t, to) {
		if archival := log.Archival(); archival != (deletion.Archival{}) || p.LeftGroups {
			t.Errorf("bucket %d has %+v; groups are left out: %v", b, archival, p.LeftGroups)
		}
	}
}
