package backup_test

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"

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
		rules := wantStreams(t, to, map[string]string{"a": "ekk", "b": map[int]string{4: "ukk", 3: "tkk"}[buckets]})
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

// A backup has replaced a segment by the compacted one, and was killed before it copied the trim.
func TestUntil_TombstonesWithoutRecord(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 3)
	h.compact()
	until := &backup.Until{Time: h.pause()}
	h.append("b", 1)
	older, killed := h.sources(), h.sources()
	h.trim(2, "a")
	h.compact()
	files, err := storetest.Files(h.FS)
	must(t, err)
	name := inspect.SegmentPath(0, 1)
	must(t, killed[0].FS.Remove(name))
	file, err := killed[0].FS.Open(name, vfs.Write|vfs.Create)
	must(t, err)
	_, err = file.WriteAt([]byte(files[name]), 0)
	must(t, err, file.Close())

	p, to := restore(t, backup.PlanOptions{Until: until, Older: older}, killed...)
	wantStreams(t, to, map[string]string{"a": "kkk"})
	if p.Revised.Revived != 2 {
		t.Errorf("%d events are reported as back, want 2", p.Revised.Revived)
	}
	if lost := refusal[*backup.ContentError](t, backup.PlanOptions{Until: until}, killed); lost.Events != 2 {
		t.Errorf("%+v is lost", lost.Lost)
	}
	p, to = restore(t, backup.PlanOptions{Until: until, AcceptLoss: true}, killed...)
	wantStreams(t, to, map[string]string{"a": "eek"})
	if r := p.Revised; r.Revived != 2 || r.Lost.Events != 2 {
		t.Errorf("the report is %+v", r)
	}
}

// The log ends before the progress of a group, and the deletions between that and the moment stay in force.
func TestUntil_DeletionsBehindProgress(t *testing.T) {
	h := newHistory(t, 1)
	customer := h.append("customer", 2)
	h.append("session", 1)
	h.append("order", 2)
	behindEvents := deletion.MarkOf(h.record(0, deletion.Record{Kind: deletion.Hurry}))
	h.pause()
	must(t, h.SaveProgress(0, event.LatestPrefix+"group/g"))
	h.trim(2, "customer")
	h.expire("session")
	h.keep(event.Rule{Prefix: "order", MaxLength: 5})
	time := h.Now()
	next := h.append("order", 1)
	h.trim(3, "order")

	for _, until := range []*backup.Until{{Time: time}, {Before: &next.ID}} {
		for _, buckets := range []int{1, 2} {
			p, to := restore(t, backup.PlanOptions{Until: until, Buckets: buckets}, h.sources()...)
			trimmed := map[int]string{1: "u", 2: "t"}[buckets]
			rules := wantStreams(t, to, map[string]string{"customer": trimmed + trimmed, "session": trimmed, "order": "kk"})
			if len(rules) != 1 || len(p.Revised.Records) != 1 {
				t.Errorf("the policies are %v, and the report is %+v", rules, p.Revised)
			}
			log := readLogs(t, to)[0]
			if buckets == 1 && log.First(customer.Partition, event.StreamKey{Key: customer.Key, ID: "customer"}) != 2 {
				t.Error("the new log has no record of the trim")
			}
			// An expiry that names a place behind the end of the log would delete the next appends.
			if through := log.Expired("session"); buckets == 1 && (through == 0 || through >= behindEvents) {
				t.Errorf("the new log expires up to %x, and its events end at %x", through, behindEvents)
			}
		}
	}
}

// An operator takes the time of an undo from the server's log, which was written before the restore.
func TestUntil_RepeatedDeletionsKeepTheirCommitTimes(t *testing.T) {
	t.Run("the first records of the log", func(t *testing.T) { wantCommitTimesKept(t, newHistory(t, 1)) })
	t.Run("a log with commit times", func(t *testing.T) {
		h := newHistory(t, 1)
		h.record(0, deletion.Record{Kind: deletion.Hurry})
		wantCommitTimesKept(t, h)
	})
}

func wantCommitTimesKept(t *testing.T, h *history) {
	h.append("a", 2)
	h.append("b", 2)
	since := h.pause()
	must(t, h.SaveProgress(0, event.LatestPrefix+"group/g"))
	h.trim(1, "a")
	h.MoveClock(100)
	h.trim(1, "b")
	until := &backup.Until{Time: h.Now()}
	h.append("c", 1)
	trims := func(sources ...backup.Source) (times []int64) {
		p, _ := restore(t, backup.PlanOptions{Undo: &backup.Undo{Since: since}, Now: h.Now()}, sources...)
		for _, r := range p.Revised.Records {
			times = append(times, r.Time)
		}
		return times
	}
	want := trims(h.sources()...)
	if len(want) != 2 || want[0] == want[1] {
		t.Fatalf("the trims of the source have the times %v, want two different ones", want)
	}

	_, to := restore(t, backup.PlanOptions{Until: until, Now: h.Now()}, h.sources()...)
	if got := trims(backup.Source{Name: "restored", FS: to}); !slices.Equal(got, want) {
		t.Errorf("after the restore, the trims have the times %v, want %v", got, want)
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

// The ticks are a day ahead, and no event has a commit time.
func TestUntil_PointsConvertTheTime(t *testing.T) {
	const ahead = 86_400_000
	h := newHistory(t, 1)
	points := []archive.PointName{{Tick: (h.Now() + ahead) * 1e6, Time: h.Now()}}
	var times []int64
	for version := range event.Version(3) {
		h.SetTick((h.Now() + ahead + 1) * 1e6)
		_, err := h.AppendEvent(event.NewEvent{Stream: "a", Name: "Noted", Payload: payloadOf("a", version)})
		must(t, err)
		times = append(times, h.pause())
	}
	points = append(points, archive.PointName{Tick: (h.Now() + ahead) * 1e6, Time: h.Now()},
		archive.PointName{Tick: (h.Now() + ahead + 1) * 1e6})
	until := func(time int64) backup.PlanOptions {
		return backup.PlanOptions{Until: &backup.Until{Time: time, Points: points}}
	}
	for time, want := range map[int64]string{times[0]: "k", times[1]: "kk", h.Now(): "kkk"} {
		p, to := restore(t, until(time), h.sources()...)
		wantStreams(t, to, map[string]string{"a": want})
		if p.Revised.TickIsTime {
			t.Error("the report says that ticks were taken for times")
		}
	}
	if got := refusal[*backup.TimeError](t, until(h.Now()+1), h.sources()); !got.Late || got.Limit != h.Now() {
		t.Errorf("behind the last point: %+v", got)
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
	refusal[*backup.TimeError](t, backup.PlanOptions{Until: &backup.Until{Time: h.Now() - 1}}, h.sources())
	f(backup.Until{Before: &withoutTick.ID}, backup.ErrNoTicks)
	f(backup.Until{Before: &uuid.UUID{1}}, backup.ErrNoEvent)
}

// A clock at 1970 gives ticks near 0. The moment before an event then lies before 0, the time of no split.
func TestUntil_ClockAt1970IsNoSplit(t *testing.T) {
	h := newHistory(t, 1)
	h.SetTick(1)
	kept, err := h.AppendEvent(event.NewEvent{Stream: "a", Name: "Kept"})
	must(t, err)
	next, err := h.AppendEvent(event.NewEvent{Stream: "a", Name: "Cut"})
	must(t, err)
	p, _ := restore(t, backup.PlanOptions{Until: &backup.Until{Before: &next.ID}}, h.sources()...)
	if last := p.Revised.Last; last.ID != kept.ID {
		t.Errorf("the last event is %+v", last)
	}
}

// However unevenly the ticks advance, a moment keeps exactly the events up to its commit time, and names the last one.
func TestUntil_AtEachCommitTime(t *testing.T) {
	h, r := newHistory(t, 2), actor.NewRand(1)
	h.keep(event.Rule{})
	streams := h.streamPerBucket()
	var ids []uuid.UUID
	var times []int64
	tick := h.Now() * 1e6
	for range 12 {
		tick += pick[int64](r, 10, 1e6, 60e9)
		h.SetTick(tick)
		h.MoveClock(pick[int64](r, 0, 5000))
		w, err := h.AppendEvent(event.NewEvent{Stream: pick(r, streams...), Name: "Noted"})
		must(t, err)
		ids = append(ids, w.ID)
		times = append(times, h.Now())
	}
	for i := range len(ids) - 1 {
		for _, until := range []*backup.Until{{Time: times[i]}, {Time: times[i+1] - 1}, {Before: &ids[i+1]}} {
			p, err := backup.NewPlan(h.sources(), backup.PlanOptions{Until: until})
			must(t, err)
			if last := p.Revised.Last; last.ID != ids[i] || last.Time != times[i] || p.Revised.TickIsTime {
				t.Errorf("%+v: the last event is %+v, want that of %d", until, last, times[i])
			}
		}
	}
}

// The records of another bucket go by their commit times, so the tick of the event is converted: by its own commit
// time, or else by the nearest point. The ticks are a day ahead, and were two days ahead at the first point.
func TestUntil_BeforeAnEventOfAnotherBucket(t *testing.T) {
	const day = 86_400_000
	for _, hasCommitTime := range []bool{true, false} {
		h := newHistory(t, 2)
		streams := h.streamPerBucket()
		h.append(streams[0], 3)
		if hasCommitTime {
			h.record(1, deletion.Record{Kind: deletion.Upgrade})
		}
		h.trim(1, streams[0])
		h.SetTick((h.Now() + 1 + day) * 1e6)
		next, err := h.AppendEvent(event.NewEvent{Stream: streams[1], Name: "Cut"})
		must(t, err)
		h.trim(2, streams[0])
		until := &backup.Until{Before: &next.ID}
		if !hasCommitTime {
			if p, _ := restore(t, backup.PlanOptions{Until: until}, h.sources()...); !p.Revised.TickIsTime {
				t.Error("the report does not say that ticks were taken for times")
			}
			until.Points = []archive.PointName{
				{Tick: (h.Now() - 3*day) * 1e6, Time: h.Now() - 5*day}, {Tick: (h.Now() + day) * 1e6, Time: h.Now()},
			}
		}
		p, to := restore(t, backup.PlanOptions{Until: until}, h.sources()...)
		wantStreams(t, to, map[string]string{streams[0]: "ukk"})
		if p.Revised.TickIsTime {
			t.Error("the report says that ticks were taken for times")
		}
	}
}

// The erasures behind the moment must not reach the events that will be appended in place of those that are cut off.
func TestUntil_ErasesOnlyWhatStays(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 2)
	until := &backup.Until{Time: h.pause()}
	a, b := h.append("a", 1), h.append("b", 1)
	h.erase(a)
	h.trimAndErase(3, "a")
	h.trimAndErase(1, "b")
	p, to := restore(t, backup.PlanOptions{Until: until}, h.sources()...)
	wantStreams(t, to, map[string]string{"a": "tt"})
	log := readLogs(t, to)[0]
	if log.First(a.Partition, event.StreamKey{Key: a.Key, ID: "a"}) != 2 ||
		log.First(b.Partition, event.StreamKey{Key: b.Key, ID: "b"}) != 0 ||
		log.IsErased(deletion.Numbered{Partition: a.Partition, Sequence: a.Sequence}) || len(p.Revised.Records) != 1 {
		t.Errorf("the records are %+v", p.Revised.Records)
	}
}

// A later progress has replaced that of the moment. Another number of buckets has no groups, so it loses nothing.
func TestUntil_LosesACompactedProgress(t *testing.T) {
	h := newHistory(t, 1)
	g := &event.Group{Name: "g", ID: 1, Start: make([]event.Place, 1)}
	stream := group.ProgressStream(g)
	must(t, h.AppendOwn(0, group.CatalogStream, group.EncodeCatalog([]*event.Group{g})), h.SaveProgress(0, stream))
	h.append("a", 1)
	until := &backup.Until{Before: new(h.append("a", 1).ID)}
	h.record(0, deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{
		{Partition: 8, Stream: event.StreamKey{Key: route.HomeOf(stream), ID: stream}, Version: 1},
	}})
	h.compact()
	e := refusal[*backup.ContentError](t, backup.PlanOptions{Until: until}, h.sources())
	if !slices.Equal(e.Groups, []string{"g"}) {
		t.Errorf("%+v is lost", e.Lost)
	}
	restore(t, backup.PlanOptions{Until: until, Buckets: 2}, h.sources()...)
}
