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
	items  int64  // number of elements of the first array or set in it, or of events of a packed page; -1: neither
	failed string // text of an error that comes before such an array
}

// summarize reads a valid reply up to its first array or set, or up to the heads of a packed page. It makes no values,
// which leaves more processor time to the server.
func summarize(b []byte) reply {
	rep := reply{kind: b[0], items: -1, null: b[0] == '_' || (b[0] == '$' || b[0] == '*') && b[1] == '-'}
	var previous []byte // the text of the last value, which is the key of the next one in a map
	var headSize int64
	for len(b) > 0 {
		end := bytes.IndexByte(b, '\r')
		kind := b[0]
		text := b[1:end]
		rest := b[end+len("\r\n"):]
		switch kind {
		case '-', '!':
			rep.failed = cmp.Or(strings.TrimSpace(string(b[1:])), "an error without a text")
			return rep
		case ':':
			if string(previous) == "head_size" {
				headSize, _ = strconv.ParseInt(string(text), 10, 64)
			}
		case '*', '~', '$', '=':
			n, _ := strconv.ParseInt(string(text), 10, 64)
			if kind == '*' || kind == '~' {
				rep.items = max(n, 0)
				return rep
			}
			if string(previous) == "heads" && headSize > 0 {
				rep.items = n / headSize
				return rep
			}
			if n >= 0 {
				text = rest[:n]
				rest = rest[n+int64(len("\r\n")):]
			}
		}
		previous = text
		b = rest
	}
	return rep
}
