package wire

import (
	"errors"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/internal/base/codec"
)

// A message has a method that states its layout, from its kind on.
type message[M any] interface {
	*M
	layout(c *codec.Coder)
}

// Encode returns the bytes of a message.
func Encode[M any, P message[M]](m M) []byte { return codec.Append(make([]byte, 0, 64), P(&m).layout) }

// Decode is the reverse of [Encode].
func Decode[M any, P message[M]](b []byte) (m M, err error) {
	c := codec.Reader(b)
	P(&m).layout(c)
	return m, end(c)
}

// plusOne is a number that may be -1, and is sent plus 1.
func plusOne[T int | int64](c *codec.Coder, limit uint64, field *T) {
	n := *field + 1
	codec.UpTo(c, limit, &n)
	codec.Set(c, field, n-1)
}

func nodeList(c *codec.Coder, nodes *[]int) {
	codec.ListUpTo(c, placement.NodesMax, nodes, 1, func(node *int) { codec.UpTo(c, placement.NodesMax-1, node) })
}

func numberList(c *codec.Coder, numbers *[]uint64) {
	codec.List(c, numbers, 1, func(n *uint64) { codec.Numbers(c, n) })
}

func streamKey(c *codec.Coder, k *event.StreamKey) {
	c.Array(k.Key[:])
	codec.Texts(c, &k.ID)
}

func place(c *codec.Coder, p *event.Place) {
	if c.Writes {
		c.Out = appendPlace(c.Out, *p)
	} else {
		*p = readPlace(&c.Reader)
	}
}

// failure is an error or nil. What an [event.LostError] adds stands before its cause.
func failure(c *codec.Coder, err *error) {
	if lost, isLost := errors.AsType[*event.LostError](*err); c.Tag(codeLost, isLost) {
		codec.Alloc(c, &lost)
		codec.Set[error](c, err, lost)
		codec.Texts(c, &lost.What, &lost.Next)
		err = &lost.Why
	}
	codedError(c, err, func(text *string) { codec.Texts(c, text) })
}

// codedError is 0 for nil, or else the code of an error and its text.
func codedError(c *codec.Coder, err *error, textLayout func(*string)) {
	if c.Tag(0, *err == nil) {
		return
	}
	code, text := byte(0), ""
	if c.Writes {
		code, text = codeOf(*err), (*err).Error()
	}
	codec.Fixed(c, &code)
	textLayout(&text)
	if !c.Writes && !c.Bad {
		*err = errorOf(code, text)
	}
}
