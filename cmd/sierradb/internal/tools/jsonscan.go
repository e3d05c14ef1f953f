package tools

import "bytes"

// With encoding/json, import and export would spend most of their time on finding the end of a value. These functions
// accept only valid JSON without line breaks, and leave the check of UTF-8 to the caller. Each takes the offset at
// which something begins and returns the offset behind it, or notJSON. Given notJSON, it returns notJSON.

const notJSON = -1

// nestedMax is how deep a value may be. Parsers limit the depth, that of import too, and the line adds a level.
const nestedMax = 100

// needsEscape marks the bytes that can't stand for themselves in a string.
var needsEscape = func() (marks [256]bool) {
	for c := range marks {
		marks[c] = c < ' ' || c == '"' || c == '\\'
	}
	return marks
}()

func hasByteAt(b []byte, i int, c byte) bool { return uint(i) < uint(len(b)) && b[i] == c }

func skipBlanks(b []byte, i int) int {
	for uint(i) < uint(len(b)) && (b[i] == ' ' || b[i] == '\t') {
		i++
	}
	return i
}

// skipValue skips a value with at most so many levels of objects and arrays.
func skipValue(b []byte, i, levels int) int {
	if uint(i) >= uint(len(b)) {
		return notJSON
	}
	switch b[i] {
	case '"':
		return skipString(b, i)
	case '{':
		return skipElements(b, i, '}', levels)
	case '[':
		return skipElements(b, i, ']', levels)
	case 't':
		return skipWord(b, i, "true")
	case 'f':
		return skipWord(b, i, "false")
	case 'n':
		return skipWord(b, i, "null")
	}
	return skipNumber(b, i)
}

// skipElements skips an object or an array.
func skipElements(b []byte, i int, closing byte, levels int) int {
	if levels == 0 {
		return notJSON
	}
	if next := skipBlanks(b, i+1); hasByteAt(b, next, closing) {
		return next + 1
	}
	for {
		i = skipBlanks(b, i+1)
		if closing == '}' {
			i = skipBlanks(b, skipString(b, i))
			if !hasByteAt(b, i, ':') {
				return notJSON
			}
			i = skipBlanks(b, i+1)
		}
		i = skipBlanks(b, skipValue(b, i, levels-1))
		switch {
		case hasByteAt(b, i, closing):
			return i + 1
		case !hasByteAt(b, i, ','):
			return notJSON
		}
	}
}

func skipString(b []byte, i int) int {
	if !hasByteAt(b, i, '"') {
		return notJSON
	}
	for i++; uint(i) < uint(len(b)); i++ {
		if !needsEscape[b[i]] {
			continue
		}
		switch rest := b[i+1:]; {
		case b[i] == '"':
			return i + 1
		case b[i] != '\\' || len(rest) == 0:
			return notJSON
		case bytes.IndexByte([]byte(`"\/bfnrt`), rest[0]) >= 0:
			i++
		case rest[0] == 'u' && len(rest) >= 5 && len(bytes.TrimLeft(rest[1:5], "0123456789abcdefABCDEF")) == 0:
			i += 5
		default:
			return notJSON
		}
	}
	return notJSON
}

func skipWord(b []byte, i int, word string) int {
	if !bytes.HasPrefix(b[i:], []byte(word)) {
		return notJSON
	}
	return i + len(word)
}

func skipNumber(b []byte, i int) int {
	if hasByteAt(b, i, '-') {
		i++
	}
	if hasByteAt(b, i, '0') {
		i++
	} else {
		i = skipDigits(b, i)
	}
	if hasByteAt(b, i, '.') {
		i = skipDigits(b, i+1)
	}
	if hasByteAt(b, i, 'e') || hasByteAt(b, i, 'E') {
		i++
		if hasByteAt(b, i, '+') || hasByteAt(b, i, '-') {
			i++
		}
		i = skipDigits(b, i)
	}
	return i
}

// skipDigits skips at least one.
func skipDigits(b []byte, from int) int {
	i := from
	for uint(i) < uint(len(b)) && b[i]-'0' <= 9 {
		i++
	}
	if i == from {
		return notJSON
	}
	return i
}
