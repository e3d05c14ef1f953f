// Package resp3 reads and writes RESP2 and RESP3, the protocols of Redis.
//
// [Reader] splits the input from a client into commands. It is safe with hostile input: every
// count and length is checked against [Limits] before memory is allocated for it, memory is
// used only for bytes that have arrived, and the work is linear in them, however they are
// fragmented. Invalid input is a [*ProtocolError].
//
// The Append functions write replies in either protocol, [RESP2] or [RESP3]. They always write
// whole values: text from users can't break out of them.
//
// [Parse] and [Decoder] read replies, for clients, tests and the simulator.
//
// Nothing in this package is safe for concurrent use. It starts no goroutines and does no I/O.
//
// The protocols are described at https://redis.io/docs/latest/develop/reference/protocol-spec/.
package resp3

// Proto is the protocol version of a connection. Any value other than [RESP3] means RESP2,
// which is what a connection uses before HELLO 3.
type Proto uint8

// The protocols.
const (
	RESP2 Proto = 2
	RESP3 Proto = 3
)

// The types of RESP values: their first bytes.
const (
	KindSimple    byte = '+'
	KindError     byte = '-'
	KindInt       byte = ':'
	KindBulk      byte = '$'
	KindArray     byte = '*'
	KindNull      byte = '_' // RESP3
	KindBool      byte = '#' // RESP3
	KindDouble    byte = ',' // RESP3
	KindBig       byte = '(' // RESP3
	KindBulkError byte = '!' // RESP3
	KindVerbatim  byte = '=' // RESP3
	KindMap       byte = '%' // RESP3
	KindSet       byte = '~' // RESP3
	KindAttribute byte = '|' // RESP3
	KindPush      byte = '>' // RESP3
)

// ProtocolError says what is invalid in the input, or which limit it exceeds. The rest of the
// input can't be parsed.
type ProtocolError struct {
	Reason string // "invalid bulk length"
}

// Error returns the text that Redis would send after the code ERR: "Protocol error: invalid
// bulk length".
func (e *ProtocolError) Error() string { return "Protocol error: " + e.Reason }

// maxDigits is the most digits that a length may have; 2^64 has 20. It keeps headers short,
// whatever the peer sends.
const maxDigits = 20

// number parses a length up to its CRLF. It keeps its state between calls, so that a header
// that arrives in pieces is not read again from the start.
type number struct {
	value  uint64 // the largest uint64 after an overflow
	digits int
	minus  bool
	cr     bool // the CR was read
}

// read consumes bytes of b and returns how many. done means that the number and its CRLF are
// complete, bad that this is not a number.
func (n *number) read(b []byte) (took int, done, bad bool) {
	for i, c := range b {
		switch {
		case n.cr:
			return i + 1, c == '\n', c != '\n'
		case c >= '0' && c <= '9':
			n.digits++
			if n.digits > maxDigits {
				return i, false, true
			}
			d := uint64(c - '0')
			if n.value > (1<<64-1-d)/10 {
				n.value = 1<<64 - 1
			} else {
				n.value = n.value*10 + d
			}
		case c == '-' && n.digits == 0 && !n.minus:
			n.minus = true
		case c == '\r' && n.digits > 0:
			n.cr = true
		default:
			return i, false, true
		}
	}
	return len(b), false, false
}

// null reports whether the number is -1, the length of a null in RESP2. Other negative lengths
// are invalid.
func (n *number) null() bool { return n.minus && n.value == 1 }

// isInteger reports whether b consists of decimal digits after an optional sign.
func isInteger(b []byte) bool {
	if len(b) > 0 && (b[0] == '-' || b[0] == '+') {
		b = b[1:]
	}
	n := digits(b)
	return n > 0 && n == len(b)
}

// isDouble reports whether b is a double as in RESP3: a decimal number, optionally with an
// exponent, or inf or nan.
func isDouble(b []byte) bool {
	if len(b) > 0 && (b[0] == '-' || b[0] == '+') {
		b = b[1:]
	}
	if string(b) == "inf" || string(b) == "nan" {
		return true
	}
	n := digits(b)
	if n == 0 {
		return false
	}
	b = b[n:]
	if len(b) > 0 && b[0] == '.' {
		b = b[1+digits(b[1:]):]
	}
	return len(b) == 0 || (b[0] == 'e' || b[0] == 'E') && isInteger(b[1:])
}

// digits returns the number of decimal digits at the start of b.
func digits(b []byte) int {
	for i, c := range b {
		if c < '0' || c > '9' {
			return i
		}
	}
	return len(b)
}

// printByte shows a byte in an error: 'x', or '\x00' if it is not printable.
func printByte(c byte) string {
	const hex = "0123456789abcdef"
	if c >= ' ' && c <= '~' {
		return string([]byte{'\'', c, '\''})
	}
	return string([]byte{'\'', '\\', 'x', hex[c>>4], hex[c&15], '\''})
}
