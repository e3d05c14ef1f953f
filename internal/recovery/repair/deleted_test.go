package repair_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

func TestRepair_PackedSegment(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := storetest.New(1, 1, 4)
	must(err)
	must(s.Append(100, 300))
	older := s.FS.Clone()
	setOldestFormat(t, older)
	at, deleted, err := s.DeleteSome()
	must(errors.Join(err, s.Append(30, 300), s.Compact(), s.SaveCommits(), s.Close()))
	name := inspect.SegmentPath(0, deleted[0].At.Segment)
	plain, err := vfs.ReadFile(packed.FS(s.FS), name, 1<<20)
	must(err)
	flip := func(fs *vfs.Mem) error { return fs.FlipBit(name, 500, 3) }
	spoil := func(fs *vfs.Mem) error { return fs.Corrupt(name, 500, []byte("spoiled")) }
	lose := func(fs *vfs.Mem) error { return errors.Join(spoil(fs), fs.Remove("store.state")) }

	for what, c := range map[string]struct {
		corruption func(*vfs.Mem) error
		from       vfs.FS
		comesBack  bool
	}{
		"a bit of a block":   {flip, nil, false},
		"a bit, and a copy":  {flip, older, false},
		"a bit of a table":   {func(fs *vfs.Mem) error { return fs.FlipBit(name, 40, 0) }, nil, false},
		"from a packed copy": {spoil, s.FS, false},
		"from an older copy": {spoil, older, true},
		"store.state, too":   {lose, older, true},
	} {
		fs := s.FS.Clone()
		must(c.corruption(fs))
		p, err := repair.New(fs, repair.Options{From: c.from})
		must(err)
		must(applyDurably(fs, p))
		id, _, err := core.ReadIdentity(fs)
		must(err)
		r, remnants, err := inspect.VerifyDeleted(fs, id, 0, at, nil)
		must(err)
		got, err := fs.ReadFile(name)
		must(err)
		named := slices.ContainsFunc(remnants, func(r inspect.Remnant) bool { return r.File == name })
		if p.Left != nil || r.Corruption != nil || !id.HasCommitTimes() || bytes.Equal(got, plain) == c.comesBack ||
			bytes.Contains(got, deleted[0].Payload) != c.comesBack || named != c.comesBack {
			t.Errorf("%s: left %v, damage %v, format 3: %v, remnants %v", what, p.Left, r.Corruption, id.HasCommitTimes(),
				remnants)
		}
	}

	// Nobody reports the corruption of a loss that was accepted, but its bytes may still have anything.
	must(spoil(s.FS))
	p, err := repair.New(s.FS, repair.Options{AcceptLoss: true})
	must(err)
	must(applyDurably(s.FS, p))
	id, _, err := core.ReadIdentity(s.FS)
	must(err)
	if r, remnants, err := inspect.VerifyDeleted(s.FS, id, 0, at, nil); err != nil || r.Corruption != nil ||
		remnants == nil {
		t.Errorf("after the loss is accepted: %v, damage %v, remnants %v", err, r.Corruption, remnants)
	}
}

// store.state comes from a backup that is older than the codec of a segment.
func TestRepair_RaisesTheFormatForAZstdSegment(t *testing.T) {
	fs := newStore(t, 1)
	from := copyOf(t, fs)
	setOldestFormat(t, from)
	if err := errors.Join(storetest.Pack(fs, 0, 1), fs.Remove("store.state")); err != nil {
		t.Fatal(err)
	}
	apply(t, fs, from)
	if id, _, err := core.ReadIdentity(fs); err != nil || id.Format != segment.Format6 {
		t.Errorf("the store has format %d: %v", id.Format, err)
	}
}

func setOldestFormat(t *testing.T, fs vfs.FS) {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	id.Format = 0
	if err := errors.Join(err, core.WriteIdentity(fs, id)); err != nil {
		t.Fatal(err)
	}
}

// The release that has written an old directory must still open it after a repair.
func TestRepair_KeepsAnOldFormat(t *testing.T) {
	fs := newStore(t, 1)
	setOldestFormat(t, fs)
	from := copyOf(t, fs)
	if err := fs.Corrupt(inspect.SegmentPath(0, 1), 500, []byte("spoiled")); err != nil {
		t.Fatal(err)
	}
	apply(t, fs, from)
	if id, _, err := core.ReadIdentity(fs); err != nil || id.Format != 0 {
		t.Errorf("the store has format %d: %v", id.Format, err)
	}
}
