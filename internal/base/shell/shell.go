// Package shell writes texts that an operator can paste into a POSIX shell.
package shell

import "strings"

// Word quotes a path or a URL, if it needs that.
func Word(s string) string {
	if !strings.ContainsAny(s, " \t\n'\"\\$`*?[]{}()<>|&;!#~") {
		return s
	}
	return Quote(s)
}

// Quote makes one word of any text, also of an empty one.
func Quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
