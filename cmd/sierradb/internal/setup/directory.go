package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/internal/base/bounded"
	"sierradb/vfs"
)

// A directory collects the changes of a run, and shows them to its later steps. Only commit writes. Names have slashes.
type directory struct {
	root     string
	changes  []change
	secrets  []string // files that get secretMode
	warnings []string
	readErr  error // the first one, other than a missing file
}

type change struct {
	name    string
	content []byte
	isNew   bool // the file must not exist, even if another run has made it meanwhile
}

const secretMode = 0o600

func (d *directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

func (d *directory) warnf(format string, args ...any) {
	d.warnings = append(d.warnings, fmt.Sprintf(format, args...))
}

// FileMax is the size of the largest file in the directory of a cluster. It has room for the program.
const FileMax = 512 << 20

// read returns nil only for a missing file.
func (d *directory) read(name string) []byte {
	for _, c := range d.changes {
		if c.name == name {
			return c.content
		}
	}
	content, err := bounded.ReadFile(d.path(name), FileMax)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		d.readErr = cmp.Or(d.readErr, err)
	}
	return content
}

func (d *directory) has(name string) bool { return d.read(name) != nil }

// text reads a file that a person may have saved.
func (d *directory) text(name string) string {
	text, err := textfile.Decode(d.read(name))
	if err != nil {
		d.readErr = cmp.Or(d.readErr, fmt.Errorf("%s: %w", d.path(name), err))
	}
	return string(text)
}

// create adds a file that is never replaced.
func (d *directory) create(name string, content []byte) {
	d.changes = append(d.changes, change{name, content, true})
}

// write adds or replaces a file, once in a run.
func (d *directory) write(name string, content []byte) {
	if old := d.read(name); old == nil || !bytes.Equal(old, content) {
		d.changes = append(d.changes, change{name: name, content: content})
	}
}

func (d *directory) protect(names ...string) { d.secrets = append(d.secrets, names...) }

// offeredFile has the checksums of what offer has last generated.
const offeredFile = ".generated"

// offer writes files that the operator may edit. An edited file stays, and gets the suffix .new on a version that
// differs from the one that was generated before.
func (d *directory) offer(files map[string]string) {
	earlier := strings.Split(d.text(offeredFile), "\n")
	var record strings.Builder
	for _, name := range slices.Sorted(maps.Keys(files)) {
		line := func(content []byte) string { return Checksum(content) + "  " + name }
		old, content := d.read(name), []byte(files[name])
		switch {
		case old == nil || bytes.Equal(old, content) || slices.Contains(earlier, line(old)):
			d.write(name, content)
		case !slices.Contains(earlier, line(content)):
			d.write(name+".new", content)
			d.warnf("%s may have your edits, so it stays: take what you need from %s.new", d.path(name), name)
		}
		fmt.Fprintln(&record, line(content))
	}
	d.write(offeredFile, []byte(record.String()))
}

// commit writes the files in the order of the steps, each at once, so that another run can complete an interrupted one.
func (d *directory) commit() (written []string, err error) {
	for _, c := range d.changes {
		if err := writeFile(d.path(c.name), c.content, c.isNew); err != nil {
			return written, err
		}
		if !strings.HasPrefix(c.name, ".") {
			written = append(written, c.name)
		}
	}
	for _, name := range d.secrets {
		if info, err := os.Stat(d.path(name)); err == nil && info.Mode().Perm()&^secretMode != 0 {
			if err := os.Chmod(d.path(name), secretMode); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}

func writeFile(name string, content []byte, isNew bool) error {
	if target, err := filepath.EvalSymlinks(name); err == nil { // the operator may keep node.toml in a repository
		name = target
	}
	folder := filepath.Dir(name)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(folder, ".part-*") // with secretMode
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	publish := os.Rename
	if isNew {
		publish = os.Link
	}
	if err := publish(f.Name(), name); err != nil {
		return err
	}
	return vfs.SyncOSDir(folder)
}
