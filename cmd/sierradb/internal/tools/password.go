package tools

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/access"
	"sierradb/vfs"
)

var passwordTool = tool{
	name: "password",
	about: `Write a random password to a new file that only you can read, and print its hash
for the users file. If FILE exists, the command leaves it unchanged, and prints
the hash of the password in it.

Usage:
  sierradb password FILE

Each line of the users file has a name, one or more hashes, and the rights that
docs/operating/security.md lists. The file has these rules:
  - Separate the rights with spaces. In write=prices,rate=100, the text rate=100
    is a stream id, and the server logs a warning.
  - Quote a stream id that contains a space, a comma or *, as in read="a, b".
    For a prefix, put the * after the closing quote, as in read="a, b"*.
  - A comment starts with # and a space.
`,
	args:   []string{"FILE"},
	newRun: func(c *toolCall) toolRun { return &passwordCall{c} },
}

// passwordCall is one run of password.
type passwordCall struct{ *toolCall }

// passwordMin is the length of the shortest password that gets a hash. The hash is fast to compute, so a shorter
// password could be guessed.
const passwordMin = 20

func (c *passwordCall) run() (int, error) {
	name := c.args[0]
	if err := createPassword(name); errors.Is(err, os.ErrExist) {
		fmt.Fprintf(c.stderr, "%s exists, and keeps its password: name another file to get a new one\n", name)
	} else if err != nil {
		return cmdline.ExitError, err
	}
	password, err := readPassword(name)
	if err != nil {
		return cmdline.ExitError, err
	}
	if utf8.RuneCountInString(password) < passwordMin {
		return cmdline.ExitError, fmt.Errorf("the password in %s is too short: expected at least %d random characters; "+
			"name a new file to get one", name, passwordMin)
	}
	hash := access.HashOf(password).String()
	if c.json {
		return cmdline.ExitOK, c.printJSON(map[string]string{"hash": hash})
	}
	c.printf("%s", hash)
	return cmdline.ExitOK, nil
}

// createPassword writes letters and digits, which need no quotes in a URL or a shell. No line feed follows, since
// Kubernetes and many programs would take it for a part of the password.
func createPassword(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(rand.Text())
	if err = errors.Join(err, f.Sync(), f.Close(), vfs.SyncOSDir(filepath.Dir(name))); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

// readPassword returns the only line of a file, without blanks around it.
func readPassword(name string) (string, error) {
	text, err := textfile.Read(name)
	password := strings.TrimSpace(string(text))
	switch {
	case err != nil:
		return "", err
	case password == "":
		return "", fmt.Errorf("%s is empty: expected a password", name)
	case strings.Contains(password, "\n"):
		return "", fmt.Errorf("%s has several lines: expected only a password", name)
	}
	return password, nil
}
