// Package bounded reads a whole input up to a limit, so that a huge file or an endless device ends with an error, and
// not with the end of the memory.
package bounded

import (
	"bytes"
	"fmt"
	"io"
	"os"
)

// ReadFile is [os.ReadFile] for a file of up to limit bytes.
func ReadFile(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var data bytes.Buffer
	if info, err := f.Stat(); err == nil { // a pipe or a device has the size 0
		if info.Size() > limit {
			return nil, tooLarge(name, limit)
		}
		data.Grow(int(info.Size()) + bytes.MinRead)
	}
	return readInto(&data, f, name, limit)
}

// ReadAll is [io.ReadAll] for an input of up to limit bytes. The name is for the error.
func ReadAll(r io.Reader, name string, limit int64) ([]byte, error) {
	return readInto(new(bytes.Buffer), r, name, limit)
}

func readInto(data *bytes.Buffer, r io.Reader, name string, limit int64) ([]byte, error) {
	n, err := data.ReadFrom(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if n > limit {
		return nil, tooLarge(name, limit)
	}
	return data.Bytes(), nil
}

func tooLarge(name string, limit int64) error {
	size := fmt.Sprintf("%d bytes", limit)
	if limit%(1<<20) == 0 {
		size = fmt.Sprintf("%dMiB", limit>>20)
	} else if limit%(1<<10) == 0 {
		size = fmt.Sprintf("%dKiB", limit>>10)
	}
	return &os.PathError{Op: "read", Path: name, Err: fmt.Errorf("it is larger than %s", size)}
}
