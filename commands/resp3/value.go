package resp3

import (
	"slices"
	"strconv"
)

// Value is a reply, or an element of one. It keeps the exact type that was sent, so that tests
// can tell a simple string from a bulk string.
type Value struct {
	// Kind is the type byte: [KindSimple] and so on.
	Kind byte
	// Format is the format of a verbatim string: "txt" or "mkd".
	Format [3]byte
	// Str is the text of strings and errors, and the digits of doubles and big numbers. It is a
	// slice of the parsed bytes. It is nil for a null bulk string (RESP2) and not nil for an
	// empty one.
	Str []byte
	// Int is a number, or 1 or 0 for a boolean.
	Int int64
	// Elems are the elements of an aggregate; those of a map are alternating keys and values. It
	// is nil for a null array (RESP2) and not nil for an empty one.
	Elems []Value
	// Attr are the attributes that were sent with the value, alternating keys and values.
	Attr []Value
}

// Parse parses the reply that b starts with and returns its length in bytes. If the reply is
// not complete, n is 0 and err is nil; nothing is allocated in that case. Errors are
// [ErrSyntax] or [ErrReplyLimit]. The strings of v are slices of b. Streamed strings and
// aggregates, which RESP3 describes but no server sends, are errors.
//
// Parse starts from the beginning on each call: use [Decoder] for replies that arrive in
// pieces.
func Parse(b []byte) (v Value, n int, err error) {
	var s scanner
	done, err := s.scan(b)
	if !done || err != nil {
		return Value{}, 0, err
	}
	v, _ = build(b[:s.pos])
	return v, s.pos, nil
}

// Length is [Parse] without the value: it returns only the length of the reply that b starts with.
func Length(b []byte) (int, error) {
	var s scanner
	if done, err := s.scan(b); !done || err != nil {
		return 0, err
	}
	return s.pos, nil
}

// build makes a Value of the reply at the start of b and returns the bytes after it. A scanner
// has checked b before: the reply is complete, valid and not nested deeper than MaxDepth.
func build(b []byte) (v Value, rest []byte) {
	for b[0] == KindAttribute {
		var n int
		n, b = header(b)
		v.Attr, b = buildAll(slices.Grow(v.Attr, 2*n), b, 2*n)
	}
	v.Kind = b[0]
	switch v.Kind {
	case KindArray, KindSet, KindPush, KindMap:
		var n int
		n, b = header(b)
		if n < 0 {
			return v, b
		}
		if v.Kind == KindMap {
			n *= 2
		}
		v.Elems, b = buildAll(make([]Value, 0, n), b, n)
	case KindBulk, KindBulkError, KindVerbatim:
		var n int
		n, b = header(b)
		if n < 0 {
			return v, b
		}
		v.Str, b = b[:n:n], b[n+len("\r\n"):]
		if v.Kind == KindVerbatim {
			v.Format = [3]byte(v.Str)
			v.Str = v.Str[len("txt:"):]
		}
	default:
		var text []byte
		text, b = cutLine(b)
		switch v.Kind {
		case KindInt:
			v.Int, _ = parseInt(text)
		case KindBool:
			if text[0] == 't' {
				v.Int = 1
			}
		case KindNull:
		default:
			v.Str = text
		}
	}
	return v, b
}

func buildAll(dst []Value, b []byte, n int) ([]Value, []byte) {
	for range n {
		var v Value
		v, b = build(b)
		dst = append(dst, v)
	}
	return dst, b
}

// header parses the length in the line that b starts with.
func header(b []byte) (n int, rest []byte) {
	text, rest := cutLine(b)
	v, _ := parseInt(text)
	return int(v), rest
}

// cutLine returns the text of the line that b starts with, without its type byte.
func cutLine(b []byte) (text, rest []byte) {
	i := 0
	for b[i] != '\r' {
		i++
	}
	return b[1:i:i], b[i+len("\r\n"):]
}

// Append appends the encoded value. Parsing the result gives the same value. Any Value results
// in valid RESP: an unknown Kind is written as a null, and CR and LF in a simple string or an
// error are replaced by spaces.
func (v Value) Append(b []byte) []byte {
	if n := len(v.Attr) / 2; n > 0 {
		b = appendAll(appendHeader(b, KindAttribute, n), v.Attr[:2*n])
	}
	if v.IsNull() && v.Kind != KindNull {
		return appendHeader(b, v.Kind, -1)
	}
	switch v.Kind {
	case KindArray, KindSet, KindPush:
		return appendAll(appendHeader(b, v.Kind, len(v.Elems)), v.Elems)
	case KindMap:
		n := len(v.Elems) / 2
		return appendAll(appendHeader(b, v.Kind, n), v.Elems[:2*n])
	case KindVerbatim:
		b = appendHeader(b, v.Kind, len(v.Format)+len(":")+len(v.Str))
		b = append(append(b, v.Format[:]...), ':')
	case KindBulk, KindBulkError:
		b = appendHeader(b, v.Kind, len(v.Str))
	case KindInt:
		return AppendInt(b, v.Int)
	case KindBool:
		return AppendBool(b, RESP3, v.Int != 0)
	case KindSimple, KindError, KindBig, KindDouble:
		from := len(b) + 1
		b = append(append(b, v.Kind), v.Str...)
		for i, c := range b[from:] {
			if c == '\r' || c == '\n' {
				b[from+i] = ' '
			}
		}
		return append(b, '\r', '\n')
	default:
		return AppendNull(b, RESP3)
	}
	b = append(b, v.Str...)
	return append(b, '\r', '\n')
}

func appendAll(b []byte, vs []Value) []byte {
	for _, v := range vs {
		b = v.Append(b)
	}
	return b
}

// IsNull reports whether the value is a null of RESP3 or RESP2.
func (v Value) IsNull() bool {
	switch v.Kind {
	case KindNull:
		return true
	case KindBulk:
		return v.Str == nil
	case KindArray:
		return v.Elems == nil
	}
	return false
}

// IsError reports whether the value is an error; Str is its text.
func (v Value) IsError() bool { return v.Kind == KindError || v.Kind == KindBulkError }

// Text is Str as a string.
func (v Value) Text() string { return string(v.Str) }

// Bool returns a boolean, which is a number in RESP2.
func (v Value) Bool() (b, ok bool) {
	return v.Int != 0, v.Kind == KindBool || v.Kind == KindInt && (v.Int == 0 || v.Int == 1)
}

// Float returns a double, which is a string in RESP2. Numbers are accepted too.
func (v Value) Float() (f float64, ok bool) {
	switch v.Kind {
	case KindInt:
		return float64(v.Int), true
	case KindDouble, KindBulk, KindSimple:
		if isDouble(v.Str) {
			// A number that is out of range becomes infinite.
			f, _ = strconv.ParseFloat(string(v.Str), 64)
			return f, true
		}
	}
	return 0, false
}

// Get returns the value of a key in a map, or in the array that stands for a map in RESP2. If a
// key occurs twice, the first one counts. ok is false if there is none.
func (v Value) Get(key string) (_ Value, ok bool) {
	if v.Kind != KindMap && (v.Kind != KindArray || len(v.Elems)%2 != 0) {
		return Value{}, false
	}
	for i := 0; i < len(v.Elems); i += 2 {
		if k := &v.Elems[i]; k.isString() && string(k.Str) == key {
			return v.Elems[i+1], true
		}
	}
	return Value{}, false
}

func (v *Value) isString() bool {
	return v.Kind == KindSimple || v.Kind == KindBulk && v.Str != nil || v.Kind == KindVerbatim
}

// String formats the value in one line, with each part after its type byte:
//
//	%{+has_more: #f, +events: *[$"a b", :5, _, ,0.875]}
//
// Bulk strings are quoted; "$-1" and "*-1" are the nulls of RESP2. Simple strings and errors
// are quoted only if they would be ambiguous otherwise.
func (v Value) String() string { return string(v.show(nil)) }

func (v Value) show(b []byte) []byte {
	if len(v.Attr) > 0 {
		b = showAll(append(b, '|'), '{', v.Attr, '}')
		b = append(b, ' ')
	}
	if v.IsNull() && v.Kind != KindNull {
		return append(b, v.Kind, '-', '1')
	}
	b = append(b, v.Kind)
	switch v.Kind {
	case KindArray, KindSet, KindPush:
		return showAll(b, '[', v.Elems, ']')
	case KindMap:
		return showAll(b, '{', v.Elems, '}')
	case KindBulk, KindBulkError:
		return strconv.AppendQuote(b, string(v.Str))
	case KindVerbatim:
		// The format may be any three bytes, so quote it too.
		b = append(b, strconv.Quote(string(v.Format[:]))...)
		return strconv.AppendQuote(append(b, ':'), string(v.Str))
	case KindInt:
		return strconv.AppendInt(b, v.Int, 10)
	case KindBool:
		return append(b, "ft"[v.Int&1])
	case KindSimple, KindError:
		return showText(b, v.Str, v.Kind == KindError)
	}
	return append(b, v.Str...)
}

// showAll formats elements; those in braces are the pairs of a map.
func showAll(b []byte, open byte, vs []Value, end byte) []byte {
	b = append(b, open)
	for i, v := range vs {
		switch {
		case i == 0:
		case open == '{' && i%2 == 1:
			b = append(b, ": "...)
		default:
			b = append(b, ", "...)
		}
		b = v.show(b)
	}
	return append(b, end)
}

// showText formats a simple string, or, as prose, an error.
func showText(b, text []byte, prose bool) []byte {
	for _, c := range string(text) {
		misread := c == '"' || c == ',' || c == ':' || c == ' ' || c == ']' || c == '}'
		if !strconv.IsPrint(c) || c == 0xFFFD || misread && !prose {
			return strconv.AppendQuote(b, string(text))
		}
	}
	return append(b, text...)
}
