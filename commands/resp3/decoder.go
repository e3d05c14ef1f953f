package resp3

import "slices"

// Decoder splits the bytes that a server sends into replies, however they are fragmented. The
// work is linear in the number of bytes. The zero Decoder is ready to use.
type Decoder struct {
	b      []byte // fed and not yet returned
	memory []byte // that b is a part of
	shared bool   // so are values that were returned
	s      scanner
	whole  bool // b begins with a reply, of which s has seen the end
	err    error
}

// Feed gives the decoder more bytes. It copies p.
func (d *Decoder) Feed(p []byte) {
	if d.err != nil {
		return
	}
	if len(d.b) == 0 && cap(d.memory) > keptMax {
		d.b, d.memory = nil, nil
	}
	if n := len(d.b) + len(p); n > cap(d.b) {
		if d.shared || n > cap(d.memory) {
			// In smaller steps than doubling, a large reply would leave four times its size as garbage.
			d.memory, d.shared = slices.Grow(d.b[:len(d.b):len(d.b)], max(len(p), len(d.b)+1)), false // it has a copy
		}
		d.b = append(d.memory[:0], d.b...)
	}
	d.b = append(d.b, p...)
}

// keptMax is how many bytes of memory a Decoder keeps when it has returned everything.
const keptMax = 1 << 20

// Peek returns the bytes of the next reply; ok is false if more are needed. They are valid until the next call of Feed.
// After an error, which is one of [Parse], every call returns it again.
func (d *Decoder) Peek() (reply []byte, ok bool, err error) {
	if d.err != nil {
		return nil, false, d.err
	}
	if !d.whole {
		if d.whole, err = d.s.scan(d.b); err != nil {
			*d = Decoder{err: err}
			return nil, false, err
		}
	}
	if !d.whole {
		return nil, false, nil
	}
	return d.b[:d.s.pos:d.s.pos], true, nil
}

// Next returns the next reply, as Peek does. The strings of a value stay valid.
func (d *Decoder) Next() (v Value, ok bool, err error) {
	reply, ok, err := d.Peek()
	if !ok {
		return Value{}, false, err
	}
	v, _ = build(reply)
	d.shared = true
	d.Skip(len(reply))
	return v, true, nil
}

// Buffered returns the number of bytes that were fed and not yet returned in replies.
func (d *Decoder) Buffered() int { return len(d.b) }

// Bytes returns the bytes that were fed and not yet returned in replies. They are read-only.
func (d *Decoder) Bytes() []byte { return d.b }

// Skip drops the first n of Bytes: whole replies that the caller has parsed itself.
func (d *Decoder) Skip(n int) {
	d.b = d.b[n:]
	d.s, d.whole = scanner{}, false
}
