package codec

import (
	"reflect"
	"strings"
	"testing"
)

type sample struct {
	Small, Fixed uint16
	Signed       int64
	Texts        []string
	A, B         bool
	Later        *uint64
}

func (s *sample) layout(c *Coder) {
	Numbers(c.Kind(7), &s.Small)
	Clamped(c, 1<<64-1, &s.Signed)
	c.Sized(func() { ListUpTo(c, 2, &s.Texts, 1, func(text *string) { Texts(c, text) }) })
	Fixed(c, &s.Fixed)
	c.Bits(&s.A, &s.B)
	if c.Tag(9, s.Later != nil) {
		UpTo(c, 5, Alloc(c, &s.Later))
	}
}

func read(b string) (s sample, ok bool) {
	c := Reader([]byte(b))
	s.layout(c)
	return s, !c.Bad
}

func TestCoder_ReadsWhatItWrites(t *testing.T) {
	long := strings.Repeat("x", 127)
	s := sample{Small: 300, Signed: -1, Texts: []string{long}, Fixed: 0x102, B: true, Later: new(uint64)}
	c := Writer(nil)
	s.layout(c)
	want := "\x07\xac\x02\x00\x81\x01\x01\x7f" + long + "\x02\x01\x02\x09\x00"
	if string(c.Out) != want || s.Signed != -1 {
		t.Fatalf("%+v is written as %x, want %x", s, c.Out, want)
	}
	s.Signed = 0
	if got, ok := read(want); !ok || !reflect.DeepEqual(got, s) {
		t.Errorf("got %+v, %t, want %+v", got, ok, s)
	}
	for n := range len(want) {
		if _, ok := read(want[:n]); ok != (n == len(want)-2) {
			t.Errorf("%d of %d bytes are accepted: %t", n, len(want), ok)
		}
	}
}

func TestCoder_Limits(t *testing.T) {
	f := func(what, b string, want bool) {
		t.Helper()
		if s, ok := read(b); ok != want || cap(s.Texts) > 0 {
			t.Errorf("%s is read as %+v, %t", what, s, ok)
		}
	}
	const end = "\x00\x00\x00"
	f("more in a part, and an unknown tag", "\x07\x00\x00\x02\x00?"+end+"\x0a", true)
	f("another kind", "\x08\x00\x00\x01\x00"+end, false)
	f("a number beyond its type", "\x07\x80\x80\x04\x00\x01\x00"+end, false)
	f("a negative number", "\x07\x00"+strings.Repeat("\xff", 9)+"\x01\x01\x00"+end, false)
	f("a number beyond its limit", "\x07\x00\x00\x01\x00"+end+"\x09\x06", false)
	f("a count beyond its part", "\x07\x00\x00\x01\x02"+end, false)
	f("a count beyond its limit", "\x07\x00\x00\x04\x03\x00\x00\x00"+end, false)
}
