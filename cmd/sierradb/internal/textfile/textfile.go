// Package textfile reads the files that people write for the server and the tools, in UTF-8, or in UTF-16 with a byte
// order mark.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"sierradb/core/access"
)

// textMax is the size of the largest file of users, certificates or passwords.
const textMax = 1 << 20

// Read reads and decodes a small text file.
func Read(name string) ([]byte, error) {
	data, err := ReadRaw(name)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// ReadRaw reads a file of up to textMax bytes.
func ReadRaw(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var data bytes.Buffer
	if info, err := f.Stat(); err == nil {
		data.Grow(int(min(info.Size(), textMax)) + bytes.MinRead)
	}
	if _, err = data.ReadFrom(io.LimitReader(f, textMax+1)); err == nil && data.Len() > textMax {
		err = fmt.Errorf("%s is larger than %dMiB", name, textMax>>20)
	}
	return data.Bytes(), err
}

// ReadUsers reads a file of users.
func ReadUsers(name string) (*access.Users, error) {
	data, err := ReadRaw(name)
	if err != nil {
		return nil, err
	}
	return ParseUsers(name, data)
}

// ParseUsers parses the bytes of a file of users. Its errors begin with the name of the file.
func ParseUsers(name string, data []byte) (*access.Users, error) {
	text, err := Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	users, err := access.Parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s:%w", name, err)
	}
	return users, nil
}
