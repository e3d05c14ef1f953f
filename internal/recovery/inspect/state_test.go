package inspect_test

import (
	"testing"

	"sierradb/core"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// badReadFS returns zeros for the first bytes of each file, until its pages are dropped.
type badReadFS struct {
	vfs.FS
	evicted *bool
}

type badReadFile struct {
	vfs.File
	evicted *bool
}

func (fs badReadFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := fs.FS.Open(name, flag)
	return badReadFile{f, fs.evicted}, err
}

func (f badReadFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if !*f.evicted {
		clear(p[:min(n, 4096)])
	}
	return n, err
}

func (f badReadFile) Evict() error {
	*f.evicted = true
	return f.File.Evict()
}

// TestReadState_BadRead hides the slot of raft.state that is in use from the first read. The other slot is older or
// empty: who believed that read would vote twice.
func TestReadState_BadRead(t *testing.T) {
	s := newStore(t, 3)
	id, _, err := core.ReadIdentity(s.FS)
	if err != nil {
		t.Fatal(err)
	}
	want, err := inspect.ReadState(s.FS, id, 0)
	if err != nil || !want.Valid {
		t.Fatalf("%+v, %v", want, err)
	}
	if got, err := inspect.ReadState(badReadFS{s.FS, new(bool)}, id, 0); err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}
