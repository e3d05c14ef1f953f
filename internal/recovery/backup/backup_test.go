package backup_test

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"

	"github.com/google/uuid"
)

func newStore(t *testing.T) *storetest.Store {
	t.Helper()
	s, err := storetest.New(1, 2, 8)
	if err == nil {
		err = s.Append(100, 300)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// run makes a copy and calls between after each step. All that it has written must be durable at its end.
func run(t *testing.T, from, to vfs.FS, o backup.Options, between func() error) *backup.Copy {
	t.Helper()
	checkDurable := func() error { return nil }
	if disk, isMem := to.(*vfs.Mem); isMem {
		checkDurable = storetest.WatchDurability(disk)
	}
	c, err := backup.New(from, to, o)
	if err != nil {
		t.Fatal(err)
	}
	for {
		more, err := c.Step()
		if err == nil && between != nil {
			err = between()
		}
		if err != nil {
			t.Fatal(err)
		}
		if !more {
			must(t, checkDurable())
			return c
		}
	}
}

func entries(t *testing.T, fs vfs.FS) [][]segment.Entry {
	t.Helper()
	logs, err := storetest.Entries(fs)
	if err != nil {
		t.Fatal(err)
	}
	return logs
}

// samePrefix wants the copy to have the same entries as the store, and at least the first
// least[i] of bucket i.
func samePrefix(t *testing.T, store, made [][]segment.Entry, least []uint64) {
	t.Helper()
	for i := range made {
		if len(made[i]) < int(least[i]) || len(made[i]) > len(store[i]) ||
			!reflect.DeepEqual(made[i], store[i][:len(made[i])]) {
			t.Errorf("bucket %d: the copy has %d entries of %d, want the same and at least %d",
				i, len(made[i]), len(store[i]), least[i])
		}
	}
}

func TestCopy_UnderLoad(t *testing.T) {
	s := newStore(t)
	out := vfs.NewMem(vfs.MemOptions{})
	for round := range 3 {
		before := s.Commits()
		c := run(t, s.FS, out, backup.Options{}, func() error { return s.Append(5, 300) })
		for i, b := range c.Buckets {
			if b.Err != nil || len(b.Corruption) > 0 || round > 0 && b.Kept == 0 {
				t.Errorf("round %d bucket %d: %+v", round, i, b)
			}
		}
		samePrefix(t, entries(t, s.FS.Clone()), entries(t, out.Clone()), before)
	}
}

func TestCopy_Restore(t *testing.T) {
	s := newStore(t)
	out, restored := vfs.NewMem(vfs.MemOptions{}), vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, out, backup.Options{}, nil)
	run(t, out, restored, backup.Options{Node: uuid.UUID{1}}, nil)
	samePrefix(t, entries(t, s.FS.Clone()), entries(t, restored), s.Commits())
	old, _, err := core.ReadIdentity(s.FS)
	id, _, err2 := core.ReadIdentity(restored)
	err = errors.Join(err, err2)
	if err != nil || id.Node != (uuid.UUID{1}) || id.Cluster == old.Cluster ||
		event.ClusterOf(id.Cluster) != event.ClusterOf(old.Cluster) || !id.Same(old) {
		t.Errorf("identity %+v of a copy of %+v, %v", id, old, err)
	}
	if _, err := backup.New(out, restored, backup.Options{Node: uuid.UUID{2}}); !errors.Is(err, backup.ErrNotEmpty) {
		t.Errorf("restore into a store: %v", err)
	}
}

// TestCopy_Incomplete: a store in which a bucket was never created, for want of space, can be
// backed up; its next start creates it, and the backup knows.
func TestCopy_Incomplete(t *testing.T) {
	s := newStore(t)
	id, _, err := core.ReadIdentity(s.FS)
	out := vfs.NewMem(vfs.MemOptions{})
	for _, complete := range []bool{false, true} {
		id.Complete = complete
		if err == nil {
			err = core.WriteIdentity(s.FS, id)
		}
		run(t, s.FS, out, backup.Options{}, nil)
		got, _, readErr := core.ReadIdentity(out)
		if err != nil || readErr != nil || !got.Same(id) || got.Node != id.Node || got.Complete != complete {
			t.Errorf("identity %+v, want %+v; %v, %v", got, id, err, readErr)
		}
	}
}

func TestCopy_Refused(t *testing.T) {
	s := newStore(t)
	other, err := storetest.New(2, 2, 8)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if _, err := backup.New(s.FS, other.FS, backup.Options{}); !errors.Is(err, backup.ErrOtherStore) {
		t.Errorf("into another store: %v", err)
	}
	files := vfs.NewMem(vfs.MemOptions{})
	if err := vfs.WriteFile(files, "letter.txt", []byte("Dear")); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.New(s.FS, files, backup.Options{}); !errors.Is(err, backup.ErrNotEmpty) {
		t.Errorf("into a directory with files: %v", err)
	}
}

// TestCopy_CorruptSegments: each kind of corruption in the middle of a log is reported, by a first backup and by a
// later one, and what the older one has stays.
func TestCopy_CorruptSegments(t *testing.T) {
	s := newStore(t)
	old := vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, old, backup.Options{}, nil)
	if err := errors.Join(s.Append(20, 300), s.SaveCommits(), s.Close()); err != nil {
		t.Fatal(err)
	}
	whole := entries(t, s.FS.Clone())
	name := func(number uint64) string { return inspect.SegmentPath(0, number) }
	content := func(number uint64) []byte {
		data, err := s.FS.ReadFile(name(number))
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	for what, corruption := range map[string]func(fs *vfs.Mem) error{ //det:ok each by itself
		"two bytes":       func(fs *vfs.Mem) error { return fs.Corrupt(name(2), 2000, []byte{1, 2}) },
		"a header":        func(fs *vfs.Mem) error { return fs.Corrupt(name(2), 0, make([]byte, 64)) },
		"the beginning":   func(fs *vfs.Mem) error { return fs.Corrupt(name(2), 0, make([]byte, 1024)) },
		"a whole segment": func(fs *vfs.Mem) error { return fs.Corrupt(name(3), 0, make([]byte, len(content(3)))) },
		"a lost segment":  func(fs *vfs.Mem) error { return fs.Remove(name(3)) },
		"a cut segment":   func(fs *vfs.Mem) error { return vfs.WriteFile(fs, name(2), content(2)[:900]) },
		"swapped segments": func(fs *vfs.Mem) error {
			return errors.Join(vfs.WriteFile(fs, name(1), content(2)), vfs.WriteFile(fs, name(2), content(1)))
		},
	} {
		fs, out := s.FS.Clone(), old.Clone()
		if err := corruption(fs); err != nil {
			t.Fatal(err)
		}
		b := run(t, fs, out, backup.Options{}, nil).Buckets[0]
		// What the older backup has already is not read again, unless its size or its header differ.
		if seen := len(b.Corruption) > 0; seen == (what == "two bytes") || seen && !b.Corruption[0].Right {
			t.Errorf("%s, with an older backup: %+v, %v", what, b.Corruption, b.Err)
		}
		logs, err := storetest.Entries(out)
		if err != nil {
			t.Errorf("%s: the older backup is damaged now: %v", what, err)
			continue
		}
		samePrefix(t, whole, logs, s.Commits())
		fresh := run(t, fs, vfs.NewMem(vfs.MemOptions{}), backup.Options{}, nil).Buckets[0]
		if len(fresh.Corruption) == 0 || fresh.Kept > 0 || fresh.Corruption[0].Right != (what == "a header") {
			t.Errorf("%s, without an older backup: %+v", what, fresh)
		}
	}
}

// TestCopy_KnowsMore: a power cut has cost the last write of raft.state, and the header of the only segment is
// corrupt. The older backup knows that the entry there was committed.
func TestCopy_KnowsMore(t *testing.T) {
	s, err := storetest.New(1, 1, 8)
	if err == nil {
		err = s.Append(1, 300)
	}
	state, err2 := s.FS.ReadFile(inspect.StatePath(0))
	if err = errors.Join(err, err2, s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	out := vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, out, backup.Options{}, nil)
	want := entries(t, out.Clone())
	fs := s.FS.Clone()
	if err := errors.Join(s.Close(), vfs.WriteFile(fs, inspect.StatePath(0), state),
		fs.FlipBit(inspect.SegmentPath(0, 1), 22, 0)); err != nil {
		t.Fatal(err)
	}
	if b := run(t, fs, out, backup.Options{}, nil).Buckets[0]; len(b.Corruption) != 1 || !b.Corruption[0].Right {
		t.Errorf("%+v", b)
	}
	if got := entries(t, out); len(want[0]) != 1 || !reflect.DeepEqual(got, want) {
		t.Errorf("the backup had %d entries, and has %d", len(want[0]), len(got[0]))
	}
}

// TestCopy_Corruption: a backup never replaces what the older one has and the store has lost.
func TestCopy_Corruption(t *testing.T) {
	s := newStore(t)
	if err := errors.Join(s.Append(20, 0), s.SaveCommits()); err != nil { // the last segments have several frames
		t.Fatal(err)
	}
	out := vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, out, backup.Options{}, nil)
	whole := entries(t, out.Clone())

	fs := s.FS.Clone()
	files, err := inspect.Segments(fs, 0)
	if err != nil {
		t.Fatal(err)
	}
	last := inspect.SegmentPath(0, files[len(files)-1])
	if err := fs.FlipBit(last, 300, 1); err != nil {
		t.Fatal(err)
	}
	c := run(t, fs, out, backup.Options{}, nil)
	if b := c.Buckets[0]; len(b.Corruption) != 1 || !b.Corruption[0].Right {
		t.Errorf("with an older backup: %+v", b)
	}
	samePrefix(t, whole, entries(t, out.Clone()), s.Commits())

	fresh := vfs.NewMem(vfs.MemOptions{})
	if b := run(t, fs, fresh, backup.Options{}, nil).Buckets[0]; len(b.Corruption) != 1 || b.Corruption[0].File != last ||
		b.Corruption[0].Right {
		t.Errorf("without one: %+v", b)
	}

	if err := fs.Remove(last); err != nil {
		t.Fatal(err)
	}
	if b := run(t, fs, out, backup.Options{}, nil).Buckets[0]; b.Err == nil || !strings.Contains(b.Err.Error(), "lost") {
		t.Errorf("of a store that has lost its last segment: %+v", b)
	}
	samePrefix(t, whole, entries(t, out), s.Commits())
}

// TestCopy_Replaced: the last entry of the older backup was not committed, another one took its place in the log,
// and that is corrupt now. The backup must not get later entries behind its own.
func TestCopy_Replaced(t *testing.T) {
	s := newStore(t)
	if err := errors.Join(s.Append(20, 0), s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	out := vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, out, backup.Options{}, nil)
	id, _, err := core.ReadIdentity(out)
	files, err2 := inspect.Segments(out, 0)
	if err = errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	number := files[len(files)-1]
	name, seed := inspect.SegmentPath(0, number), segment.Seed(id.Salt, 0, number)
	data, err := out.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	_, off, err := segment.DecodeHeader(seed, number, data)
	last, err2 := segment.DecodeFrame(seed, data[off:])
	for err = errors.Join(err, err2); err == nil && off+last.Size < int64(len(data)); {
		off += last.Size
		last, err = segment.DecodeFrame(seed, data[off:])
	}
	index := last.Entry.Index
	other, _ := segment.AppendFrame(append([]byte(nil), data[:off]...), seed, last.PrevCRC, segment.Entry{
		Kind: segment.Empty, Term: last.Entry.Term, Index: index,
	})
	state := segment.EncodeState(segment.Seed(id.Salt, 0, 0), segment.State{Term: last.Entry.Term, Commit: index - 1})
	err = errors.Join(err, vfs.WriteFile(out, name, other), vfs.WriteFile(out, inspect.StatePath(0), state),
		s.Append(20, 0), s.SaveCommits())
	if err != nil {
		t.Fatal(err)
	}
	fs := s.FS.Clone()
	if err := fs.Corrupt(name, off+segment.FrameHead, []byte{1, 2, 3}); err != nil {
		t.Fatal(err)
	}
	b := run(t, fs, out, backup.Options{}, nil).Buckets[0]
	if got, err := out.ReadFile(name); err != nil || !bytes.Equal(got, other) {
		t.Errorf("the older segment has changed; %v", err)
	}
	if b.Err == nil || !strings.Contains(b.Err.Error(), "does not confirm") {
		t.Errorf("the backup reports %+v", b)
	}
}

// TestCopy_RestoredFromCluster: a store restored from one node of several goes on alone. Each of its buckets begins in
// a higher term than all that the log says of members.
func TestCopy_RestoredFromCluster(t *testing.T) {
	s := newStore(t)
	_, err := s.Change([]byte("another node"))
	if err = errors.Join(err, s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	fs := s.FS.Clone()
	original, _, err := core.ReadIdentity(fs)
	high := segment.EncodeState(segment.Seed(original.Salt, 1, 0), segment.State{Term: 7, Commit: s.Commits()[1]})
	if err = errors.Join(err, vfs.WriteFile(fs, inspect.StatePath(1), high)); err != nil {
		t.Fatal(err)
	}
	from := vfs.FS(fs)
	cluster := original.Cluster
	for range 2 { // a restored store can be restored again
		out := vfs.NewMem(vfs.MemOptions{})
		run(t, from, out, backup.Options{Node: uuid.New()}, nil)
		id, _, err := core.ReadIdentity(out)
		if err != nil || id.RestoredAt() != 7 || id.HasPeers() || id.Cluster == cluster || !id.Same(original) {
			t.Errorf("the identity is %+v, %v", id, err)
		}
		for b := range id.Buckets {
			st, err := inspect.ReadState(out, id, event.BucketID(b))
			if err != nil || st.Term != 7 || st.Commit != s.Commits()[b] {
				t.Errorf("bucket %d begins with %+v, %v, and %d entries are committed", b, st, err, s.Commits()[b])
			}
		}
		samePrefix(t, entries(t, s.FS.Clone()), entries(t, out.Clone()), s.Commits())
		lost := out.Clone()
		if err := lost.Remove(inspect.StatePath(0)); err != nil {
			t.Fatal(err)
		}
		p, err := repair.New(lost, repair.Options{AcceptLoss: true})
		if err == nil {
			err = p.Apply()
		}
		if st, readErr := inspect.ReadState(lost, id, 0); err != nil || readErr != nil || st.Term != 7+bucket.CutTerms {
			t.Errorf("bucket 0 has lost raft.state, and is repaired: %+v, %v, %v", st, err, readErr)
		}
		from, cluster = out, id.Cluster
	}
}

// TestCopy_CorruptionAfterInterruption: an interrupted backup has copied a segment, and has not written raft.state. The
// next one keeps its committed entries, which the store has lost since.
func TestCopy_CorruptionAfterInterruption(t *testing.T) {
	s, err := storetest.New(1, 1, 8)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	out := vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, out, backup.Options{}, nil)
	if err := errors.Join(s.Append(6, 0), s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	c, err := backup.New(s.FS, out, backup.Options{})
	for err == nil && (len(c.Buckets) == 0 || c.Buckets[0].Copied == 0) {
		_, err = c.Step()
	}
	want, fs := entries(t, out.Clone()), s.FS.Clone()
	data, err2 := out.ReadFile(inspect.SegmentPath(0, 1))
	if err = errors.Join(err, err2, fs.Corrupt(inspect.SegmentPath(0, 1), 0, make([]byte, len(data)))); err != nil {
		t.Fatal(err)
	}
	if b := run(t, fs, out, backup.Options{}, nil).Buckets[0]; b.Err == nil || !strings.Contains(b.Err.Error(), "lost") {
		t.Errorf("the loss is not reported: %+v", b)
	}
	if got := entries(t, out); len(want[0]) != 6 || !reflect.DeepEqual(got, want) {
		t.Errorf("the backup had %d entries, and has %d", len(want[0]), len(got[0]))
	}
}

// TestCopy_OlderStateCorrupt: the frames of the older backup still say what is committed there.
func TestCopy_OlderStateCorrupt(t *testing.T) {
	s, err := storetest.New(1, 1, 8)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := errors.Join(s.Append(6, 0), s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	out, fs, name := vfs.NewMem(vfs.MemOptions{}), s.FS.Clone(), inspect.SegmentPath(0, 1)
	run(t, fs, out, backup.Options{}, nil)
	want, err := out.ReadFile(name)
	err = errors.Join(err, vfs.WriteFile(out, inspect.StatePath(0), []byte("rotten")))
	if err = errors.Join(err, fs.Corrupt(name, int64(len(want)/2), make([]byte, len(want)/2))); err != nil {
		t.Fatal(err)
	}
	b := run(t, fs, out, backup.Options{}, nil).Buckets[0]
	if got, _ := out.ReadFile(name); b.Err == nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the last copy of the entries is kept: %t, %+v", reflect.DeepEqual(got, want), b)
	}
	b = run(t, s.FS, out, backup.Options{}, nil).Buckets[0]
	if b.Err != nil || len(entries(t, out)[0]) != 6 {
		t.Errorf("a whole store does not mend the backup: %+v", b)
	}
}

// TestCopy_SegmentAppears: the store begins a segment after its files were listed, and the older backup has that one,
// too. So it is if a crash has cost the store the segment, and it is begun again at the same entry.
func TestCopy_SegmentAppears(t *testing.T) {
	s := newStore(t)
	out := vfs.NewMem(vfs.MemOptions{})
	before := s.Commits()
	grown := false
	c := run(t, s.FS, out, backup.Options{}, func() error {
		if grown {
			return nil
		}
		grown = true
		err := s.Append(100, 300)
		run(t, s.FS, out, backup.Options{}, nil)
		return err
	})
	if b := c.Buckets[0]; b.Err != nil || len(b.Corruption) > 0 || b.Kept == 0 {
		t.Errorf("bucket 0: %+v", b)
	}
	samePrefix(t, entries(t, s.FS.Clone()), entries(t, out.Clone()), before)
}
