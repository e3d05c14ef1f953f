package vfs

import (
	"bytes"
	"fmt"
	"slices"
)

// Clone returns an independent copy of the disk, including its unsynced operations. As after
// [Mem.Kill], no handle and no lock belongs to the copy.
func (m *Mem) Clone() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := cloner{}
	n := &Mem{
		opts: m.opts, root: c.inode(m.root), seq: m.seq, lastID: m.lastID, powerCuts: m.powerCuts,
		dirty: make(map[uint64]*inode), locks: make(map[*inode]string),
	}
	for i := range m.nameOps {
		op := m.nameOps[i]
		op.ino, op.replaced = c.inode(op.ino), c.inode(op.replaced)
		op.from.dir, op.to.dir = c.inode(op.from.dir), c.inode(op.to.dir)
		op.ancestors = nil
		for _, dir := range m.nameOps[i].ancestors {
			op.ancestors = append(op.ancestors, c.inode(dir))
		}
		n.nameOps = append(n.nameOps, op)
	}
	for id, ino := range m.dirty { //det:ok each entry by itself
		n.dirty[id] = c.inode(ino)
	}
	n.used = n.root.pageCount()
	return n
}

// cloner maps inodes to their copies.
type cloner map[*inode]*inode

func (c cloner) inode(ino *inode) *inode {
	if ino == nil {
		return nil
	}
	if n := c[ino]; n != nil {
		return n
	}
	n := &inode{
		id: ino.id, dir: ino.dir, linked: ino.linked,
		cache: ino.cache.clone(), disk: ino.disk.clone(),
		ops: slices.Clone(ino.ops), dropped: slices.Clone(ino.dropped),
	}
	c[ino] = n
	n.parent = c.inode(ino.parent)
	n.names, n.durable = c.names(ino.names), c.names(ino.durable)
	return n
}

func (c cloner) names(names map[string]*inode) map[string]*inode {
	if names == nil {
		return nil
	}
	out := make(map[string]*inode, len(names))
	for name, ino := range names { //det:ok each entry by itself
		out[name] = c.inode(ino)
	}
	return out
}

// Names returns the full names of all files that the process sees, in ascending order.
func (m *Mem) Names() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	names := m.root.fileNames("", nil)
	slices.Sort(names)
	return names
}

func (ino *inode) fileNames(prefix string, to []string) []string {
	for name, in := range ino.names { // sorted by Names
		if in.dir {
			to = in.fileNames(prefix+name+"/", to)
		} else {
			to = append(to, prefix+name)
		}
	}
	return to
}

// ReadFile returns the content of a file as the process sees it.
func (m *Mem) ReadFile(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ino, err := m.find("read", name, false)
	if err != nil {
		return nil, err
	}
	p := make([]byte, ino.cache.size)
	ino.cache.read(p, 0)
	return p, nil
}

// Unnamed returns the contents of the files that were removed or replaced, and that the process still has open.
func (m *Mem) Unnamed() (files [][]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ino := range m.unnamed {
		p := make([]byte, ino.cache.size)
		ino.cache.read(p, 0)
		files = append(files, p)
	}
	return files
}

// Durable returns the content of a file as it would be after a power cut that loses everything
// unsynced, its name included.
func (m *Mem) Durable(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ino, err := m.find("read", name, true)
	if err != nil {
		return nil, err
	}
	p := make([]byte, ino.disk.size)
	ino.disk.read(p, 0)
	return p, nil
}

// Corrupt overwrites the bytes at off with p, both on the medium and in the cache, like a
// latent fault of the device. This is not an unsynced operation, but changes those that wrote
// there. The bytes must lie inside the file.
func (m *Mem) Corrupt(name string, off int64, p []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	ino, err := m.find("corrupt", name, false)
	if err != nil {
		return err
	}
	if off < 0 || off > ino.cache.size-int64(len(p)) {
		return fail("corrupt", name,
			fmt.Errorf("bytes %d to %d are expected inside the file of %d bytes", off, off+int64(len(p)), ino.cache.size))
	}
	before := ino.cache.blocks
	ino.cache.write(p, off)
	if n := min(int64(len(p)), ino.disk.size-off); n > 0 {
		ino.disk.write(p[:n], off)
	}
	corruption := fileOp{kind: opWrite, off: off, data: p}
	for i := range ino.ops { // or the next sync would bring the right bytes back
		if op := &ino.ops[i]; op.kind == opWrite && op.off < off+int64(len(p)) && off < op.off+int64(len(op.data)) {
			op.data = bytes.Clone(op.data)
			corruption.patch(op.data, op.off)
		}
	}
	m.accountSpace(ino, before)
	return nil
}

// FlipBit inverts one bit, 0 to 7, of the byte at off, like Corrupt.
func (m *Mem) FlipBit(name string, off int64, bit uint8) error {
	p, err := m.ReadFile(name)
	if err != nil {
		return err
	}
	if off < 0 || off >= int64(len(p)) || bit > 7 {
		return fail("flip bit", name, fmt.Errorf("offset %d bit %d is not inside the file of %d bytes", off, bit, len(p)))
	}
	return m.Corrupt(name, off, []byte{p[off] ^ 1<<bit})
}

// find returns the file with a name, as the process sees it or, if durable is set, as it is on
// the medium.
func (m *Mem) find(op, name string, durable bool) (*inode, error) {
	if err := checkFile(op, name); err != nil {
		return nil, err
	}
	ino, err := m.walk(name, durable)
	if err == nil && ino.dir {
		err = errIsDir
	}
	if err != nil {
		return nil, fail(op, name, err)
	}
	return ino, nil
}
