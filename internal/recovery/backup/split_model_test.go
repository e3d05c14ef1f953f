package backup_test

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
	"sierradb/internal/base/split"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// A placedEvent is an event with its place and the index of its entry.
type placedEvent struct {
	event.Event
	at    event.Place
	index uint64
}

func (e *placedEvent) ref() event.Ref { return event.Ref{Partition: e.Partition, Sequence: e.Sequence} }

// placedLog is an [inspect.Visitor] that collects the events of a log with 8 partitions.
type placedLog struct {
	clients, own []placedEvent
	segment      uint64
}

func (*placedLog) Corruption(c *inspect.Corruption) error { return &c.CorruptionError }

func (l *placedLog) Segment(s *inspect.Segment) error {
	l.segment = s.Number
	return nil
}

func (l *placedLog) Frame(off int64, f *segment.Frame) error {
	if f.Entry.Kind != segment.Transaction {
		return nil
	}
	body, err := segment.DecodeBody(f.Entry.Index, f.Entry.Data)
	for ev := new(event.Event); err == nil && body.Next(ev); {
		list := &l.clients
		if event.IsOwn(ev.Partition, 8) {
			list = &l.own
		}
		at := event.Place{Segment: l.segment, Offset: off, CRC: f.CRC}
		*list = append(*list, placedEvent{ev.Clone(), at, f.Entry.Index})
	}
	return err
}

func readPlaced(t *testing.T, fs vfs.FS, b event.BucketID) (*placedLog, core.Identity) {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	must(t, err)
	log, err := inspect.Open(fs, id, b)
	must(t, err)
	l := new(placedLog)
	must(t, log.Walk(l))
	return l, id
}

// A groupModel is the state of a group in terms that no split changes.
type groupModel struct {
	event.Group
	passed int // how many events of the old log the head has passed
	open   []group.Open
	parked []parkedModel
	missed uint64

	releasing []parkedModel // discarded events that still hold their streams
}

type parkedModel struct {
	event.Ref
	tries      int
	reason     string
	isReplayed bool

	isHolding, isDiscarded bool
}

// drawGroup returns a group, and appends what a coordinator would have stored of it to own. firstOwn is the sequence of
// the first event in own.
func drawGroup(r *actor.Rand, n int, log []placedEvent, firstOwn int, own *[]event.NewEvent) groupModel {
	m := groupModel{passed: r.Range(1, len(log))}
	head := log[m.passed-1].at
	m.Group = event.Group{Name: fmt.Sprint("g", 10+n), ID: uint32(n + 1), Start: []event.Place{head}}
	if r.Chance(1, 5) {
		return m
	}
	m.Start = make([]event.Place, 1)
	m.missed = r.Uint64n(3)
	p := &group.Progress{Head: head, Missed: m.missed}
	count := r.Uint64n(6)
	p.Recorded = r.Uint64n(count + 1)
	p.Replayed = r.Uint64n(p.Recorded + 1)
	p.ReplayTo = p.Replayed + r.Uint64n(count-p.Replayed+1)
	recorded := p.Recorded + r.Uint64n(count-p.Recorded+1) // records may follow the last progress
	for number := range count {
		ev := &log[r.Intn(m.passed)]
		record := group.Parked{Ref: ev.ref(), Tries: int(number) + 1}
		want := parkedModel{Ref: record.Ref, tries: record.Tries, isReplayed: number < p.ReplayTo}
		want.isHolding = r.Chance(1, 2)
		if want.isHolding {
			record.Stream = group.StreamHash{1}
			p.HoldsFrom = 1
		}
		if r.Chance(2, 3) {
			subject := deletion.Subject{
				Numbered: deletion.Numbered(ev.ref()), Stream: event.StreamKey{Key: ev.Key, ID: ev.Stream}, Version: ev.Version,
				At: deletion.MarkOf(ev.at),
			}
			text := fmt.Sprint("reason ", n, "/", number)
			*own = append(*own, event.NewEvent{
				Stream: deletion.ReasonStream(ev.at.Segment).ID, Name: "reason", Metadata: subject.Append(nil),
				Payload: []byte(text),
			})
			record.Reason = uint64(firstOwn + len(*own))
			if ev.Stream != "trimmed" {
				want.reason = text
			}
		}
		if number < recorded {
			stream := group.ParkedStream(&m.Group)
			*own = append(*own, event.NewEvent{Stream: stream, Name: "parked", Payload: record.Encode()})
		}
		if number >= p.Recorded {
			p.Parking = append(p.Parking, record)
		}
		only := group.Span{From: number, To: number + 1}
		if number >= p.Replayed && r.Chance(1, 4) {
			p.Removed = append(p.Removed, only)
		}
		switch {
		case p.IsListed(number):
			m.parked = append(m.parked, want)
		case want.isHolding && r.Chance(1, 2):
			p.Releasing = append(p.Releasing, only)
			m.releasing = append(m.releasing, parkedModel{Ref: want.Ref, tries: want.tries, isHolding: true, isDiscarded: true})
		}
	}
	for i := range 250 { // so many that the groups need several batches
		m.open = append(m.open, group.Open{Ref: log[r.Intn(m.passed)].ref(), Tries: i})
	}
	p.Open = m.open
	stored := event.NewEvent{Stream: group.ProgressStream(&m.Group), Name: "progress", Payload: p.Encode()}
	if r.Chance(2, 3) {
		batch := progress.Batch{Entries: []progress.Entry{{Group: m.ID, Progress: stored.Payload}}}
		stored = event.NewEvent{Stream: progress.Stream, Name: progress.EventName, Payload: batch.Encode()}
	}
	*own = append(*own, stored)
	return m
}

// TestSplit_AgainstModel splits a store twice. Each new log has its share of each group, and says where the outlines
// of the old logs are.
func TestSplit_AgainstModel(t *testing.T) {
	for seed := range uint64(4) {
		r := actor.NewRand(seed)
		h := newHistory(t, 1)
		h.record(0, deletion.Record{Kind: deletion.PurgeErased})
		h.append("trimmed", 4)
		for range 40 {
			h.append(fmt.Sprint("s", r.Intn(12)), 1)
		}
		h.trim(4, "trimmed")
		must(t, h.SaveCommits())
		_, fs := restore(t, backup.PlanOptions{}, h.sources()...)
		old, oldID := readPlaced(t, fs, 0)
		var own []event.NewEvent
		var models []groupModel
		var catalog []*event.Group
		for n := range 12 {
			m := drawGroup(r, n, old.clients, len(old.own), &own)
			models = append(models, m)
			catalog = append(catalog, &m.Group)
		}
		payload := group.EncodeCatalog(catalog)
		own = append(own, event.NewEvent{Stream: group.CatalogStream, Name: "groups", Payload: payload})
		must(t, backup.AppendOwn(fs, 0, own))
		for _, buckets := range []int{2, 4} {
			p, to := restore(t, backup.PlanOptions{Buckets: buckets}, backup.Source{Name: "source", FS: fs})
			if p.WhyNoSplit() != nil || p.LeftGroups || len(p.LostGroups) > 0 {
				t.Fatalf("seed %d: %v; lost are %q, or all: %t", seed, p.WhyNoSplit(), p.LostGroups, p.LeftGroups)
			}
			for b := range event.BucketID(buckets) {
				l, id := readPlaced(t, to, b)
				checkMarker(t, l, buckets/2)
				for i := range models {
					checkShare(t, &models[i], old.clients, l, b, buckets)
				}
				if b == 0 {
					checkOutline(t, to, id, oldID, old.clients)
				}
			}
			fs = to
		}
	}
}

// checkMarker wants a log to end with a marker by which a search for the outlines passes over all events of clients.
func checkMarker(t *testing.T, l *placedLog, ancestors int) {
	t.Helper()
	last := l.own[len(l.own)-1]
	marker, err := split.DecodeMarker(last.Payload)
	if err != nil || last.Stream != split.MarkerStream || len(marker.Ancestors) != ancestors {
		t.Fatalf("the log ends with %+v in %s: %v", marker, last.Stream, err)
	}
	isLate := func(e placedEvent) bool { return e.index >= marker.OutlinesFrom }
	isEarlyOutline := func(e placedEvent) bool { return split.IsStream(e.Stream) && !isLate(e) }
	if slices.ContainsFunc(l.clients, isLate) || slices.ContainsFunc(l.own, isEarlyOutline) {
		t.Errorf("the outlines don't begin at entry %d", marker.OutlinesFrom)
	}
}

// checkOutline wants the outline of the first ancestor to know the place and the entry of each of its events.
func checkOutline(t *testing.T, fs vfs.FS, id, oldID core.Identity, old []placedEvent) {
	t.Helper()
	ancestor, outline, err := inspect.ReadOutline(fs, id, 0, event.ClusterOf(oldID.Cluster))
	if err != nil || ancestor.Buckets != 1 || ancestor.Salt != oldID.Salt {
		t.Fatalf("the ancestor is %+v: %v", ancestor, err)
	}
	for _, ev := range old {
		has, hasErr := outline.Has(ev.index, ev.at.CRC)
		behind, err := outline.Behind(ev.at)
		must(t, hasErr, err)
		if last, _ := behind.Last(ev.Partition, 1); !has || last != ev.ref() {
			t.Fatalf("the outline has entry %d: %t, and the event %v for %v", ev.index, has, last, ev.ref())
		}
	}
}

// checkShare compares what a new log has of a group with the model.
func checkShare(t *testing.T, m *groupModel, old []placedEvent, l *placedLog, b event.BucketID, buckets int) {
	t.Helper()
	isElsewhere := func(ref event.Ref) bool { return route.BucketOf(ref.Partition, buckets) != b }
	places := make(map[event.Ref]event.Place)
	for _, ev := range l.clients {
		places[ev.ref()] = ev.at
	}
	var head event.Place
	for _, ev := range old[:m.passed] {
		if !isElsewhere(ev.ref()) {
			head = places[ev.ref()]
		}
	}
	var got *group.Progress
	var records []group.Parked
	for _, ev := range l.own {
		switch ev.Stream {
		case group.ParkedStream(&m.Group):
			record, err := group.DecodeParked(ev.Payload)
			must(t, err)
			records = append(records, record)
		case progress.Stream:
			batch, err := progress.Decode(&ev.Event)
			must(t, err)
			for _, e := range batch.Entries {
				if e.Group == m.ID && got != nil {
					t.Fatalf("group %s is in several batches", m.Name)
				} else if e.Group == m.ID {
					got, err = group.DecodeProgress(e.Progress)
					must(t, err)
				}
			}
		}
	}
	open := slices.DeleteFunc(slices.Clone(m.open), func(o group.Open) bool { return isElsewhere(o.Ref) })
	if got == nil || got.Head != head || !slices.Equal(got.Open, open) || got.Recorded != uint64(len(records)) ||
		b == 0 && got.Missed != m.missed || b > 0 && got.Missed > 0 {
		t.Fatalf("group %s has the progress %+v in bucket %d of %d, want the head %v", m.Name, got, b, buckets, head)
	}
	var parked []parkedModel
	for number, record := range records {
		one := parkedModel{Ref: record.Ref, tries: record.Tries, isDiscarded: !got.IsListed(uint64(number))}
		one.isReplayed = !one.isDiscarded && uint64(number) < got.ReplayTo
		one.isHolding = got.HoldsFrom > 0 && got.HoldsFrom-1 <= uint64(number) && got.IsHolding(uint64(number), &record)
		if record.Reason > 0 {
			reason := l.own[record.Reason-1]
			at := places[record.Ref]
			subject, _ := deletion.DecodeSubject(reason.Metadata)
			if subject.At != deletion.MarkOf(at) || reason.Stream != deletion.ReasonStream(at.Segment).ID {
				t.Errorf("no deletion of the event at %v finds its reason: %+v in %s", at, subject, reason.Stream)
			}
			one.reason = string(reason.Payload)
		}
		parked = append(parked, one)
	}
	want := slices.DeleteFunc(slices.Concat(m.releasing, m.parked), func(p parkedModel) bool { return isElsewhere(p.Ref) })
	if !slices.Equal(parked, want) {
		t.Errorf("group %s has parked %+v in bucket %d of %d, want %+v", m.Name, parked, b, buckets, want)
	}
}
