package resp3

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
)

// Limits of a reply. They are generous, since clients trust their server, but protect a client
// from a faulty one.
const (
	MaxDepth    = 32        // levels of nested aggregates
	MaxReply    = 512 << 20 // bytes of a reply
	MaxElements = 4 << 20   // values in a reply, nested ones included
)

// Errors of [Parse] and [Decoder.Next].
var (
	// ErrSyntax is returned for bytes that are not valid RESP.
	ErrSyntax = errors.New("invalid reply")
	// ErrReplyLimit is returned for a reply that exceeds one of the limits above.
	ErrReplyLimit = errors.New("reply exceeds a limit")
)

// scanner finds the end of a reply. It reads no byte twice if the reply arrives in pieces, and
// allocates nothing for lengths that a header announces.
type scanner struct {
	pos    int           // b[:pos] is parsed
	nl     int           // b[pos:nl] contains no LF
	body   int           // size of the string at pos, including its CRLF; 0 if there is none
	kind   byte          // type of that string
	frames int           // values so far
	open   [MaxDepth]int // number of values missing in each open aggregate, outermost first
	depth  int           // number of open aggregates
	began  bool          // the outermost value has begun, so the reply ends at depth 0
}

// scan continues in b, which holds the bytes of earlier calls and more. It returns true if
// b[:s.pos] is a reply.
func (s *scanner) scan(b []byte) (done bool, err error) {
	for {
		if s.body > 0 {
			if len(b)-s.pos < s.body {
				return false, nil
			}
			if err := s.checkBody(b[s.pos : s.pos+s.body]); err != nil {
				return false, err
			}
			s.pos += s.body
			s.body = 0
		} else {
			line, ok, err := s.line(b)
			if !ok || err != nil {
				return false, err
			}
			if err := s.header(line); err != nil {
				return false, err
			}
			if s.body > 0 {
				continue
			}
		}
		for s.depth > 0 && s.open[s.depth-1] == 0 {
			s.depth--
		}
		if s.began && s.depth == 0 {
			return true, nil
		}
	}
}

// line consumes the header line at pos and returns it without its CRLF.
func (s *scanner) line(b []byte) (line []byte, ok bool, err error) {
	if n := shortLine(b[s.pos:]); n > 0 && s.pos+n+len("\r\n") <= MaxReply {
		line = b[s.pos : s.pos+n]
		s.pos += n + len("\r\n")
		return line, true, nil
	}
	i := bytes.IndexByte(b[max(s.nl, s.pos):], '\n')
	if i < 0 {
		s.nl = len(b)
		if s.nl > MaxReply {
			return nil, false, fmt.Errorf("%w: a line of %d bytes or more, the limit is %d", ErrReplyLimit, s.nl-s.pos, MaxReply)
		}
		return nil, false, nil
	}
	end := max(s.nl, s.pos) + i
	line = b[s.pos:end]
	if len(line) < 2 || line[len(line)-1] != '\r' {
		return nil, false, fmt.Errorf("%w: expected a type and CRLF at byte %d", ErrSyntax, s.pos)
	}
	line = line[:len(line)-1]
	if bytes.IndexByte(line, '\r') >= 0 {
		return nil, false, fmt.Errorf("%w: a CR inside the line at byte %d", ErrSyntax, s.pos)
	}
	s.pos = end + 1
	if s.pos > MaxReply {
		return nil, false, fmt.Errorf("%w: %d bytes or more, the limit is %d", ErrReplyLimit, s.pos, MaxReply)
	}
	return line, true, nil
}

// shortLine returns the length of the line that b begins with, if that is short and has no control character up to CR;
// else 0. Nearly all lines of a reply are, and two calls of IndexByte cost more than they have bytes.
func shortLine(b []byte) int {
	const each, longest = 0x0101010101010101, 40
	for at := 0; at < longest && at+8 < len(b); at += 8 {
		word := binary.LittleEndian.Uint64(b[at:])
		if low := (word - ('\r'+1)*each) &^ word & (0x80 * each); low != 0 {
			at += bits.TrailingZeros64(low) / 8
			if b[at] != '\r' || b[at+1] != '\n' {
				return 0
			}
			return at
		}
	}
	return 0
}

// header parses the line that a value begins with. s.pos is already after it.
func (s *scanner) header(line []byte) error {
	s.frames++
	if s.frames > MaxElements {
		return fmt.Errorf("%w: more than %d frames", ErrReplyLimit, MaxElements)
	}
	kind, text := line[0], line[1:]
	switch {
	case kind == KindAttribute: // it precedes a value and doesn't count as one
	case s.depth == 0:
		s.began = true
	default:
		s.open[s.depth-1]--
	}
	ok := true
	switch kind {
	case KindSimple, KindError:
	case KindInt:
		_, ok = parseInt(text)
	case KindBig:
		ok = isInteger(text)
	case KindDouble:
		ok = isDouble(text)
	case KindBool:
		ok = string(text) == "t" || string(text) == "f"
	case KindNull:
		ok = len(text) == 0
	case KindBulk, KindBulkError, KindVerbatim:
		return s.bulk(kind, text)
	case KindArray, KindSet, KindPush, KindMap, KindAttribute:
		return s.aggregate(kind, text)
	default:
		return fmt.Errorf("%w: unknown type %s", ErrSyntax, printByte(kind))
	}
	if !ok {
		return fmt.Errorf("%w: %s can't be followed by %.40q", ErrSyntax, printByte(kind), text)
	}
	return nil
}

// bulk expects a string of the given length.
func (s *scanner) bulk(kind byte, text []byte) error {
	n, err := length(kind, text, kind == KindBulk)
	if err != nil || n < 0 {
		return err
	}
	if n > int64(MaxReply-s.pos) {
		return fmt.Errorf("%w: a string of %d bytes, the limit of a reply is %d", ErrReplyLimit, n, MaxReply)
	}
	s.kind, s.body = kind, int(n)+len("\r\n")
	return nil
}

func (s *scanner) checkBody(body []byte) error {
	n := len(body) - len("\r\n")
	if body[n] != '\r' || body[n+1] != '\n' {
		return fmt.Errorf("%w: a string of %d bytes is not followed by CRLF", ErrSyntax, n)
	}
	if s.kind == KindVerbatim && (n < 4 || body[3] != ':') {
		return fmt.Errorf("%w: a verbatim string without a format of 3 bytes and ':'", ErrSyntax)
	}
	return nil
}

// aggregate opens an aggregate.
func (s *scanner) aggregate(kind byte, text []byte) error {
	n, err := length(kind, text, kind == KindArray)
	if err != nil || n < 0 {
		return err
	}
	each := int64(1)
	if kind == KindMap || kind == KindAttribute {
		each = 2
	}
	if n > int64(MaxElements-s.frames)/each {
		return fmt.Errorf("%w: %s of %d elements, the limit of a reply is %d frames",
			ErrReplyLimit, printByte(kind), n, MaxElements)
	}
	if n == 0 {
		return nil
	}
	if s.depth == MaxDepth {
		return fmt.Errorf("%w: more than %d aggregates inside one another", ErrReplyLimit, MaxDepth)
	}
	s.open[s.depth] = int(n * each)
	s.depth++
	return nil
}

// length parses the length after a type byte. It returns -1 for a null, if the type has one.
func length(kind byte, text []byte, nullable bool) (int64, error) {
	n, ok := parseInt(text)
	if ok && n == -1 && nullable {
		return -1, nil
	}
	if !ok || n < 0 {
		return 0, fmt.Errorf("%w: %s can't be followed by length %.40q", ErrSyntax, printByte(kind), text)
	}
	return n, nil
}

// parseInt parses a signed 64-bit decimal number.
func parseInt(text []byte) (int64, bool) {
	if n, ok := parseShort(text); ok {
		return n, true
	}
	if !isInteger(text) {
		return 0, false
	}
	minus := text[0] == '-'
	if minus || text[0] == '+' {
		text = text[1:]
	}
	largest := uint64(1<<63 - 1)
	if minus {
		largest++
	}
	var v uint64
	for _, c := range text {
		d := uint64(c - '0')
		if v > (largest-d)/10 {
			return 0, false
		}
		v = v*10 + d
	}
	if minus {
		return int64(-v), true
	}
	return int64(v), true
}

// parseShort parses a number without a sign that is too short to overflow.
func parseShort(text []byte) (n int64, ok bool) {
	if len(text) == 0 || len(text) > 18 {
		return 0, false
	}
	for _, c := range text {
		c -= '0'
		if c > 9 {
			return 0, false
		}
		n = n*10 + int64(c)
	}
	return n, true
}
