package index

import (
	"errors"

	"sierradb/vfs"
)

// Check reads all blocks of an index file to find corruption, in steps. Any goroutine can do it. It opens the file for
// each step, so that it does not keep a file alive that was rebuilt to get rid of terms.
type Check struct {
	o          Options
	name       string
	footerSeed uint32
	seed       uint32
	next       int64 // block
	end        int64
	buf        []byte
}

// Checks returns one for each file that the index has now.
func (x *Index) Checks() (list []*Check) {
	for _, f := range x.files {
		list = append(list, &Check{
			o: x.o, name: f.name, footerSeed: fileSeed(x.o.Seed, f.first, f.Entry), seed: f.seed, end: f.size/blockSize - 1,
		})
	}
	return list
}

// CheckBytes is how many bytes a step of a Check reads.
const CheckBytes = readMax * blockSize

// Step reads some blocks. It returns true once the file was read, or if it is gone or replaced.
func (c *Check) Step() (done bool, err error) {
	r := blockReader{name: c.name, seed: c.footerSeed}
	if r.file, err = c.o.FS.Open(c.name, vfs.Read); errors.Is(err, vfs.ErrNotExist) {
		return true, nil
	} else if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, r.file.Close()) }()
	if c.buf == nil {
		c.buf = make([]byte, readMax*blockSize)
		if err := r.file.Evict(); err != nil {
			return false, err
		}
	}
	if _, _, err := r.readFooter(); err != nil || r.seed != c.seed {
		return err == nil, err
	}
	n := min(readMax, c.end-c.next)
	if err := r.read(c.buf[:n*blockSize], c.next); err != nil {
		return false, err
	}
	c.next += n
	return c.next == c.end, nil
}
