package bucket

import (
	"errors"
	"path"
	"strings"

	"sierradb/vfs"
)

// ReplacedDir is the folder of the store in which repairs keep the files that they replace: each one in a folder of
// its own, under their names.
const ReplacedDir = "replaced"

// Leftovers says which file may have deleted events of the bucket in dir although it is no part of its log, "" if
// there is none. Such files come while the bucket is closed, outlive its copy, and go only when an operator removes
// them.
func Leftovers(fs vfs.FS, dir string) (why string) {
	dirs := []string{dir}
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
				return path.Join(dirs[i], name) + " may have what was deleted: remove it"
			}
		}
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return "the files that repairs have kept can't be listed: " + err.Error()
	}
	return ""
}

// notLooked stands for what Leftovers says until it was asked.
const notLooked = "it has not looked yet for files that repairs have kept"
