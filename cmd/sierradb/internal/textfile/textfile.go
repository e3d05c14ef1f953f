// Package textfile reads the files that people write for the server and the tools, in UTF-8, or in UTF-16 with a byte
// order mark.
package textfile

import (
	"fmt"

	"sierradb/core/access"
	"sierradb/internal/base/bounded"
)

// textMax is the size of the largest file of users, certificates, secrets or passwords.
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
func ReadRaw(name string) ([]byte, error) { return bounded.ReadFile(name, textMax) }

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
