package tools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/vfs"
)

const (
	rowsCheckpoint    = "checkpoint"
	rowsCheckpointMax = 16 << 20
	rowsLock          = "export.lock"
	rowsSuffix        = ".jsonl"
	stagedSuffix      = ".staged"
)

// rowFiles is the directory of export --rows. A file is added in three durable steps: it is staged under a name that no
// query reads, the checkpoint moves, and the file gets its final name. After an interruption, the next run completes a
// staged file that the checkpoint counts, and removes any other. So no run depends on a finished file, and a user may
// move those away at any time.
type rowFiles struct {
	fs   vfs.FS
	lock io.Closer

	// The exported fields are the checkpoint.
	Files    int    `json:"files"` // the number of the last one
	Position string `json:"position"`
	Filter   string `json:"filter"`
}

func rowFileName(n int, suffix string) string { return fmt.Sprintf("%09d%s", n, suffix) }

// openRowFiles locks a directory that is empty or has the rows of a filter.
func openRowFiles(fs vfs.FS, filter string) (*rowFiles, error) {
	names, err := fs.List(".")
	if err != nil {
		return nil, err
	}
	isForeign := func(name string) bool {
		return name != rowsLock && name != rowsCheckpoint+vfs.TempSuffix && name != "lost+found/" && name[0] != '.'
	}
	if i := slices.IndexFunc(names, isForeign); i >= 0 && !slices.Contains(names, rowsCheckpoint) {
		return nil, fmt.Errorf("it has %s but no checkpoint of an export: name a new or empty directory", names[i])
	}
	f := &rowFiles{fs: fs}
	f.lock, err = fs.Lock(rowsLock, datadir.ToolOwner("export", time.Now()))
	if locked, ok := errors.AsType[*vfs.LockedError](err); ok {
		return nil, fmt.Errorf("it is in use by %s: wait until that has ended", locked.Owner)
	}
	if err != nil {
		return nil, err
	}
	if err := f.load(filter); err != nil {
		return nil, errors.Join(err, f.lock.Close())
	}
	return f, nil
}

func (f *rowFiles) load(filter string) error {
	switch text, err := vfs.ReadFile(f.fs, rowsCheckpoint, rowsCheckpointMax); {
	case errors.Is(err, vfs.ErrNotExist):
		f.Filter = filter
		return f.save()
	case err != nil:
		return err
	case json.Unmarshal(text, f) != nil || f.Filter == "" || f.Files > 0 && f.Position == "":
		return errors.New("its checkpoint is corrupt: export into a new directory")
	case f.Filter == filter:
	case f.Files > 0:
		return fmt.Errorf("its rows were exported with %s, and this run has %s: repeat that filter, or export into a "+
			"new directory", f.Filter, filter)
	default: // a filter that has matched nothing may be corrected
		f.Filter, f.Position = filter, ""
	}
	return f.recover()
}

// recover ends what an interrupted run has left.
func (f *rowFiles) recover() error {
	if err := f.fs.SyncDir("."); err != nil { // the checkpoint of a run that was killed may not be durable yet
		return err
	}
	names, err := f.fs.List(".")
	if err != nil {
		return err
	}
	last, next := rowFileName(f.Files, rowsSuffix), rowFileName(f.Files+1, stagedSuffix)
	for _, name := range names {
		switch {
		case name == rowFileName(f.Files, stagedSuffix):
			err = f.publish()
		case name == next || name == next+vfs.TempSuffix:
			err = f.fs.Remove(name)
		case strings.TrimLeft(name, "0123456789") == rowsSuffix && len(name) == len(last) && name > last:
			err = fmt.Errorf("%s is newer than the checkpoint, so its rows would be exported twice: remove the files "+
				"after %s, or export into a new directory", name, last)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// add stores the rows up to a position. Without rows it only moves the checkpoint.
func (f *rowFiles) add(rows []byte, position string) error {
	f.Position = position
	if len(rows) == 0 {
		return f.save()
	}
	f.Files++
	if err := vfs.WriteFile(f.fs, rowFileName(f.Files, stagedSuffix), rows); err != nil {
		return err
	}
	if err := f.save(); err != nil {
		return err
	}
	return f.publish()
}

func (f *rowFiles) save() error {
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	return vfs.WriteFile(f.fs, rowsCheckpoint, append(text, '\n'))
}

func (f *rowFiles) publish() error {
	if err := f.fs.Rename(rowFileName(f.Files, stagedSuffix), rowFileName(f.Files, rowsSuffix)); err != nil {
		return err
	}
	return f.fs.SyncDir(".")
}
