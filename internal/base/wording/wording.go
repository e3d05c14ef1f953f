// Package wording formats counts, sizes and paragraphs for people. Its functions are deterministic, so actors may call
// them.
package wording

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
)

// Plural formats a number with a noun. The plural is given if it is not made with an s.
func Plural[N int | uint64](n N, noun string, other ...string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case len(other) > 0:
		return fmt.Sprintf("%d %s", n, other[0])
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Size formats a number of bytes, rounded as in "1.5 KiB" and "16 MiB".
func Size[N int | int64](bytes N) string { return humanize.IBytes(uint64(max(bytes, 0))) }

// Wrap breaks a paragraph into lines of at most some columns. It keeps the paragraph's indentation, and indents the
// further lines of a list's item. Only a long word, or a sign that would begin a list in Markdown, makes a line wider.
func Wrap(paragraph string, columns int) string {
	text := strings.TrimLeft(paragraph, " ")
	indent := paragraph[:len(paragraph)-len(text)]
	lines := []string{indent}
	if strings.HasPrefix(text, "- ") {
		indent += "  "
	}
	for i, word := range strings.Fields(text) {
		last := &lines[len(lines)-1]
		isSign := len(word) == 1 && strings.Contains("-+*", word)
		switch {
		case i == 0:
			*last += word
		case isSign || utf8.RuneCountInString(*last+" "+word) <= columns:
			*last += " " + word
		default:
			lines = append(lines, indent+word)
		}
	}
	return strings.Join(lines, "\n")
}
