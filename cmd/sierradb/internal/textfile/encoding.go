package textfile

import (
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrZeroByte is the error for a file that has a zero byte, which no text in UTF-8 has.
var ErrZeroByte = errors.New("it has a zero byte, so it is no text, or UTF-16 without a byte order mark: " +
	"save it as UTF-8")

// NewReader reads a text as UTF-8. The text is in UTF-8 itself, or in UTF-16 with a byte order mark.
func NewReader(in io.Reader) io.Reader {
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop))
}

// Decode is [NewReader] for a small file. It also turns the line ends of other systems into line feeds, and bytes that
// are no UTF-8 into U+FFFD, so that a comment in another encoding does no harm.
func Decode(data []byte) ([]byte, error) {
	text, err := io.ReadAll(NewReader(bytes.NewReader(data)))
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, ErrZeroByte
	}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	return bytes.ToValidUTF8(text, []byte("\ufffd")), nil
}
