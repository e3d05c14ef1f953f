package jsondata

import (
	"bytes"
	"encoding/json"
)

// A scanner walks through valid JSON. It is several times faster than a decoder, because it checks nothing.
type scanner struct {
	text []byte
	at   int
}

// peek returns the first byte of the next token. Commas and colons count as white space.
func (s *scanner) peek() byte {
	for {
		if b := s.text[s.at]; b > ' ' && b != ',' && b != ':' {
			return b
		}
		s.at++
	}
}

// enter moves into the object or the list that comes next.
func (s *scanner) enter() {
	s.peek()
	s.at++
}

// more reports whether the present object or list has another member, and otherwise moves behind it.
func (s *scanner) more() bool {
	if b := s.peek(); b != '}' && b != ']' {
		return true
	}
	s.at++
	return false
}

// value moves behind the next value, and returns its text.
func (s *scanner) value() []byte {
	first := s.peek()
	start := s.at
	switch first {
	case '"':
		s.skipString()
	case '{', '[':
		s.enter()
		for s.more() {
			s.value()
		}
	default:
		for s.at < len(s.text) && !endsLiteral(s.text[s.at]) {
			s.at++
		}
	}
	return s.text[start:s.at]
}

func endsLiteral(b byte) bool { return b <= ' ' || b == ',' || b == '}' || b == ']' }

func (s *scanner) skipString() {
	for {
		s.at += 1 + bytes.IndexByte(s.text[s.at+1:], '"')
		if !isEscaped(s.text, s.at) {
			s.at++
			return
		}
	}
}

// isEscaped reports whether an odd number of backslashes stands before a byte of a string.
func isEscaped(text []byte, at int) bool {
	start := at
	for text[start-1] == '\\' {
		start--
	}
	return (at-start)%2 == 1
}

// key moves behind the name of a member, and returns it without quotes and escapes.
func (s *scanner) key() []byte {
	quoted := s.value()
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var name string
	_ = json.Unmarshal(quoted, &name) // the text is valid
	return []byte(name)
}
