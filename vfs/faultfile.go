package vfs

// faultFile is an open file of a file system that Inject returned.
type faultFile struct {
	fs   *faultFS
	file File
	name string
}

// Unwrap returns the original file.
func (f *faultFile) Unwrap() File { return f.file }

// Name returns the name with which the file was opened.
func (f *faultFile) Name() string { return f.name }

func (f *faultFile) ReadAt(p []byte, off int64) (int, error) {
	return f.transfer(Op{Kind: OpRead, Name: f.name, Offset: off, Size: len(p)}, p, f.file.ReadAt)
}

// ReadNow leaves it to the injector alone which reads are cold.
func (f *faultFile) ReadNow(p []byte, off int64) (int, error) {
	return f.transfer(Op{Kind: OpRead, Name: f.name, Offset: off, Size: len(p), NoWait: true}, p, f.file.ReadAt)
}

func (f *faultFile) Prefetch(off int64, size int) {
	_ = f.fs.do(Op{Kind: OpPrefetch, Name: f.name, Offset: off, Size: size}, func() error {
		Prefetch(f.file, off, size)
		return nil
	})
}

func (f *faultFile) WriteAt(p []byte, off int64) (int, error) {
	return f.transfer(Op{Kind: OpWrite, Name: f.name, Offset: off, Size: len(p)}, p, f.file.WriteAt)
}

// transfer runs a read or write, which may be partial.
func (f *faultFile) transfer(op Op, p []byte, run func([]byte, int64) (int, error)) (int, error) {
	v := f.fs.before(op)
	stop := v.Crash || v.Err != nil
	if stop {
		p = p[:min(max(v.Short, 0), len(p))]
	}
	if op.Kind == OpWrite && len(v.Flip) > 0 {
		p = append([]byte(nil), p...) // don't modify the caller's bytes
		flip(p, v.Flip)
	}
	n, err := 0, error(nil)
	if !stop || len(p) > 0 {
		n, err = run(p, op.Offset)
	}
	if op.Kind == OpRead && v.Shift != 0 {
		misread(p[:n], op.Offset+v.Shift, run)
	}
	if op.Kind == OpRead {
		flip(p[:n], v.Flip)
	}
	f.fs.after(op)
	if v.Crash {
		panic(v.Panic)
	}
	if v.Err != nil {
		err = fail(op.Kind.String(), op.Name, v.Err)
	}
	return n, err
}

// misread replaces the bytes of a read by those at off. Their number stays the same.
func misread(p []byte, off int64, read func([]byte, int64) (int, error)) {
	clear(p)
	if off < 0 {
		skip := min(-off, int64(len(p)))
		p, off = p[skip:], 0
	}
	_, _ = read(p, off) // only an error of the requested read is reported
}

func (f *faultFile) Truncate(size int64) error {
	return f.fs.do(Op{Kind: OpTruncate, Name: f.name, Offset: size}, func() error { return f.file.Truncate(size) })
}

func (f *faultFile) Preallocate(size int64) error {
	return f.fs.do(Op{Kind: OpPreallocate, Name: f.name, Offset: size}, func() error { return f.file.Preallocate(size) })
}

func (f *faultFile) Size() (n int64, err error) {
	err = f.fs.do(Op{Kind: OpSize, Name: f.name}, func() error {
		n, err = f.file.Size()
		return err
	})
	return n, err
}

func (f *faultFile) Sync() error {
	op := Op{Kind: OpSync, Name: f.name}
	v := f.fs.before(op)
	var err error
	switch {
	case v.Crash:
		f.fs.after(op)
		panic(v.Panic)
	case v.Err != nil:
		f.failSync(v.Drop)
		err = fail(op.Kind.String(), op.Name, v.Err)
	default:
		err = f.file.Sync()
	}
	f.fs.after(op)
	return err
}

// failSync tells a file of Mem that its sync fails.
func (f *faultFile) failSync(drop bool) error {
	if below, ok := f.file.(interface{ failSync(drop bool) error }); ok && drop {
		return below.failSync(drop)
	}
	return nil
}

// identity is no operation: nothing can go wrong with it.
func (f *faultFile) identity() identity { return identityOf(f.file) }

func (f *faultFile) TryLock() (free bool, err error) {
	err = f.fs.do(Op{Kind: OpLock, Name: f.name}, func() error {
		free, err = f.file.TryLock()
		return err
	})
	return free, err
}

func (f *faultFile) Evict() error {
	return f.fs.do(Op{Kind: OpEvict, Name: f.name}, f.file.Evict)
}

func (f *faultFile) Close() error { return f.fs.closeHandle(Op{Kind: OpClose, Name: f.name}, f.file) }
