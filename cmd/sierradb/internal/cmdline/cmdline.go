// Package cmdline has the conventions that the server and the tools share on the command line: exit codes, the parsing
// of flags and paths, and the form of messages.
package cmdline

import (
	"cmp"
	"io"
	"regexp"
	"strings"
)

// Exit codes.
const (
	ExitOK    = 0
	ExitError = 1 // invalid configuration, or an error at startup or shutdown
	ExitUsage = 2 // invalid command line

	ExitCorruption = 3 // a tool found corrupt data
)

// Columns is the width of the help.
const Columns = 80

// Output remembers that a part of a result could not be written, so that a script does not take the rest for all.
type Output struct {
	To  io.Writer
	Err error // the first one
}

// Write is a method of [io.Writer].
func (o *Output) Write(p []byte) (int, error) {
	n, err := o.To.Write(p)
	o.Err = cmp.Or(o.Err, err)
	return n, err
}

var (
	urlUser = regexp.MustCompile(`://\S*@`)
	urlKey  = regexp.MustCompile(`(?i)([?&;][\w.-]*(key|secret|token|pass|credential|signature)[\w.-]*=)[^&\s"]*`)
)

// HideKeys removes passwords and keys from the URLs in a message.
func HideKeys(s string) string {
	return urlKey.ReplaceAllString(urlUser.ReplaceAllString(s, "://***@"), "$1***")
}

// Clip shortens user input in an error, which should be one line.
func Clip(s string) string { return ClipTo(s, 100) }

// ClipTo is Clip for another number of bytes.
func ClipTo(s string, most int) string {
	s = HideKeys(s)
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "..."
}
