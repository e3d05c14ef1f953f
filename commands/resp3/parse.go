package resp3

import (
	"bytes"
	"fmt"
)

// phase is what the reader expects at pos.
type phase uint8

const (
	atCommand phase = iota // the first byte of a command
	inCount                // the digits of *n
	atArg                  // the type byte of an argument
	inLength               // the digits of $n or =n
	inBody                 // the bytes of a bulk and its CRLF
	inLine                 // the text of any other argument and its CRLF
	inInline               // an inline command and its line end
)

// parse continues at pos. When a command is complete, parse consumes it, leaves its arguments
// in args and returns true.
func (r *Reader) parse() (done bool, err *ProtocolError) {
	for err == nil {
		ready := true
		switch r.phase {
		case atCommand:
			ready, err = r.command()
		case inCount:
			ready, err = r.count()
		case atArg:
			r.wholeBulks()
			if r.left == 0 {
				r.deliver()
				return true, nil
			}
			ready, err = r.argument()
		case inLength:
			ready, err = r.length()
		case inBody:
			ready, err = r.body()
		case inLine:
			ready, err = r.line()
		case inInline:
			ready, err = r.inline()
			if err == nil && len(r.args) > 0 {
				return true, nil
			}
		}
		if !ready && err == nil {
			return false, nil
		}
	}
	return false, err
}

// command decides by the first byte what kind of command follows.
func (r *Reader) command() (ready bool, err *ProtocolError) {
	if len(r.b) == 0 {
		return false, nil
	}
	switch c := r.b[0]; c {
	case KindArray:
		r.pos = 1
		r.num = number{}
		r.phase = inCount
	case KindSimple, KindError, KindInt, KindBulk, KindNull, KindBool, KindDouble, KindBig,
		KindBulkError, KindVerbatim, KindMap, KindSet, KindAttribute, KindPush:
		// Redis would read these as inline commands, and the rest of the value as commands too.
		return false, protocolError("expected '*' or an inline command, got %s", printByte(c))
	case 0:
		// Only this byte may have arrived, so the rest of the signature can't be checked.
		return false, protocolError("expected '*' or an inline command, got %s; if a load balancer sends version 2 of the "+
			"PROXY protocol, turn that off", printByte(c))
	default:
		// A control character means another protocol, mostly TLS, which may never send the end
		// of a line.
		if c < ' ' && c != '\r' && c != '\n' && c != '\t' {
			return false, protocolError("expected '*' or an inline command, got %s", printByte(c))
		}
		r.pos = 0
		r.scan = 0
		r.phase = inInline
	}
	return true, nil
}

// count reads the n of *n.
func (r *Reader) count() (ready bool, err *ProtocolError) {
	took, done, bad := r.num.read(r.b[r.pos:])
	r.pos += took
	switch {
	case bad:
		return false, protocolError("invalid multibulk length")
	case !done:
		return false, nil
	case r.num.null() || r.num.value == 0 && !r.num.minus:
		r.consume()
		return true, nil
	case r.num.minus:
		return false, protocolError("invalid multibulk length")
	case r.num.value > uint64(r.lim.Args):
		return false, protocolError("command of %s arguments exceeds the limit of %d (limits.arguments)",
			r.numText(), r.lim.Args)
	}
	r.left = int(r.num.value)
	r.phase = atArg
	return true, r.fits(0)
}

// wholeBulks reads the next arguments for as long as they are valid bulk strings that have arrived whole, as nearly all
// are. It leaves any other argument to the phases, which can wait for input and know the errors.
func (r *Reader) wholeBulks() {
	const digitsMax = 9 // more could overflow an int
	b := r.b[:min(len(r.b), r.lim.Command)]
	for r.left > 0 && r.pos < len(b) && b[r.pos] == KindBulk {
		first := r.pos + 1
		at, size := first, 0
		for ; at < min(len(b), first+digitsMax) && b[at] >= '0' && b[at] <= '9'; at++ {
			size = 10*size + int(b[at]-'0')
		}
		from := at + len("\r\n")
		room := min(r.lim.Bulk, len(b)-from-len("\r\n"))
		if at == first || size > room || !isCRLF(b, at) || !isCRLF(b, from+size) {
			return
		}
		r.pos = from + size + len("\r\n")
		r.add(mark{from, from + size})
	}
}

func isCRLF(b []byte, at int) bool { return b[at] == '\r' && b[at+1] == '\n' }

// argument reads the type byte of an argument.
func (r *Reader) argument() (ready bool, err *ProtocolError) {
	if r.pos == len(r.b) {
		return false, nil
	}
	r.kind = r.b[r.pos]
	switch r.kind {
	case KindBulk, KindVerbatim:
		r.num, r.phase = number{}, inLength
	case KindSimple, KindInt, KindBig, KindDouble, KindBool, KindNull:
		r.phase = inLine
	case KindArray, KindMap, KindSet, KindPush, KindAttribute:
		return false, protocolError("expected '$', got %s: a command holds no nested %s",
			printByte(r.kind), aggregateName(r.kind))
	default:
		return false, protocolError("expected '$', got %s", printByte(r.kind))
	}
	r.pos++
	r.scan = r.pos
	return true, nil
}

// length reads the n of $n or =n.
func (r *Reader) length() (ready bool, err *ProtocolError) {
	took, done, bad := r.num.read(r.b[r.pos:])
	r.pos += took
	switch {
	case bad:
		return false, protocolError("invalid bulk length")
	case !done:
		return false, nil
	case r.num.null() && r.kind == KindBulk:
		r.add(mark{from: markNull})
		return true, r.fits(0)
	case r.num.minus:
		return false, protocolError("invalid bulk length")
	case r.num.value > uint64(r.lim.Bulk):
		return false, protocolError("argument of %s bytes exceeds the limit of %d (limits.bulk_bytes)",
			r.numText(), r.lim.Bulk)
	}
	r.phase = inBody
	return true, r.fits(r.num.value + uint64(len("\r\n")))
}

// numText returns the number that ends at pos as text: it may be too large for an integer.
func (r *Reader) numText() []byte {
	end := r.pos - len("\r\n")
	return r.b[end-r.num.digits : end]
}

// body waits for the bytes of a bulk string.
func (r *Reader) body() (ready bool, err *ProtocolError) {
	end := r.pos + int(r.num.value)
	if len(r.b) < end+2 {
		return false, nil
	}
	if !isCRLF(r.b, end) {
		return false, protocolError("invalid bulk length: an argument of %d bytes is not followed by CRLF", r.num.value)
	}
	m := mark{r.pos, end}
	if r.kind == KindVerbatim {
		if m.to-m.from < 4 || r.b[m.from+3] != ':' {
			return false, protocolError("invalid verbatim string: expected a format of 3 bytes and ':'")
		}
		m.from += len("txt:")
	}
	r.pos = end + 2
	r.add(m)
	return true, nil
}

// line waits for an argument that ends at a line break.
func (r *Reader) line() (ready bool, err *ProtocolError) {
	end, err := r.lineEnd()
	if end < 0 || err != nil {
		return false, err
	}
	m := mark{r.pos, end - 1}
	if r.b[end-1] != '\r' {
		return false, protocolError("expected CRLF after an argument of type %s, got LF", printByte(r.kind))
	}
	text := r.b[m.from:m.to]
	if len(text) > r.lim.Bulk {
		return false, protocolError("argument of %d bytes exceeds the limit of %d (limits.bulk_bytes)",
			len(text), r.lim.Bulk)
	}
	switch r.kind {
	case KindSimple:
		if bytes.IndexByte(text, '\r') >= 0 {
			return false, protocolError("invalid simple string: it holds a CR")
		}
	case KindInt:
		if !isInteger(text) || len(text) > len("-")+maxDigits {
			return false, protocolError("invalid number")
		}
	case KindBig:
		if !isInteger(text) {
			return false, protocolError("invalid big number")
		}
	case KindDouble:
		if !isDouble(text) {
			return false, protocolError("invalid double")
		}
	case KindBool:
		switch string(text) {
		case "t":
			m.from = markTrue
		case "f":
			m.from = markFalse
		default:
			return false, protocolError("invalid boolean: expected t or f")
		}
	case KindNull:
		if len(text) > 0 {
			return false, protocolError("invalid null: expected CRLF after '_'")
		}
		m.from = markNull
	}
	r.pos = end + 1
	r.add(m)
	return true, r.fits(0)
}

// lineEnd searches for the LF that ends the line at pos, continuing where the last search
// ended. It returns -1 if it has not arrived.
func (r *Reader) lineEnd() (int, *ProtocolError) {
	longest := r.pos + r.lim.Inline + len("\r\n")
	seen := min(len(r.b), longest)
	if i := bytes.IndexByte(r.b[r.scan:seen], '\n'); i >= 0 {
		end := r.scan + i
		if text := bytes.TrimSuffix(r.b[r.pos:end], crBytes); len(text) <= r.lim.Inline {
			return end, nil
		}
	} else if seen < longest {
		r.scan = seen
		return -1, nil
	}
	if r.phase == inInline {
		return -1, protocolError("too big inline request: the line exceeds the limit of %d bytes (limits.inline_bytes)",
			r.lim.Inline)
	}
	return -1, protocolError("argument of type %s exceeds the limit of %d bytes for a line (limits.inline_bytes)",
		printByte(r.kind), r.lim.Inline)
}

// fits checks that n more bytes after pos don't exceed the size limit of a command. This also
// ensures that offsets fit into an int.
func (r *Reader) fits(n uint64) *ProtocolError {
	if room := r.lim.Command - r.pos; room < 0 || n > uint64(room) {
		return protocolError("command of %d bytes or more exceeds the limit of %d (limits.command_bytes)",
			uint64(r.pos)+n, r.lim.Command)
	}
	return nil
}

func (r *Reader) add(m mark) {
	r.marks = append(r.marks, m)
	r.left--
	r.phase = atArg
}

func protocolError(format string, args ...any) *ProtocolError {
	return &ProtocolError{Reason: fmt.Sprintf(format, args...)}
}

func aggregateName(kind byte) string {
	switch kind {
	case KindMap:
		return "map"
	case KindSet:
		return "set"
	case KindPush:
		return "push"
	case KindAttribute:
		return "attribute"
	}
	return "array"
}
