package index

import (
	"errors"

	"sierradb/vfs"
)

// Check reads all records of an index file to find damage, in steps. It has a handle of its own, so that any goroutine
// can do it.
type Check struct {
	o     Options
	r     blockReader
	next  int64 // block
	end   int64
	buf   []byte
	begun bool
}

// Checks returns one for each file that the index has now.
func (x *Index) Checks() (list []*Check) {
	for _, f := range x.files {
		list = append(list, &Check{o: x.o, r: blockReader{name: f.name, seed: f.seed}, end: int64(len(f.fence.ends))})
	}
	return list
}

// CheckBytes is how many bytes a step of a Check reads.
const CheckBytes = readMax * blockSize

// Abandon ends a Check whose last step has neither failed nor finished it.
func (c *Check) Abandon() {
	if c.begun {
		_ = c.r.file.Close() // it was only read
	}
}

// Step reads some blocks. It returns true once the file was read, or if it is not there any more.
func (c *Check) Step() (done bool, err error) {
	if !c.begun {
		if c.r.file, err = c.o.FS.Open(c.r.name, vfs.Read); errors.Is(err, vfs.ErrNotExist) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		c.begun, c.buf = true, make([]byte, readMax*blockSize)
		if err := c.r.file.Evict(); err != nil {
			return false, errors.Join(err, c.r.file.Close())
		}
	}
	if c.next == c.end {
		return true, c.r.file.Close()
	}
	n := min(readMax, c.end-c.next)
	if err := c.r.read(c.buf[:n*blockSize], c.next); err != nil {
		return false, errors.Join(err, c.r.file.Close())
	}
	c.next += n
	return false, nil
}
