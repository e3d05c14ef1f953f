package replay

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"sierradb/vfs"
)

// Durable returns what no power cut can take from a file, or from each file of a directory.
func (d *Disk) Durable(name string) (contents [][]byte) {
	entries, err := d.mem.List(name)
	if err != nil {
		entries = []string{"."}
	}
	for _, entry := range entries {
		if content, err := d.mem.Durable(path.Join(name, entry)); err == nil {
			contents = append(contents, content)
		}
	}
	return contents
}

// cutRand draws the choices of a power cut.
type cutRand struct{ *rand.Rand }

func (r cutRand) Uint64n(n uint64) uint64 { return r.Uint64N(n) }

// Cut writes what a power cut leaves at this moment into a new directory. The replay can go on afterwards.
func (d *Disk) Cut(to string, mode vfs.CutMode, random *rand.Rand) (vfs.CutReport, error) {
	left := d.mem.Clone()
	report := left.PowerCut(cutRand{random}, mode)
	return report, export(left, ".", to)
}

// export copies a directory of a disk in memory to the same name below a real one.
func export(mem *vfs.Mem, dir, to string) error {
	if err := os.MkdirAll(filepath.Join(to, dir), 0o700); err != nil {
		return err
	}
	entries, err := mem.List(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		copyEntry := exportFile
		if strings.HasSuffix(entry, "/") {
			copyEntry = export
		}
		if err := copyEntry(mem, path.Join(dir, entry), to); err != nil {
			return err
		}
	}
	return nil
}

func exportFile(mem *vfs.Mem, name, to string) error {
	content, err := mem.ReadFile(name)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(to, name), content, 0o600)
}

// Compare returns an error unless the real directory has the same files as the disk. After the last step, this shows
// that the trace has every change, also those that name no file, such as writes through io_uring.
func (d *Disk) Compare() error {
	var names []string
	real := os.DirFS(d.root)
	err := fs.WalkDir(real, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		return err
	}
	slices.Sort(names)
	if replayed := d.mem.Names(); !slices.Equal(names, replayed) {
		return fmt.Errorf("the trace lacks a change: %s has the files %v, and its replay has %v", d.root, names, replayed)
	}
	for _, name := range names {
		content, err := fs.ReadFile(real, name)
		if err != nil {
			return err
		}
		if replayed, err := d.mem.ReadFile(name); err != nil || !bytes.Equal(content, replayed) {
			return fmt.Errorf("the trace lacks a change: %s in %s differs from its replay", name, d.root)
		}
	}
	return nil
}
