package vfs

// What only some file systems tell about space.

// Allocated returns how many bytes of the disk a file takes, and whether that is known. A file with holes takes less
// than its length. So does a preallocated file on ZFS, where [File.Preallocate] only sets the length.
func Allocated(f File) (bytes int64, known bool) {
	if a, ok := f.(interface{ Allocated() (int64, bool) }); ok {
		return a.Allocated()
	}
	return 0, false
}

// DiskSize returns the size in bytes of the disk that holds a file system, or 0 if that is not known.
func DiskSize(fs FS) uint64 {
	if d, ok := fs.(interface{ diskSize() uint64 }); ok {
		return d.diskSize()
	}
	return 0
}

func (f *faultFile) Allocated() (int64, bool) { return Allocated(f.file) }

func (f *faultFS) diskSize() uint64 { return DiskSize(f.fs) }

func (f *poolFile) Allocated() (int64, bool) {
	file, err := f.use("size")
	if err != nil {
		return 0, false
	}
	defer f.release()
	return Allocated(file)
}

func (p *Pool) diskSize() uint64 { return DiskSize(p.fs) }

func (f *memFile) Allocated() (int64, bool) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return f.ino.cache.blocks * pageSize, f.check("size") == nil
}

func (m *Mem) diskSize() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.opts.Capacity
}
