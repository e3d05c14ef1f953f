package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// Plain returns a text file as UTF-8 with line feeds, however an editor has saved it: with a byte order mark, in
// UTF-16 (which Windows calls Unicode), or with the line ends of another system. Bytes that are still no text become
// U+FFFD.
func Plain(data []byte) []byte {
	if order := UTF16Order(data); order != nil {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		data = []byte(string(utf16.Decode(units)))
	}
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
	data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	return bytes.ToValidUTF8(data, []byte(string(utf8.RuneError)))
}

// UTF16Order returns the byte order of a text in UTF-16, or nil if it is none. Without a mark, the zero in the first
// character tells.
func UTF16Order(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 2:
		return nil
	case data[0] == 0xff && data[1] == 0xfe, data[0] != 0 && data[1] == 0:
		return binary.LittleEndian
	case data[0] == 0xfe && data[1] == 0xff, data[0] == 0 && data[1] != 0:
		return binary.BigEndian
	}
	return nil
}

// NewUTF16Reader reads a text in UTF-16 as UTF-8, for files that are too large for [Plain].
func NewUTF16Reader(in io.Reader, order binary.ByteOrder) io.Reader {
	return &utf16Reader{in: in, order: order}
}

type utf16Reader struct {
	in    io.Reader
	order binary.ByteOrder
	rest  []byte // of the last character
}

func (r *utf16Reader) Read(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		if len(r.rest) == 0 {
			err = r.decode()
		}
		got := copy(p[n:], r.rest)
		n, r.rest = n+got, r.rest[got:]
	}
	return n, err
}

// decode reads the next character.
func (r *utf16Reader) decode() error {
	c, err := r.unit()
	if err == nil && utf16.IsSurrogate(c) {
		second, _ := r.unit()
		c = utf16.DecodeRune(c, second)
		if c == utf8.RuneError {
			err = errors.New("the file begins as UTF-16 and continues in another encoding")
		}
	}
	if err == nil {
		r.rest = utf8.AppendRune(nil, c)
	}
	return err
}

func (r *utf16Reader) unit() (rune, error) {
	var b [2]byte
	_, err := io.ReadFull(r.in, b[:])
	return rune(r.order.Uint16(b[:])), err
}
