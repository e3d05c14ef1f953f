package backup

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/vfs"
)

// lockName is the file that whoever writes a directory has made before.
const lockName = "LOCK"

// listTarget lists a directory of a target, without the one that a new disk has from the start.
func listTarget(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return name == "lost+found/" }), err
}

// CheckEmpty returns ErrNotEmpty if the root of fs has anything but a lock.
func CheckEmpty(fs vfs.FS) error {
	names, err := listTarget(fs, ".")
	if i := slices.IndexFunc(names, func(name string) bool { return name != lockName }); i >= 0 {
		return fmt.Errorf("%w (it has %q)", ErrNotEmpty, names[i])
	}
	return err
}

// Restore makes the store in the root of to, which must be empty or unfinished, and returns what its buckets have and
// how many bytes were written. It is a node alone, with ids that are drawn from r. progress is as in [Options].
//
// After an error the directory is empty again, unless a source is an archive: see [IsUnfinished] and [Discard].
// store.state is written last, so that no server uses what a crash leaves.
func (p *Plan) Restore(to vfs.FS, r *actor.Rand, progress func(bytes int64)) (made []Bucket, bytes int64, err error) {
	if err := p.prepare(to); err != nil {
		return nil, 0, err
	}
	if progress == nil {
		progress = func(int64) {}
	}
	switch {
	case p.WhyNoSplit() == nil:
		made, bytes, err = p.split(to, r, progress)
	case p.Buckets != p.Identity.Buckets:
		made, bytes, err = p.rebucket(to, r, progress)
	case p.Revised != nil:
		made, bytes, err = p.rewrite(to, r, progress)
	default:
		c := p.newCopy(to, Options{Node: core.NewNode(r), Progress: progress})
		if p.copiesSegments() {
			err = c.copyArchive()
		}
		for more := true; more && err == nil; {
			more, err = c.Step()
		}
		made, bytes = c.Buckets, c.Bytes
	}
	if err == nil {
		return made, bytes, nil
	}
	if p.readsArchive && IsUnfinished(to) {
		return nil, 0, err
	}
	if removeErr := removeStore(to); removeErr != nil {
		return nil, 0, fmt.Errorf("%w; delete what was written, which has failed, too: %v", err, removeErr)
	}
	return nil, 0, err
}

// prepare refuses a target that has anything but the work of an earlier restore, and keeps of that what is of use.
func (p *Plan) prepare(to vfs.FS) error {
	err := CheckEmpty(to)
	isUnfinished := errors.Is(err, ErrNotEmpty) && IsUnfinished(to)
	switch {
	case err != nil && !isUnfinished:
		return err
	case p.readsArchive:
		return p.resume(to)
	case isUnfinished:
		return Discard(to)
	}
	return nil
}

// newCopy prepares a restore that keeps the number of buckets.
func (p *Plan) newCopy(to vfs.FS, o Options) *Copy {
	return &Copy{Identity: p.Identity, to: to, o: o, plan: p, stale: true}
}

// removeStore deletes what a restore has written. store.state goes first, if it has got that far.
func removeStore(fs vfs.FS) error {
	if exists, err := core.Exists(fs); err != nil {
		return err
	} else if exists {
		if err := errors.Join(fs.Remove("store.state"), fs.SyncDir(".")); err != nil {
			return err
		}
	}
	return removeBelow(fs, ".")
}

// removeBelow deletes all that is in a directory but the lock.
func removeBelow(fs vfs.FS, dir string) error {
	names, err := listTarget(fs, dir)
	for _, name := range names {
		full := path.Join(dir, name)
		if err == nil && strings.HasSuffix(name, "/") {
			err = removeBelow(fs, full)
		}
		if err == nil && full != lockName {
			err = fs.Remove(full)
		}
	}
	return err
}
