package repair_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// TestRepair_Foreign: a segment of another bucket is moved away. What was in its place comes from the source.
func TestRepair_Foreign(t *testing.T) {
	whole := newStore(t, 1)
	out := copyOf(t, whole)
	want, err := storetest.Entries(whole.Clone())
	if err != nil {
		t.Fatal(err)
	}
	numbers, err := inspect.Segments(whole, 0)
	if err != nil {
		t.Fatal(err)
	}
	after := inspect.SegmentPath(0, numbers[len(numbers)-1]+1)
	for _, name := range []string{second, after} {
		fs := whole.Clone()
		data, err := fs.ReadFile("buckets/00001/0000000001.seg")
		if err == nil {
			err = vfs.WriteFile(fs, name, data)
		}
		if err != nil {
			t.Fatal(err)
		}
		p := apply(t, fs, out)
		if len(p.Actions) == 0 || len(p.Left) > 0 {
			t.Errorf("%s: %+v, left %+v", name, p.Actions, p.Left)
		}
		if kept, err := fs.ReadFile(p.Kept + "/" + name); err != nil || !slices.Equal(kept, data) {
			t.Errorf("%s is not kept: %v", name, err)
		}
		if got, err := storetest.Entries(fs); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the log differs, %v", name, err)
		}
	}
}

// TestRepair_OtherHistory: a log that went on without entries that the source has can't be repaired from it.
func TestRepair_OtherHistory(t *testing.T) {
	s, err := storetest.New(1, 1, 8)
	if err == nil {
		err = errors.Join(s.Append(50, 300), s.SaveCommits())
	}
	if err != nil {
		t.Fatal(err)
	}
	other, err := storetest.New(1, 1, 8) // the same store, and other events after 20
	if err == nil {
		err = errors.Join(other.Append(20, 300), other.Append(60, 200), other.SaveCommits(), other.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	p := apply(t, other.FS, copyOf(t, s.FS))
	if len(p.Left) != 1 || !strings.Contains(p.Left[0].Reason, "has gone on without") {
		t.Errorf("%+v, left %+v", p.Actions, p.Left)
	}
}

// TestRepair_Proof: bytes of a source that are not proven right are not taken.
func TestRepair_Proof(t *testing.T) {
	whole := newStore(t, 1)
	corrupt := whole.Clone()
	if err := corrupt.Corrupt(second, 1024, make([]byte, 1024)); err != nil {
		t.Fatal(err)
	}
	out := copyOf(t, whole)
	if err := out.FlipBit(second, 1500, 3); err != nil {
		t.Fatal(err)
	}
	p := apply(t, corrupt, out)
	if len(p.Left) != 1 || p.Left[0].Missing() != 1 {
		t.Fatalf("from a copy in which one entry is damaged, too: %+v, left %+v", p.Actions, p.Left)
	}
	const most = 1 << 20
	want, lost := kept(t, whole, most), p.Left[0].First
	delete(want, lost)
	if !reflect.DeepEqual(kept(t, corrupt, most), want) {
		t.Errorf("entry %d is damaged in both, and others are missing or wrong", lost)
	}
	if p := apply(t, corrupt, whole); len(p.Left) > 0 || !reflect.DeepEqual(kept(t, corrupt, most), kept(t, whole, most)) {
		t.Errorf("from a whole copy: left %+v", p.Left)
	}
	if _, err := repair.New(corrupt, repair.Options{From: newStore(t, 2)}); !errors.Is(err, repair.ErrOtherStore) {
		t.Errorf("from another store: %v", err)
	}
}

// TestRepair_Misplaced: the disk has written the last entry into the one before it. The backup has that, and of the
// last one this is the only copy: nothing but its frame says that there was one.
func TestRepair_Misplaced(t *testing.T) {
	s, err := storetest.New(1, 1, 4)
	if err == nil {
		err = s.Append(60, 300)
	}
	if err != nil {
		t.Fatal(err)
	}
	backup := s.FS.Clone()
	if err := errors.Join(s.Append(1, 300), s.Close()); err != nil {
		t.Fatal(err)
	}
	id, _, err := core.ReadIdentity(s.FS)
	if err != nil {
		t.Fatal(err)
	}
	want, err := storetest.Entries(s.FS)
	if err != nil {
		t.Fatal(err)
	}
	names := slices.DeleteFunc(s.FS.Names(), func(n string) bool { return !strings.HasSuffix(n, ".seg") })
	name, number := names[len(names)-1], uint64(len(names))
	data, err := s.FS.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var at [2]int64 // of the last two frames
	for off := int64(segment.HeaderSize); off < int64(len(data)); off += segment.FrameAlign {
		if f, err := segment.DecodeFrame(segment.Seed(id.Salt, 0, number), data[off:]); err == nil && f.Entry.Index > 0 {
			at[0], at[1] = at[1], off
		}
	}
	f, err := segment.DecodeFrame(segment.Seed(id.Salt, 0, number), data[at[1]:])
	if err != nil || at[0] == 0 {
		t.Fatal(at, err)
	}
	frame := slices.Clone(data[at[1] : at[1]+f.Size])
	if err := errors.Join(s.FS.Corrupt(name, at[1], make([]byte, f.Size)),
		s.FS.Corrupt(name, at[0]+segment.FrameAlign, frame)); err != nil {
		t.Fatal(err)
	}
	p := apply(t, s.FS, backup)
	if got, err := storetest.Entries(s.FS); err != nil || len(p.Left) > 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("%d entries of %d, %+v, %v", len(got[0]), len(want[0]), p.Left, err)
	}
}

// TestRepair_KeepsMisplaced: the disk has written the last entries of a segment over its first ones, and the log goes
// on with them there. A backup that has only the first ones must not take their place.
func TestRepair_KeepsMisplaced(t *testing.T) {
	s, err := storetest.New(1, 1, 4)
	if err == nil {
		err = errors.Join(s.Append(4, 300), s.SaveCommits())
	}
	if err != nil {
		t.Fatal(err)
	}
	old := copyOf(t, s.FS)
	if err := errors.Join(s.Append(40, 300), s.SaveCommits(), s.Close()); err != nil {
		t.Fatal(err)
	}
	id, _, err := core.ReadIdentity(s.FS)
	if err != nil {
		t.Fatal(err)
	}
	data, err := s.FS.ReadFile(first)
	if err != nil {
		t.Fatal(err)
	}
	var at []int64 // of the frames, from entry 1 on
	for off := int64(segment.HeaderSize); off < int64(len(data)); off += segment.FrameAlign {
		if f, err := segment.DecodeFrame(segment.Seed(id.Salt, 0, 1), data[off:]); err == nil && f.Entry.Index > 0 {
			at = append(at, off)
		}
	}
	moved := data[at[len(at)-3]:]
	f := func(to int64) {
		t.Helper()
		fs := s.FS.Clone()
		if err := errors.Join(fs.Corrupt(first, 0, make([]byte, len(data))), fs.Corrupt(first, to, moved),
			fs.FlipBit(second, 200, 0)); err != nil {
			t.Fatal(err)
		}
		p := apply(t, fs, old)
		if len(p.Left) != 1 || p.Left[0].Last != uint64(len(at)-3) || len(p.Actions) != 1 || p.Actions[0].File != second {
			t.Errorf("entries %d to %d at %d: %+v, left %+v", len(at)-2, len(at), to, p.Actions, p.Left)
		}
	}
	f(at[1])     // the first of them would stand right behind the repaired entry, where no start looks for it
	f(at[1] + 8) // there would be no room for the missing entries before it
}

// TestRepair_WrittenWrong: what was written wrong has a right checksum, in the backup, too. It
// can't be repaired, and that ends.
func TestRepair_WrittenWrong(t *testing.T) {
	fs := newStore(t, 1)
	id, _, err := core.ReadIdentity(fs)
	if err != nil {
		t.Fatal(err)
	}
	data, err := fs.ReadFile(first)
	if err != nil {
		t.Fatal(err)
	}
	seed := segment.Seed(id.Salt, 0, 1)
	_, off, err := segment.DecodeHeader(seed, 1, data)
	if err != nil {
		t.Fatal(err)
	}
	f, err := segment.DecodeFrame(seed, data[off:])
	if err != nil {
		t.Fatal(err)
	}
	e := f.Entry
	e.Data = slices.Clone(e.Data)
	e.Data[0] = 0xff // flags that do not exist
	frame, crc := segment.AppendFrame(nil, seed, f.PrevCRC, e)
	next, err := segment.DecodeFrame(seed, data[off+f.Size:])
	if err != nil {
		t.Fatal(err)
	}
	second, _ := segment.AppendFrame(nil, seed, crc, next.Entry)
	if err := fs.Corrupt(first, off, append(frame, second...)); err != nil {
		t.Fatal(err)
	}
	if p := apply(t, fs, fs.Clone()); len(p.Left) == 0 {
		t.Errorf("%+v", p.Actions)
	}
}
