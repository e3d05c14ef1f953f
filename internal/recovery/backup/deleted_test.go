package backup_test

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantGone(t *testing.T, fs *vfs.Mem, deleted []storetest.Written) {
	t.Helper()
	for _, e := range deleted {
		if names, err := storetest.Holders(fs, e.Payload); err != nil || names != nil {
			t.Fatalf("version %d of %s is in %v; %v", e.Version, e.Stream, names, err)
		}
	}
}

// logged is what a store has, and whether store.state allows that.
type logged struct {
	*inspect.Deletions
	id            core.Identity
	first, stored int64 // the first commit time and the last one
	held          bool
	events        map[deletion.Numbered]withCommitTimes
}

type withCommitTimes struct {
	event.Event
	stored int64
	held   bool // it stands behind a hold record
}

func (l *logged) Segment(*inspect.Segment) error         { return nil }
func (l *logged) Corruption(d *inspect.Corruption) error { return &d.CorruptionError }

func (l *logged) Frame(_ int64, f *segment.Frame) error {
	if segment.FormatOf(f.Entry) > l.id.Format {
		return errors.New("a frame needs a newer format than its store has")
	}
	body, _ := segment.DecodeBody(f.Entry.Index, bytes.Clone(f.Entry.Data))
	if body.Count > 0 && body.Stored < l.stored && segment.FormatOf(f.Entry) < segment.FormatUpgraded {
		return errors.New("a stamp goes back")
	}
	l.first, l.stored = cmp.Or(l.first, body.Stored), cmp.Or(body.Stored, l.stored)
	for ev := (event.Event{}); body.Next(&ev); {
		if event.IsOwn(ev.Partition, l.id.Partitions) {
			l.held = l.held || ev.Name == string(deletion.Hold)
			break
		}
		l.events[deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence}] = withCommitTimes{ev, body.Stored, l.held}
	}
	return l.Take(&f.Entry)
}

func readLogs(t *testing.T, fs vfs.FS) (logs []*logged) {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	noError(t, err)
	for b := range id.Buckets {
		log, err := inspect.Open(fs, id, event.BucketID(b))
		noError(t, err)
		l := &logged{Deletions: inspect.NewDeletions(id), id: id, events: make(map[deletion.Numbered]withCommitTimes)}
		noError(t, log.Walk(l))
		logs = append(logs, l)
	}
	return logs
}

// The store gets deletions, and is compacted, at each moment of a backup.
func TestCopy_DeletedContentLeaves(t *testing.T) {
	for moment := 0; moment < 12; moment += 2 {
		s, out := newStore(t), vfs.NewMem(vfs.MemOptions{})
		run(t, s.FS, out, backup.Options{}, nil)
		noError(t, vfs.WriteFile(out, inspect.SegmentPath(0, 1)+vfs.TempSuffix, []byte("left over")))
		var deleted []storetest.Written
		step := 0
		run(t, s.FS, out, backup.Options{}, func() (err error) {
			readLogs(t, out)
			if step == moment {
				_, deleted, err = s.DeleteSome()
				err = errors.Join(err, s.Append(60, 300), s.Compact())
			}
			step++
			return err
		})
		run(t, s.FS, out, backup.Options{}, nil)
		wantGone(t, out, append(deleted, storetest.Written{Event: event.Event{Payload: []byte("left over")}}))
		ours, err := s.FS.ReadFile(inspect.SegmentPath(0, 1))
		theirs, otherErr := out.ReadFile(inspect.SegmentPath(0, 1))
		if err != nil || otherErr != nil || len(deleted) == 0 || !bytes.Equal(ours, theirs) {
			t.Fatalf("the packed segment differs, or %v, %v; %d are deleted", err, otherErr, len(deleted))
		}
		if c := run(t, s.FS, out, backup.Options{}, nil); c.Buckets[0].Copied != 0 {
			t.Errorf("the next backup: %+v", c.Buckets[0])
		}
	}
}

// A compaction keeps the size of a segment's content, and the frames with which it begins and ends.
func TestSameSegment_TellsACompactedOneApart(t *testing.T) {
	s, out := newStore(t), vfs.NewMem(vfs.MemOptions{})
	id := run(t, s.FS, out, backup.Options{}, nil).Identity
	want := func(isSame bool) {
		t.Helper()
		if got, err := inspect.SameSegment(s.FS, out, id, 0, 1); err != nil || got != isSame {
			t.Errorf("the segments are the same: %t, %v; want %t", got, err, isSame)
		}
	}
	want(true)
	_, _, err := s.DeleteSome()
	noError(t, errors.Join(err, s.Compact()))
	want(false)
}

func TestCopy_CorruptPackedSegment(t *testing.T) {
	s, out := newStore(t), vfs.NewMem(vfs.MemOptions{})
	for range 2 {
		run(t, s.FS, out, backup.Options{}, nil)
		_, _, err := s.DeleteSome()
		noError(t, errors.Join(err, s.Compact()))
	}
	noError(t, s.FS.FlipBit(inspect.SegmentPath(0, 2), 200, 0))
	c := run(t, s.FS, out, backup.Options{}, nil)
	if d := c.Buckets[0].Corruption; len(d) != 1 || !d[0].Right {
		t.Errorf("damage: %+v", d)
	}
	readLogs(t, out)
}

func TestRestore_RebucketKeepsDeletions(t *testing.T) {
	s := newStore(t)
	rule, half := event.Rule{Prefix: "stream-2", MaxAge: 5}, event.Rule{Prefix: "stream-3", MaxLength: 1}
	_, _, err := s.DeleteSome()
	noError(t, errors.Join(err, s.Append(30, 300), s.Compact()))
	exact := event.Rule{Prefix: rule.Prefix, MaxLength: 9, Exact: true}
	for b, r := range []event.Rule{exact, exact, rule, rule, half} {
		_, err = s.Delete(event.BucketID(b%2), *deletion.RuleRecord(r))
		noError(t, errors.Join(err, s.Append(30, 300)))
	}
	_, deleted, err := s.DeleteSome()
	noError(t, err)
	want, err := s.Events()
	noError(t, err)

	old := readLogs(t, s.FS)
	for _, buckets := range []int{1, 3} {
		p, err := backup.NewPlan([]backup.Source{{Name: "old", FS: s.FS}}, backup.PlanOptions{Buckets: buckets})
		noError(t, err)
		to := vfs.NewMem(vfs.MemOptions{})
		_, _, err = p.Restore(to, actor.NewRand(1), nil)
		noError(t, err)
		wantGone(t, to, deleted)
		if !slices.Equal(p.LeftRules, []string{half.Scope()}) || p.LeftGroups || p.Choices[1].Stored == 0 {
			t.Errorf("plan: %+v", p)
		}
		logs, got := readLogs(t, to), make(map[deletion.Numbered]withCommitTimes)
		for _, l := range logs {
			maps.Copy(got, l.events)
			if !slices.Equal(l.Rules(), []event.Rule{rule, exact}) {
				t.Errorf("rules: %v", l.Rules())
			}
			if l.id.Format != segment.FormatNewest {
				t.Errorf("the store has format %d", l.id.Format)
			}
		}
		for _, e := range want {
			n, log := deletion.Numbered{Partition: e.Partition, Sequence: e.Sequence}, logs[int(e.Partition)%buckets]
			ev, stored := got[n], old[e.Bucket].events[n].stored
			// An event keeps its commit time if it can, and never counts as older than it did.
			if stored == 0 && (ev.stored != 0 || log.first < old[e.Bucket].first) ||
				stored > 0 && ev.stored != max(stored, log.first) {
				t.Fatalf("the stamp %d has become %d; the first one is %d", stored, ev.stored, log.first)
			}
			first := log.First(e.Partition, event.StreamKey{Key: e.Key, ID: e.Stream})
			if ev.ID != e.ID || ev.Version != e.Version || ev.Fate != e.Fate ||
				(e.Fate == event.Trimmed) != (e.Version < first) || e.Fate == event.Kept && !bytes.Equal(ev.Payload, e.Payload) {
				t.Fatalf("got %+v, want %+v; the stream begins at %d", ev, e, first)
			}
		}
		entries(t, to) // a server opens it
	}
}

// TestRestore_RebucketKeepsCommitTimes: the new logs lack the records that correct commit times, so their stored times
// have to be the corrected commit times. A backup keeps the records, and the format that they need.
func TestRestore_RebucketKeepsCommitTimes(t *testing.T) {
	s, copied := newStore(t), vfs.NewMem(vfs.MemOptions{})
	setFormat(t, s.FS, 0)
	run(t, s.FS, copied, backup.Options{}, nil)
	everywhere := func(kind deletion.Kind) {
		for b := range event.BucketID(2) {
			_, err := s.Delete(b, deletion.Record{Kind: kind})
			noError(t, err)
		}
		noError(t, s.Append(20, 100))
	}
	const year = 365 * 86_400_000
	everywhere(deletion.Upgrade)
	s.MoveClock(year)
	everywhere(deletion.Clock)
	s.MoveClock(-year)
	everywhere(deletion.Rewind)
	everywhere(deletion.Hold)
	run(t, s.FS, copied, backup.Options{}, nil)
	old := readLogs(t, copied)
	if got := old[0].id.Format; got != segment.FormatUpgraded {
		t.Errorf("the backup has format %d", got)
	}

	p, err := backup.NewPlan([]backup.Source{{Name: "old", FS: copied}}, backup.PlanOptions{Buckets: 1})
	noError(t, err)
	to := vfs.NewMem(vfs.MemOptions{})
	_, _, err = p.Restore(to, actor.NewRand(1), nil)
	noError(t, err)
	log, held := readLogs(t, to)[0], 0
	for n, ev := range log.events {
		was := old[int(n.Partition)%2].events[n]
		if ev.held != was.held || ev.stored > max(old[0].stored, old[1].stored) {
			t.Fatalf("%+v has the stamp %d, held: %v; it had %d, held: %v", n, ev.stored, ev.held, was.stored, was.held)
		}
		if ev.held {
			held++
		}
	}
	placed, _ := readPlaced(t, to, 0)
	holds := slices.DeleteFunc(placed.own, func(e placedEvent) bool { return e.Name != string(deletion.Hold) })
	if len(holds) != 1 {
		t.Errorf("the log has %d hold records", len(holds))
	}
	if held == 0 || held == len(log.events) {
		t.Errorf("%d of %d events are held", held, len(log.events))
	}
}

func TestCopy_KeepsAWholeSegmentInPlaceOfACorruptPackedOne(t *testing.T) {
	s, out := newStore(t), newDisk()
	run(t, s.FS, out, backup.Options{}, nil)
	name := inspect.SegmentPath(0, 2)
	want, err := out.ReadFile(name)
	noError(t, err)
	_, _, err = s.DeleteSome()
	noError(t, errors.Join(err, s.Compact()))
	data, err := vfs.ReadFile(packed.FS(s.FS), name, 1<<30)
	noError(t, err)
	data[len(data)/2] ^= 1 // a bit of the packed file would cost its only block, and so the header
	noError(t, vfs.ReplaceFile(s.FS, name, func(f vfs.File) error {
		w := packed.NewWriter(f, int64(len(data)), packed.Label([]byte("another one here")))
		return errors.Join(w.Write(data), w.Finish())
	}))
	run(t, s.FS, out, backup.Options{}, nil)
	if got, err := out.ReadFile(name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the backup has not kept its whole %s; %v", name, err)
	}
}
