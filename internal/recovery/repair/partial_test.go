package repair_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// TestRepair_Partial: corruption before the last segment reaches past the end of the backup. All that the backup has is
// brought back, and only the rest is missing.
func TestRepair_Partial(t *testing.T) {
	s, err := storetest.New(1, 1, 4)
	if err == nil {
		err = errors.Join(s.Append(18, 300), s.SaveCommits())
	}
	if err != nil {
		t.Fatal(err)
	}
	old := copyOf(t, s.FS)
	if err := errors.Join(s.Append(40, 300), s.SaveCommits(), s.Close()); err != nil {
		t.Fatal(err)
	}
	saved, err := storetest.Entries(old.Clone())
	if err != nil {
		t.Fatal(err)
	}
	numbers, err := inspect.Segments(old, 0)
	if err != nil {
		t.Fatal(err)
	}
	name := inspect.SegmentPath(0, numbers[len(numbers)-1])
	data, err := s.FS.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	noise := make([]byte, 3000)
	for i := range noise {
		noise[i] = byte(i*7 + 1)
	}
	for what, corruption := range map[string]func(fs *vfs.Mem) error{
		"lost":  func(fs *vfs.Mem) error { return fs.Remove(name) },
		"zeros": func(fs *vfs.Mem) error { return fs.Corrupt(name, segment.HeaderSize, make([]byte, len(data)-1000)) },
		"noise": func(fs *vfs.Mem) error { return fs.Corrupt(name, 300, noise) },
		"noise from the head of a frame on": func(fs *vfs.Mem) error {
			return fs.Corrupt(name, int64(strings.Index(string(data), string(saved[0][13].Data)))-segment.FrameHead, noise)
		},
		"truncated": func(fs *vfs.Mem) error {
			f, err := fs.Open(name, vfs.Write)
			if err != nil {
				return err
			}
			return errors.Join(f.Truncate(300), f.Close())
		},
		"and the one before": func(fs *vfs.Mem) error {
			return errors.Join(fs.Remove(name), fs.Remove(inspect.SegmentPath(0, numbers[len(numbers)-2])))
		},
	} {
		t.Run(what, func(t *testing.T) {
			fs := s.FS.Clone()
			if err := corruption(fs); err != nil {
				t.Fatal(err)
			}
			p := apply(t, fs, old)
			last := uint64(len(saved[0]))
			if len(p.Left) != 1 || p.Left[0].First != last+1 {
				t.Fatalf("the backup ends with entry %d: %+v, left %+v", last, p.Actions, p.Left)
			}
			missing := p.Left[0].Missing()
			if got := kept(t, fs, last); !reflect.DeepEqual(got, kept(t, old, last)) {
				t.Errorf("%d of %d entries of the backup are there", len(got), last)
			}
			p, err := repair.New(fs, repair.Options{From: old, AcceptLoss: true})
			if err != nil || len(p.Left) > 0 || len(p.Actions) != 1 || p.Actions[0].Entries != missing {
				t.Errorf("%v: %+v, left %+v", err, p.Actions, p.Left)
			}
		})
	}
}

// kept returns the valid entries of bucket 0 up to one.
func kept(t *testing.T, fs vfs.FS, last uint64) map[uint64]string {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	if err != nil {
		t.Fatal(err)
	}
	log, err := inspect.Open(fs, id, 0)
	if err != nil {
		t.Fatal(err)
	}
	r := &reader{last: last, entries: make(map[uint64]string)}
	if err := log.Walk(r); err != nil {
		t.Fatal(err)
	}
	return r.entries
}

// reader is an [inspect.Visitor] that keeps the entries.
type reader struct {
	last    uint64
	entries map[uint64]string
}

func (r *reader) Segment(*inspect.Segment) error       { return nil }
func (r *reader) Corruption(*inspect.Corruption) error { return nil }
func (r *reader) Frame(_ int64, f *segment.Frame) error {
	if f.Entry.Index <= r.last {
		r.entries[f.Entry.Index] = string(f.Entry.Data)
	}
	return nil
}

// TestRepair_OtherEnd: an older backup was put in place once, and the log went on in another way. When its end is lost,
// nothing is taken from a backup of the log as it was before.
func TestRepair_OtherEnd(t *testing.T) {
	before, err := storetest.New(1, 1, 8)
	if err == nil {
		err = errors.Join(before.Append(50, 300), before.SaveCommits())
	}
	if err != nil {
		t.Fatal(err)
	}
	s, err := storetest.New(1, 1, 8) // the same store, and other events after 20
	if err == nil {
		err = errors.Join(s.Append(20, 300), s.Append(60, 200), s.SaveCommits(), s.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	const lost = 3 // the first segment that is missing
	numbers, err := inspect.Segments(s.FS, 0)
	for _, number := range numbers[min(len(numbers), lost-1):] {
		err = errors.Join(err, s.FS.Remove(inspect.SegmentPath(0, number)))
	}
	if err != nil {
		t.Fatal(err)
	}
	const all = 1000
	own := kept(t, s.FS, all)
	p := apply(t, s.FS, copyOf(t, before.FS))
	if got := kept(t, s.FS, all); len(own) <= 20 || !reflect.DeepEqual(got, own) || len(p.Left) == 0 {
		t.Errorf("the log had %d entries and has %d: %+v, left %+v", len(own), len(got), p.Actions, p.Left)
	}
}
