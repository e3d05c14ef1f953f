package backup_test

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

func verdicts(r *backup.Revised) (list []backup.Verdict) {
	for _, record := range r.Records {
		list = append(list, record.Verdict)
	}
	return list
}

func TestUndo_BringsBackCompactedEvents(t *testing.T) {
	h := newHistory(t, 2)
	h.append("order-1", 1, "seat:12a")
	erased := h.append("order-1", 2)
	h.append("order-1", 1)
	h.append("order-2", 14)
	h.append("order-3", 2)
	h.append("session-1", 3)
	h.trim(1, "order-2")
	older := h.sources()
	undo := &backup.Undo{Since: h.pause(), Prefix: "order-"}
	h.erase(erased)
	h.trim(4, "order-2")
	h.trim(3, "order-1")
	h.trim(2, "order-3")
	h.trim(2, "session-1")
	h.append("order-1", 1, "seat:12a", "other")
	h.compact()

	want := map[string]string{"order-1": "kkekk", "order-2": "tkkkkkkkkkkkkk", "order-3": "tt", "session-1": "ttk"}
	for _, buckets := range []int{3, 2} {
		if buckets == 2 { // with the same buckets, the trimmed events keep their content
			want = map[string]string{"order-1": "kkekk", "order-2": "ukkkkkkkkkkkkk", "order-3": "uu", "session-1": "uuk"}
		}
		p, to := restore(t, backup.PlanOptions{Undo: undo, Older: older, Buckets: buckets}, h.sources()...)
		wantStreams(t, to, want)
		r := p.Revised
		wantVerdicts := []backup.Verdict{backup.SparedErasure, backup.Undone, backup.Undone, backup.SparedEmptying}
		shared := backup.SharedTag{Partition: erased.Partition, Name: "Noted", Tag: "seat:12a"}
		if !slices.Equal(verdicts(r), wantVerdicts) || r.Unrelated != 1 || r.Revived != 6 ||
			!slices.Equal(r.Appended, []string{"order-1"}) || !slices.Equal(r.SharedTags, []backup.SharedTag{shared}) {
			t.Errorf("the report is %+v", r)
		}
	}

	lost := refusal[*backup.ContentError](t, backup.PlanOptions{Undo: undo}, h.sources())
	if lost.Events != 5 || !slices.Equal(lost.Streams, []string{"order-1", "order-2"}) {
		t.Errorf("%+v is lost", lost.Lost)
	}
	_, to := restore(t, backup.PlanOptions{Undo: undo, AcceptLoss: true}, h.sources()...)
	wantStreams(t, to,
		map[string]string{"order-1": "eeekk", "order-2": "teeekkkkkkkkkk", "order-3": "tt", "session-1": "ttk"})

	undo.Emptied = true
	want["order-3"] = "kk"
	_, to = restore(t, backup.PlanOptions{Undo: undo, Older: older}, h.sources()...)
	wantStreams(t, to, want)
}

// Clients check a stream with a trim that deletes nothing, before they erase its snapshots.
func TestRevised_OmitsTrimsThatBringNothingBack(t *testing.T) {
	h := newHistory(t, 1)
	h.append("order", 2)
	h.append("customer", 2)
	since := h.pause()
	w := h.append("customer", 1)
	h.trim(0, "customer")
	h.record(0, deletion.Record{Kind: deletion.TrimErase, Firsts: []deletion.First{
		{Partition: w.Partition, Stream: event.StreamKey{Key: w.Key, ID: "customer"}, Version: 3},
	}})
	h.trim(3, "customer")
	h.trim(1, "order")
	for _, o := range []backup.PlanOptions{
		{Undo: &backup.Undo{Since: since, Emptied: true}}, {Until: &backup.Until{Before: &w.ID}},
	} {
		p, _ := restore(t, o, h.sources()...)
		if !slices.Equal(verdicts(p.Revised), []backup.Verdict{backup.SparedErasure, backup.Undone}) ||
			p.Revised.Records[1].Firsts[0].Stream.ID != "order" {
			t.Errorf("the report is %+v", p.Revised)
		}
	}
}

// Each older source has only some of the events, and the first one is corrupt.
func TestUndo_SeveralOlderSources(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 3)
	first := h.sources()[0]
	undo := &backup.Undo{Since: h.pause()}
	h.expire("a")
	h.compact()
	h.append("a", 2)
	second := h.sources()[0]
	h.expire("a")
	h.compact()
	corrupt := first.FS.(*vfs.Mem).Clone()
	must(t, corrupt.FlipBit(inspect.SegmentPath(0, 1), 200, 0))
	older := []backup.Source{{Name: "corrupt", FS: corrupt}, second, first}
	_, to := restore(t, backup.PlanOptions{Undo: undo, Older: older}, h.sources()...)
	wantStreams(t, to, map[string]string{"a": "kkkkk"})

	other, err := storetest.New(2, 1, 8)
	must(t, err, other.Close())
	for want, fs := range map[string]vfs.FS{"another database": other.FS, "there was a restore": to} {
		_, err := backup.NewPlan(h.sources(), backup.PlanOptions{Undo: undo, Older: []backup.Source{{FS: fs}}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestUndo_Policies(t *testing.T) {
	// f sets the length before the time, and others behind it. 0 removes the policy.
	f := func(before uint64, since []uint64, want uint64) {
		t.Helper()
		h := newHistory(t, 1)
		h.append("a", 3)
		h.keep(event.Rule{Prefix: "a", MaxLength: before})
		undo := &backup.Undo{Since: h.pause(), Prefix: "a"}
		for _, length := range since {
			h.keep(event.Rule{Prefix: "a", MaxLength: length})
		}
		h.trim(2, "a")
		_, to := restore(t, backup.PlanOptions{Undo: undo}, h.sources()...)
		rules := append(wantStreams(t, to, map[string]string{"a": "kkk"}), event.Rule{})
		if rules[0].MaxLength != want {
			t.Errorf("%d and then %v: the policies are %v, want the length %d", before, since, rules, want)
		}
	}
	f(0, []uint64{1}, 0)
	f(0, []uint64{1, 0}, 0)
	f(3, []uint64{1}, 3)
	f(2, []uint64{1, 0}, 0)
	f(2, []uint64{9, 1}, 9)
}

func TestUndo_RefusesWhatAPolicyWouldDeleteAgain(t *testing.T) {
	for _, rule := range []event.Rule{{MaxLength: 2}, {Prefix: "a", MaxAge: 9000}} {
		h := newHistory(t, 1)
		h.append("a", 3)
		h.keep(rule)
		undo := &backup.Undo{Since: h.pause(), Prefix: "a"}
		h.trim(2, "a")
		got := refusal[*backup.PolicyError](t, backup.PlanOptions{Undo: undo, Now: h.Now()}, h.sources())
		if got.Rule != rule || got.Stream != "a" {
			t.Errorf("%v: %v", rule, got)
		}
	}
}

func TestUndo_RefusesMixedRecords(t *testing.T) {
	h := newHistory(t, 1)
	h.append("order-1", 2)
	h.append("other-1", 2)
	h.append("other-2", 1)
	since := h.pause()
	h.trim(1, "order-1", "other-1")
	options := func(since int64, prefix string) backup.PlanOptions {
		return backup.PlanOptions{Undo: &backup.Undo{Since: since, Prefix: prefix}}
	}
	if got := refusal[*backup.MixedError](t, options(since, "order-"), h.sources()); got.Prefix != "o" {
		t.Errorf("the remedy is the prefix %q", got.Prefix)
	}
	since = h.pause()
	h.expire("other-")
	if got := refusal[*backup.MixedError](t, options(since, "other-2"), h.sources()); got.Prefix != "other-" {
		t.Errorf("the remedy is the prefix %q", got.Prefix)
	}
	// The expiry has deleted nothing of a stream that began behind it.
	h.append("other-3", 2)
	h.trim(1, "other-3")
	_, to := restore(t, options(since, "other-3"), h.sources()...)
	wantStreams(t, to, map[string]string{"order-1": "uk", "other-1": "uu", "other-2": "u", "other-3": "kk"})
}

func TestUndo_BadInput(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 30)
	since := h.pause()
	h.trim(1, "a")
	options := func(since int64, prefix string) backup.PlanOptions {
		return backup.PlanOptions{Undo: &backup.Undo{Since: since, Prefix: prefix}}
	}
	if got := refusal[*backup.TimeError](t, options(since-3_600_000, "a"), h.sources()); got.Late ||
		!strings.Contains(got.Error(), "before the beginning") {
		t.Errorf("an hour before the log: %+v", got)
	}
	if got := refusal[*backup.TimeError](t, options(h.Now()+9000, "a"), h.sources()); !got.Late || got.Limit != h.Now() {
		t.Errorf("behind the log: %+v", got)
	}
	if got := refusal[*backup.NothingToUndoError](t, options(since, "b"), h.sources()); got.Unrelated != 1 {
		t.Errorf("another prefix: %+v", got)
	}

	corrupt := h.FS.Clone()
	must(t, corrupt.FlipBit(inspect.SegmentPath(0, 2), 10, 0))
	_, to := restore(t, options(since, "a"), backup.Source{FS: corrupt}) // a header can be derived
	wantStreams(t, to, map[string]string{"a": strings.Repeat("k", 30)})
	must(t, corrupt.FlipBit(inspect.SegmentPath(0, 1), 1000, 0))
	refusal[*backup.LossError](t, options(since, "a"), []backup.Source{{FS: corrupt}})
}

// A running server compacts the events between the plan and the restore.
func TestUndo_CompactedMeanwhile(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 3)
	undo := &backup.Undo{Since: h.pause()}
	h.trim(2, "a")
	p, err := backup.NewPlan([]backup.Source{{FS: h.FS}}, backup.PlanOptions{Undo: undo})
	must(t, err)
	h.compact()
	to := newDisk()
	_, _, err = p.Restore(to, actor.NewRand(1), nil)
	if err == nil || !strings.Contains(err.Error(), "changed the log meanwhile") || len(to.Names()) > 0 {
		t.Errorf("%v, and there are %q", err, to.Names())
	}
}

// The restored server has compacted the other trim before its new archive got the events.
func TestUndo_TakesContentFromTheReplacedArchive(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 2)
	h.append("b", 2)
	erased := h.append("b", 1)
	h.append("b", 1)
	since := h.pause()
	h.trim(1, "a")
	h.trim(3, "b")
	moment := h.pause()
	h.append("c", 1)
	h.erase(erased)
	archive, directory := h.archived(), h.sources()
	undo := func(prefix string, older []backup.Source) backup.PlanOptions {
		return backup.PlanOptions{Undo: &backup.Undo{Since: since, Prefix: prefix}, Older: older}
	}
	compacted := func(o backup.PlanOptions) []backup.Source {
		o.Compact = true
		_, to := restore(t, o, archive...)
		return []backup.Source{{FS: to}}
	}
	first := compacted(undo("a", nil))
	refusal[*backup.ContentError](t, undo("b", nil), first)
	_, to := restore(t, undo("b", archive), first...)
	wantStreams(t, to, map[string]string{"a": "kk", "b": "kkek", "c": "k"})

	_, again := restore(t, backup.PlanOptions{}, first...)
	for want, sources := range map[string][2][]backup.Source{
		"it is not the archive":     {first, directory},
		"last restore has replaced": {{{FS: again}}, archive},
		"it has later erasures":     {compacted(backup.PlanOptions{Until: &backup.Until{Time: moment}}), archive},
	} {
		if _, err := backup.NewPlan(sources[0], undo("b", sources[1])); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The expiries of a policy that stays are no news, and cost no record for each stream.
func TestUndo_OfAllStreamsLeavesExpiries(t *testing.T) {
	h := newHistory(t, 1)
	rule := event.Rule{Prefix: "sensor-", MaxAge: 9000}
	h.keep(rule)
	h.append("order", 2)
	sensor := h.append("sensor-1", 2)
	undo := &backup.Undo{Since: h.pause()}
	h.trim(1, "order")
	h.expire("sensor-")
	h.pause()
	p, to := restore(t, backup.PlanOptions{Undo: undo, Now: h.Now()}, h.sources()...)
	wantStreams(t, to, map[string]string{"order": "kk", "sensor-1": "uu"})
	r := p.Revised
	if len(r.Records) != 1 || r.LeftDeleted != 2 || !slices.Equal(r.LeftTo, []event.Rule{rule}) ||
		!slices.Equal(r.Streams, []string{"order"}) {
		t.Errorf("the report is %+v", r)
	}
	if first := readLogs(t, to)[0].First(sensor.Partition, event.StreamKey{Key: sensor.Key, ID: "sensor-1"}); first > 0 {
		t.Errorf("a trim lets the stream begin at %d", first)
	}
}

// The line that a server logs for a deletion is a little later than the deletion.
func TestUndo_NamesADeletionJustBefore(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 4)
	h.append("b", 2)
	h.trim(1, "a")
	h.pause()
	h.trim(1, "b")
	h.trim(1, "a") // it deletes nothing
	h.trim(2, "a")
	missed := h.Now()
	o := backup.PlanOptions{Undo: &backup.Undo{Since: missed + 3, Prefix: "a"}}
	if got := refusal[*backup.NothingToUndoError](t, o, h.sources()).JustBefore; got == nil || got.Time != missed {
		t.Errorf("the refusal names %+v, want the trim of %d", got, missed)
	}
	later := h.pause()
	h.MoveClock(5)
	h.trim(3, "a")
	for since, isNamed := range map[int64]bool{missed + 3: true, missed: false, later + 1: false} {
		o.Undo.Since = since
		if p, _ := restore(t, o, h.sources()...); (p.Revised.JustBefore != nil) != isNamed {
			t.Errorf("an undo from %d ms after the trim names %+v", since-missed, p.Revised.JustBefore)
		}
	}
}

// The repeated record may have the index of the original, and the other bucket has nothing against the archive.
func TestUndo_RefusesAReplacedArchiveWithLaterRecords(t *testing.T) {
	for name, makeFinal := range map[string]func(*history, storetest.Written){
		"erasure": (*history).erase,
		"purge":   func(h *history, _ storetest.Written) { h.purge() },
	} {
		h := newHistory(t, 2)
		stream := "a"
		for h.append(stream, 2).Bucket != 0 {
			stream += "a"
		}
		since := h.pause()
		h.trim(1, stream)
		moment := h.pause()
		makeFinal(h, h.last[stream])
		archive := h.archived()
		_, to := restore(t, backup.PlanOptions{Until: &backup.Until{Time: moment}}, archive...)
		o := backup.PlanOptions{Undo: &backup.Undo{Since: since}, Older: archive}
		_, err := backup.NewPlan([]backup.Source{{FS: to}}, o)
		if err == nil || !strings.Contains(err.Error(), "it has later erasures or purges") {
			t.Errorf("with a later %s: %v", name, err)
		}
	}
}

// The log has lost the record of an erasure, and only the tombstone in an older source shows it.
func TestUndo_KeepsNoTrimmedContentThatAnOlderSourceHasErased(t *testing.T) {
	h, lost := newHistory(t, 1), newHistory(t, 1)
	erased := lost.append("a", 1)
	lost.erase(erased)
	lost.compact()
	h.append("a", 2)
	h.append("b", 2)
	older := append(lost.sources(), h.sources()...)
	undo := &backup.Undo{Since: h.pause(), Prefix: "b"}
	h.trim(1, "a")
	h.trim(1, "b")
	h.compact()
	_, to := restore(t, backup.PlanOptions{Undo: undo, Older: older}, h.sources()...)
	wantStreams(t, to, map[string]string{"a": "tk", "b": "kk"})
}

// The policy of one stream must not keep those deleted whose ids only begin with its id.
func TestUndo_OfAllStreamsTakesNoExactPolicyForAPrefix(t *testing.T) {
	h := newHistory(t, 1)
	h.keep(event.Rule{Prefix: "order-1", Exact: true, MaxAge: 9000})
	h.append("order-1", 2)
	h.append("order-10", 2)
	undo := &backup.Undo{Since: h.pause()}
	h.expire("order-")
	h.pause()
	_, to := restore(t, backup.PlanOptions{Undo: undo, Now: h.Now()}, h.sources()...)
	wantStreams(t, to, map[string]string{"order-1": "uu", "order-10": "kk"})
}

// A running server loses or replaces the end of its log between the plan and the restore.
func TestUndo_LogChangesMeanwhile(t *testing.T) {
	var stores []*vfs.Mem
	undo := new(backup.Undo)
	for _, streams := range [][]string{{"b"}, {"c"}, {}} {
		h := newHistory(t, 1)
		h.append("a", 3)
		undo.Since = h.pause()
		h.trim(2, "a")
		for _, stream := range streams {
			h.append(stream, 1)
		}
		stores = append(stores, h.FS)
	}
	for _, changed := range stores[1:] {
		from := &struct{ vfs.FS }{stores[0]}
		p, err := backup.NewPlan([]backup.Source{{FS: from}}, backup.PlanOptions{Undo: undo})
		must(t, err)
		from.FS = changed
		if _, _, err := p.Restore(newDisk(), actor.NewRand(1), nil); err == nil ||
			!strings.Contains(err.Error(), "changed the log meanwhile") {
			t.Errorf("the error is %v", err)
		}
	}
}

// Of several policies that stay, the strictest one decides which events would be deleted again.
func TestUndo_GoesByTheStrictestPolicy(t *testing.T) {
	for _, rules := range [][2]event.Rule{
		{{MaxLength: 9}, {Prefix: "a", MaxLength: 2}}, {{Prefix: "a", MaxLength: 9}, {MaxLength: 2}},
		{{MaxAge: 90_000}, {Prefix: "a", MaxAge: 9000}}, {{Prefix: "a", MaxAge: 90_000}, {MaxAge: 9000}},
		{{Prefix: "a", MaxAge: 90_000}, {MaxLength: 2}}, {{Prefix: "a", MaxLength: 9}, {MaxAge: 9000}},
	} {
		h := newHistory(t, 1)
		h.append("a", 3)
		h.keep(rules[0])
		h.keep(rules[1])
		undo := &backup.Undo{Since: h.pause(), Prefix: "a"}
		h.trim(2, "a")
		got := refusal[*backup.PolicyError](t, backup.PlanOptions{Undo: undo, Now: h.Now()}, h.sources())
		if got.Rule != rules[1] {
			t.Errorf("%v: %v", rules, got)
		}
	}
}

// An undo deletes nothing, so it spares each change of a policy that keeps an event which the old one would delete.
func TestUndo_SparesWhatLoosensAPolicy(t *testing.T) {
	const day = 86_400_000
	old := event.Rule{Prefix: "a", MaxAge: 2 * day, MaxLength: 20}
	for rule, want := range map[event.Rule]backup.Verdict{
		old: backup.Undone,
		{Prefix: "a", MaxAge: day, MaxLength: 10}:     backup.Undone,
		{Prefix: "b", MaxAge: day, MaxLength: 1}:      backup.Undone,
		{Prefix: "ab", MaxAge: 3 * day}:               backup.Undone,
		{Prefix: "a", MaxAge: 3 * day, MaxLength: 10}: backup.SparedLoosening,
		{Prefix: "a", MaxAge: day, MaxLength: 30}:     backup.SparedLoosening,
		{Prefix: "a", MaxLength: 10}:                  backup.SparedLoosening,
		{Prefix: "a", MaxAge: day}:                    backup.SparedLoosening,
	} {
		h := newHistory(t, 1)
		h.append("a", 3)
		h.keep(old)
		h.keep(event.Rule{Prefix: "b", MaxAge: day})
		undo := &backup.Undo{Since: h.pause()}
		h.keep(rule)
		h.trim(1, "a")
		if p, _ := restore(t, backup.PlanOptions{Undo: undo, Now: h.Now()}, h.sources()...); verdicts(p.Revised)[0] != want {
			t.Errorf("%v: the verdicts are %v, want %d first", rule, verdicts(p.Revised), want)
		}
	}
}

// The log of a cluster has entries that are no transactions. The new store begins above all their terms.
func TestRevised_OfACluster(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 3)
	time := h.pause()
	_, err := h.Change([]byte("another node"))
	must(t, err)
	h.trim(2, "a")
	h.append("b", 1)
	n := newCluster(t, []int{0}).Nodes[0]
	log := withTerms(entries(t, h.FS.Clone())[0], 9)
	must(t, n.Get(0, log, len(log)))
	voted := backUp(t, n)
	setFormat(t, voted[0].FS, 0) // as if the server had raised it after the plan was made
	state := segment.EncodeState(segment.Seed(n.Salt(), 0, 0), segment.State{Term: 12, Commit: uint64(len(log))})
	must(t, vfs.WriteFile(voted[0].FS, inspect.StatePath(0), state))
	for term, from := range map[uint64][]backup.Source{9: openArchive(t, ship(t, n.FS), archivefs.Options{}), 12: voted} {
		_, undone := restore(t, backup.PlanOptions{Undo: &backup.Undo{Since: time}}, from...)
		wantStreams(t, undone, map[string]string{"a": "kkk", "b": "k"})
		_, until := restore(t, backup.PlanOptions{Until: &backup.Until{Time: time}}, from...)
		wantStreams(t, until, map[string]string{"a": "kkk"})
		for _, fs := range []vfs.FS{undone, until} {
			if id := identityOf(t, fs); id.RestoredAt() != term || id.HasPeers() {
				t.Errorf("the identity is %+v, want the term %d", id, term)
			}
		}
	}
}

// A snapshot may be the only copy of a state, so it comes back with the events, unless it is erased.
func TestUndo_BringsBackExpiredSnapshots(t *testing.T) {
	const expired, erased = "snapshot-{order-1}", "snapshot-{order-2}"
	h := newHistory(t, 1)
	h.keep(event.Rule{Prefix: "snapshot-", MaxLength: 1})
	h.append("order-1", 2)
	h.append("order-2", 1)
	h.append(erased, 1)
	w := h.append(expired, 1)
	undo := &backup.Undo{Since: h.pause(), Prefix: "order-"}
	h.trimAndErase(1, erased)
	h.trimAndErase(1, "order-2")
	h.expire("order-")
	h.record(0, deletion.Record{
		Kind: deletion.Trim, OfSnapshots: true, Expiry: deletion.Expiry{Prefix: "order-"},
		Firsts: []deletion.First{{Partition: w.Partition, Stream: event.StreamKey{Key: w.Key, ID: expired}, Version: 1}},
	})
	h.append(expired, 1)
	_, to := restore(t, backup.PlanOptions{Undo: undo}, h.sources()...)
	wantStreams(t, to, map[string]string{"order-1": "kk", "order-2": "t", expired: "kk", erased: "t"})
}
