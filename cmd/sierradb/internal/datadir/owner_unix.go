//go:build unix

package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"sierradb/internal/base/shell"
)

// ownerOf returns the user and the group that a file belongs to.
func ownerOf(name string) (uid, gid int, err error) {
	st, err := os.Stat(name)
	if err != nil {
		return 0, 0, err
	}
	owner := st.Sys().(*syscall.Stat_t)
	return int(owner.Uid), int(owner.Gid), nil
}

// userName returns the name of a user, as chown takes it.
func userName(uid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}

// groupName returns the name of a group, as chown takes it.
func groupName(gid int) string {
	if g, err := user.LookupGroupId(strconv.Itoa(gid)); err == nil {
		return g.Name
	}
	return strconv.Itoa(gid)
}

// OwnAs gives directories that root has just made, the outermost first, the owner of another one, unless they have one
// already from the directory above. So a copy of a database belongs to whom the original belongs to.
func OwnAs(made []string, other string) error {
	uid, gid, err := ownerOf(other)
	if err != nil || os.Geteuid() != 0 || uid == 0 || len(made) == 0 {
		return err
	}
	// Where somebody else may rename things, a link could stand in their place by now.
	if above, _, err := ownerOf(filepath.Dir(made[0])); err != nil || above != 0 {
		return err
	}
	for _, dir := range slices.Backward(made) { // the owner of an outer one may rename the others at once
		if err := os.Lchown(dir, uid, gid); err != nil {
			return fmt.Errorf("the copy can't be given to the owner of %s (%w): before a server uses it, "+
				"type where root may do that: chown -R %s:%s %s", other, err, userName(uid), groupName(gid), shell.Word(made[0]))
		}
	}
	return nil
}

// AccessAdvice says whose a directory or a file is that this process may not use, and what to type. It returns "" if
// err has another reason.
func AccessAdvice(name string, err error) string {
	if !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	if file := new(fs.PathError); errors.As(err, &file) {
		name = file.Path
	}
	name, _ = filepath.Abs(name) // fails only if the working directory is gone
	me, mine := userName(os.Geteuid()), userName(os.Geteuid())+":"+groupName(os.Getegid())
	st, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Sprintf("; %s may not make it, so type as root: install -d -m 700 -o %s -g %s %s",
			me, me, groupName(os.Getegid()), shell.Word(name))
	}
	found, owner := foreignFile(name)
	if found == "" {
		return ""
	}
	text := fmt.Sprintf("; %s belongs to %s, and this process runs as %s: ", found, userName(owner), me)
	switch {
	case len(found) < len(name):
		return text + "choose a place that " + me + " may enter"
	case !st.IsDir():
		return text + "type as root: chown " + me + " " + shell.Word(name)
	case found == name && owner != 0:
		return text + "run it as " + userName(owner) + ", with sudo -u " + userName(owner) + " sierradb ..."
	}
	return text + fmt.Sprintf("if all of %s is meant for %s, type as root: chown -R %s %s",
		name, me, mine, shell.Word(name))
}

// foreignFile returns the first file of another user in a directory, which may be the directory itself or, if that
// can't be seen, one above it.
func foreignFile(dir string) (name string, owner int) {
	for _, _, err := ownerOf(dir); err != nil && dir != filepath.Dir(dir); _, _, err = ownerOf(dir) {
		dir = filepath.Dir(dir)
	}
	filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		uid, _, err := ownerOf(path)
		if err != nil || uid == os.Geteuid() {
			return nil
		}
		name, owner = path, uid
		return fs.SkipAll
	})
	return name, owner
}
