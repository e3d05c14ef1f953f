package main

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"
)

// A reply is a summary of a reply, sufficient for the checks of a script.
type reply struct {
	kind   byte // its type byte
	null   bool
	items  int64  // number of elements of the first array or set in it; -1: there is none
	failed string // text of an error that comes before such an array
}

// summarize reads a valid reply up to its first array or set. It makes no values, which leaves more processor time to
// the server.
func summarize(b []byte) reply {
	rep := reply{kind: b[0], items: -1, null: b[0] == '_' || (b[0] == '$' || b[0] == '*') && b[1] == '-'}
	for len(b) > 0 {
		end := bytes.IndexByte(b, '\r')
		kind := b[0]
		text := b[1:end]
		rest := b[end+len("\r\n"):]
		switch kind {
		case '-', '!':
			rep.failed = cmp.Or(strings.TrimSpace(string(b[1:])), "an error without a text")
			return rep
		case '*', '~', '$', '=':
			n, _ := strconv.ParseInt(string(text), 10, 64)
			if kind == '*' || kind == '~' {
				rep.items = max(n, 0)
				return rep
			}
			if n >= 0 {
				rest = rest[n+int64(len("\r\n")):]
			}
		}
		b = rest
	}
	return rep
}
