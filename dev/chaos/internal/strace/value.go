package strace

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A Value is an argument or a result, as strace has written it.
type Value string

// Int returns the number or the descriptor with which the value begins, or -1.
func (v Value) Int() int64 {
	text := string(v)
	if end := strings.IndexAny(text, "< "); end >= 0 {
		text = text[:end]
	}
	n, err := strconv.ParseInt(text, 0, 64)
	if err != nil {
		return -1
	}
	return n
}

// Target returns what a descriptor stands for, such as a path or "socket:[17]". It is "" for other values.
func (v Value) Target() string {
	if v.Int() < 0 && !strings.HasPrefix(string(v), "AT_FDCWD<") {
		return ""
	}
	_, target, _ := strings.Cut(string(v), "<")
	target, _, _ = strings.Cut(target, ">")
	return strings.TrimSuffix(target, " (deleted)")
}

// Has says whether the value, a set of flags, has one of some flags.
func (v Value) Has(flags ...string) bool {
	return slices.ContainsFunc(strings.Split(string(v), "|"), func(f string) bool { return slices.Contains(flags, f) })
}

// Bytes returns the content of a string, or that of all strings in a structure such as the buffers of writev.
func (v Value) Bytes() ([]byte, error) {
	var all []byte
	for text := string(v); ; {
		opening := strings.IndexByte(text, '"')
		if opening < 0 {
			return all, nil
		}
		end := min(closingQuote(text, opening)+1, len(text))
		part, err := strconv.Unquote(text[opening:end])
		if err != nil {
			return nil, fmt.Errorf("read a string: %w", err)
		}
		text = text[end:]
		if strings.HasPrefix(text, "...") {
			return nil, errors.New("strace has shortened a string")
		}
		all = append(all, part...)
	}
}
