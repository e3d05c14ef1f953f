package inspect_test

import (
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/inspect"
	"sierradb/core/storetest"
	"sierradb/internal/heavy"
	"sierradb/vfs"
)

// busyFS lets a server work before each operation of a reader.
type busyFS struct {
	vfs.FS
	work func()
}

func (fs busyFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	fs.work()
	f, err := fs.FS.Open(name, flag)
	return busyFile{f, fs.work}, err
}

func (fs busyFS) List(dir string) ([]string, error) {
	fs.work()
	return fs.FS.List(dir)
}

type busyFile struct {
	vfs.File
	work func()
}

func (f busyFile) ReadAt(p []byte, off int64) (int, error) {
	f.work()
	return f.File.ReadAt(p, off)
}

func (f busyFile) Size() (int64, error) {
	f.work()
	return f.File.Size()
}

// TestVerify_BesideServer: while a log is read, a server appends to it, rolls segments, dies and starts again. None
// of that looks like corruption.
func TestVerify_BesideServer(t *testing.T) {
	restarts, seeds := 0, heavy.Size(600, 40)
	for seed := range uint64(seeds) {
		r := actor.NewRand(seed)
		s, err := storetest.New(seed, 1, 4)
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		check(err)
		check(s.Append(r.Range(1, 40), 300))
		id, _, err := core.ReadIdentity(s.FS)
		check(err)
		work := func() {
			switch r.Intn(12) {
			case 0, 1, 2:
				check(s.Append(r.Range(1, 20), 300))
			case 3:
				check(s.Reserve(r.Range(1, 20), 600))
			case 4:
				check(s.SaveCommits())
			case 5:
				restarts++
				check(s.Restart(r.Chance(1, 2)))
			}
		}
		rep, err := inspect.Verify(busyFS{s.FS, work}, id, 0, nil)
		check(err)
		if len(rep.Corruption) > 0 {
			t.Errorf("seed %d: %d entries and this damage were found: %+v", seed, rep.Entries, rep.Corruption)
		}
		check(s.Close())
	}
	if restarts < seeds {
		t.Errorf("the servers started again %d times", restarts)
	}
}
