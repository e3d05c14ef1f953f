package bucket

import (
	"errors"
	"path"
	"strings"

	"sierradb/internal/base/job"
	"sierradb/vfs"
)

// ReplacedDir is the folder of the store in which repairs keep the files that they replace: each one in a folder of
// its own, under their names.
const ReplacedDir = "replaced"

// Leftovers names a file that may hold deleted events of the bucket in dir although it is no part of the log, or
// returns "". Such files appear while the bucket is closed, outlive the replica, and go only when an operator removes
// them. After the answer "", no power cut brings such a file back.
func Leftovers(fs vfs.FS, dir string) (why string) {
	dirs, why := findLeftovers(fs, dir)
	if why != "" {
		return why
	}
	// Neither rm nor a repair that has failed syncs what it removes.
	for _, dir := range append(dirs, ReplacedDir) {
		if err := syncNearest(fs, dir); err != nil {
			return "the removal of files that repairs have kept can't be synced: " + err.Error()
		}
	}
	return ""
}

// syncNearest syncs a directory or, if that is missing, the nearest one above it.
func syncNearest(fs vfs.FS, dir string) error {
	for ; dir != "."; dir = path.Dir(dir) {
		// SyncDir may have kept the directory open, and not every file system tells it of a removal.
		if _, err := fs.List(dir); !errors.Is(err, vfs.ErrNotExist) {
			break
		}
	}
	return fs.SyncDir(dir)
}

// findLeftovers is Leftovers without syncs. If it finds nothing, it returns the directories in which it has looked.
func findLeftovers(fs vfs.FS, dir string) (dirs []string, why string) {
	dirs = []string{dir}
	repairs, err := fs.List(ReplacedDir)
	for _, name := range repairs {
		if strings.HasSuffix(name, "/") {
			dirs = append(dirs, path.Join(ReplacedDir, name, dir))
		}
	}
	for i := 0; i < len(dirs) && (err == nil || errors.Is(err, vfs.ErrNotExist)); i++ {
		var names []string
		names, err = fs.List(dirs[i])
		for _, name := range names {
			if strings.HasSuffix(name, misfiledSuffix) || i > 0 && strings.Contains(name, ".seg") {
				return nil, path.Join(dirs[i], name) + " may have what was deleted: remove it"
			}
		}
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return nil, "the files that repairs have kept can't be listed: " + err.Error()
	}
	return dirs, ""
}

// NamesMisfiled says whether an answer of Leftovers or [Bucket.Compacted] is about a misfiled segment. That may have
// the events of any bucket.
func NamesMisfiled(why string) bool { return strings.Contains(why, misfiledSuffix+" ") }

// notLooked stands for what Leftovers says until it was asked.
const notLooked = "it has not looked yet for files that repairs have kept"

// nextLeftoverSearch returns the job of calling [Leftovers] once no leftover file is listed any more. It takes turns
// with other jobs, in case its syncs keep failing.
func (c *compactor) nextLeftoverSearch() *job.Job {
	fs, dir := c.b.fs, c.b.dir
	isDue := c.left != "" && (c.b.deletions.records > 0 || NamesMisfiled(c.left)) && !c.searched
	c.searched = false
	if !isDue {
		return nil
	}
	_, why := findLeftovers(fs, dir)
	if why != "" {
		c.left = why
		return nil
	}
	c.searched = true
	run := func(*job.Pace) error {
		why = Leftovers(fs, dir)
		return nil
	}
	return &job.Job{Purpose: job.Leftovers, Run: run, End: func(error) (*job.Job, error) {
		c.left = why
		return nil, nil
	}}
}
