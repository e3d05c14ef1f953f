package bucket_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// corruptEntry flips a bit in the frame of an entry, in whichever segment that is.
func corruptEntry(t *testing.T, fs *vfs.Mem, e segment.Entry) {
	t.Helper()
	for _, name := range fs.Names() {
		data, err := fs.ReadFile(name)
		if i := bytes.Index(data, e.Data); err == nil && i >= 0 && strings.HasSuffix(name, ".seg") {
			must(t, fs.FlipBit(name, int64(i)+9, 1))
			return
		}
	}
	t.Fatalf("entry %d is in no segment", e.Index)
}

// repair repairs a single entry.
func repair(b *bucket.Bucket, e segment.Entry) error {
	_, _, err := b.Repair([]segment.Entry{e})
	return err
}

// TestRepair corrupts entries at all kinds of places, and repairs them with those of another replica.
func TestRepair(t *testing.T) {
	whole, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, whole).Close())
	for _, corrupt := range [][]uint64{{1}, {5}, {5, 6, 7}, {18, 20}, {39, 40}} {
		fs := whole.Clone()
		b := openIndexed(t, fs)
		for _, n := range corrupt {
			corruptEntry(t, fs, log[n-1])
		}
		var repaired []uint64
		for _, e := range log {
			_, found := b.Entry(e.Index)
			for found != nil {
				i, err := b.FindRepairRange(found)
				must(t, err)
				if i == 0 {
					break
				}
				wrong := log[i-1]
				wrong.Term++
				if repair(b, wrong) == nil || repair(b, log[i%40]) == nil {
					t.Fatalf("entry %d was mended with another one", i)
				}
				must(t, repair(b, log[i-1]))
				repaired = append(repaired, i)
			}
		}
		if !slices.Equal(repaired, corrupt) {
			t.Errorf("the entries %v were mended, want %v", repaired, corrupt)
		}
		checkReads(t, b, log)
		syncAll(t, fs, b)
		must(t, b.Close())
		for _, name := range fs.Names() {
			now, err := fs.ReadFile(name)
			before, _ := whole.ReadFile(name)
			if err == nil && strings.HasSuffix(name, ".seg") && !bytes.Equal(now, before) {
				t.Errorf("%s is not as it was before it was damaged", name)
			}
		}
	}
}

// TestRepair_Headless corrupts a segment's header and the entry behind it. The entry is repaired at once, and the
// header at the next start.
func TestRepair_Headless(t *testing.T) {
	whole, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, whole).Close())
	for _, name := range whole.Names() {
		if !strings.HasSuffix(name, ".seg") {
			continue
		}
		before, err := whole.ReadFile(name)
		must(t, err)
		first := log[slices.IndexFunc(log, func(e segment.Entry) bool { return bytes.Contains(before, e.Data) })]
		fs := whole.Clone()
		b := openIndexed(t, fs)
		must(t, fs.FlipBit(name, 20, 1))
		corruptEntry(t, fs, first)
		_, found := b.Entry(first.Index)
		i, err := b.FindRepairRange(found)
		must(t, err)
		if i != first.Index {
			t.Fatalf("%s: entry %d is damaged, want %d", name, i, first.Index)
		}
		must(t, repair(b, first))
		if i, err := b.FindRepairRange(found); i != 0 || err != nil {
			t.Errorf("%s: entry %d is still damaged: %v", name, i, err)
		}
		checkReads(t, b, log)
		must(t, b.Close())
		b = open(t, fs)
		checkReads(t, b, log)
		must(t, b.Close())
	}
}

// shifted lets reads of a file from a place on return what stands elsewhere, while by is not 0.
type shifted struct {
	name string
	from int64
	by   int64
}

func (s *shifted) Before(op vfs.Op) vfs.Verdict {
	if op.Kind == vfs.OpRead && op.Name == s.name && op.Offset >= s.from {
		return vfs.Verdict{Shift: s.by}
	}
	return vfs.Verdict{}
}

func (*shifted) After(vfs.Op) {}

// TestRepair_Misread: the header of a segment and its first entries are corrupt, and the disk returns another frame for
// the one that stands before them. What is repaired would continue that one.
func TestRepair_Misread(t *testing.T) {
	fs, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, fs).Close())
	names := slices.DeleteFunc(fs.Names(), func(name string) bool { return !strings.HasSuffix(name, ".seg") })
	before, err := fs.ReadFile(names[0])
	must(t, err)
	first := slices.IndexFunc(log, func(e segment.Entry) bool { return !bytes.Contains(before, e.Data) })
	smaller := slices.IndexFunc(log, func(e segment.Entry) bool { return len(e.Data) <= len(log[first-1].Data) })
	last, other := bytes.Index(before, log[first-1].Data), bytes.Index(before, log[smaller].Data)
	disk := &shifted{name: names[0], from: int64(last) - 64}
	b := openIndexed(t, vfs.Inject(fs, disk))
	must(t, fs.FlipBit(names[1], 20, 1))
	corruptEntry(t, fs, log[first])
	corruptEntry(t, fs, log[first+1])
	_, found := b.Entry(log[first].Index)
	disk.by = int64(other - last)
	if i, err := b.FindRepairRange(found); err == nil {
		t.Errorf("entry %d is to be mended behind another one than it follows", i)
	}
	disk.by = 0
	for _, e := range log[first : first+2] {
		i, err := b.FindRepairRange(found)
		must(t, err)
		if i != e.Index {
			t.Fatalf("entry %d is damaged, want %d", i, e.Index)
		}
		must(t, repair(b, e))
		_, found = b.Entry(e.Index + 1)
	}
	checkReads(t, b, log)
	must(t, b.Close())
}

// TestRepair_Run corrupts many entries in a row. They are repaired in one go, whatever stands there now, and nothing
// else is touched.
func TestRepair_Run(t *testing.T) {
	whole, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, whole).Close())
	name := slices.DeleteFunc(whole.Names(), func(name string) bool { return !strings.HasSuffix(name, ".seg") })[1]
	before, err := whole.ReadFile(name)
	must(t, err)
	in := slices.DeleteFunc(slices.Clone(log), func(e segment.Entry) bool { return !bytes.Contains(before, e.Data) })
	start := func(e segment.Entry) int64 { return int64(bytes.Index(before, e.Data) - segment.FrameHead) }
	first, last := in[1], in[len(in)-2]
	from, to := start(first), start(in[len(in)-1])
	noise := make([]byte, to-from)
	actor.NewRand(1).Read(noise)
	for what, corruption := range map[string][]byte{
		"the file is cut": nil,
		"zeros":           make([]byte, to-from),
		"noise":           noise,
		"other frames":    before[start(in[0]):][:to-from],
	} {
		fs := whole.Clone()
		b := openIndexed(t, fs)
		f, err := fs.Open(name, vfs.Write)
		must(t, err)
		if corruption == nil {
			must(t, f.Truncate(from+9))
		} else {
			_, err = f.WriteAt(corruption, from)
			must(t, err)
		}
		must(t, f.Close())
		_, found := b.Entry(last.Index) // in the midst of them
		i, err := b.FindRepairRange(found)
		must(t, err)
		if i != first.Index {
			t.Fatalf("%s: entry %d is damaged, want %d", what, i, first.Index)
		}
		if corruption != nil { // else no whole entry follows that could tell
			wrong, changed := slices.Clone(log[i-1:]), image(fs)
			wrong[2].Data = bytes.Clone(wrong[2].Data)
			wrong[2].Data[100] ^= 1
			if _, _, err := b.Repair(wrong); !errors.Is(err, event.ErrInvalid) || image(fs) != changed {
				t.Fatalf("%s: what does not lead to the next whole entry was taken: %v", what, err)
			}
		}
		n, end, err := b.Repair(log[i-1:])
		must(t, err)
		if end < to {
			t.Errorf("%s: %d entries were mended, up to offset %d, want %d", what, n, end, to)
		}
		if i, err := b.FindRepairRange(found); i != 0 || err != nil {
			t.Errorf("%s: entry %d is still damaged: %v", what, i, err)
		}
		checkReads(t, b, log)
		must(t, b.Close())
		if now, err := fs.ReadFile(name); err != nil || !bytes.Equal(now, before) {
			t.Errorf("%s: %s is not as it was before it was damaged: %v", what, name, err)
		}
	}
}

// TestRepair_IndexToo corrupts the index and the log. The index is rebuilt from the log, so the repair of the log must
// not wait for the index, and the rebuild must not wait for the repair of a header, which does need the index.
func TestRepair_IndexToo(t *testing.T) {
	whole, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, whole).Close())
	for _, header := range []bool{false, true} {
		for _, corrupt := range log {
			fs, o := whole.Clone(), options
			o.TableEvents, o.Voters = 1000, 3
			b, err := bucket.Open(fs, dir, o)
			must(t, err)
			for _, name := range fs.Names() {
				data, _ := fs.ReadFile(name)
				if header && strings.HasSuffix(name, ".seg") && bytes.Contains(data, corrupt.Data) {
					must(t, fs.FlipBit(name, 20, 1))
				}
				for at := 100; strings.HasSuffix(name, ".idx") && at < len(data); at += 4096 {
					must(t, fs.FlipBit(name, int64(at), 1))
					b.Distrust(&event.CorruptionError{File: name})
				}
			}
			corruptEntry(t, fs, corrupt)
			_, found := doJobs(b)
			i, err := b.FindRepairRange(found)
			if err != nil || i != corrupt.Index {
				t.Fatalf("header %v: after %v: got entry %d and %v, want entry %d", header, found, i, err, corrupt.Index)
			}
			must(t, repair(b, corrupt))
			_, err = doJobs(b)
			must(t, err)
			checkReads(t, b, log)
			must(t, b.Close())
		}
	}
}
