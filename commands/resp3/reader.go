package resp3

import (
	"bytes"
	"math"
	"slices"
)

// Limits are the largest sizes that a command may have. A field that is not positive has its
// default.
type Limits struct {
	Args    int // arguments of a command, including its name; default 1048576
	Bulk    int // bytes of an argument; default 16 MiB
	Command int // bytes of a command as received, including headers; default 64 MiB
	Inline  int // bytes of a line: an inline command, or an argument that is not a bulk string; default 64 KiB
}

func (l Limits) withDefaults() Limits {
	or := func(v *int, d int) {
		if *v <= 0 {
			*v = d
		}
	}
	or(&l.Args, 1<<20)
	or(&l.Bulk, 16<<20)
	or(&l.Command, 64<<20)
	or(&l.Inline, 64<<10)
	l.Inline = min(l.Inline, 1<<30) // so that it can be added to an offset
	return l
}

// Reader splits the bytes of one connection into commands.
//
// A command is an array of strings, or a line of text: an inline command, for people with
// telnet or nc. Arguments are normally bulk strings. Simple and verbatim strings, numbers, big
// numbers and doubles are accepted as their text, booleans as 1 and 0, and nulls as nil. Nested
// arrays and all other types are errors. Empty lines, *0 and *-1 are skipped.
//
// If a command arrives in one chunk, its arguments are slices of that chunk, without a copy or
// an allocation. If it is spread over several chunks, it is copied into a buffer of its own.
type Reader struct {
	lim Limits
	err *ProtocolError

	// b starts at the first byte of the command that is being read, so that offsets remain
	// valid when the command is moved from its chunk to a buffer of its own.
	b        []byte
	gathered bool     // b is a buffer of its own, and src is what follows it
	src      []byte   // the rest of the chunk that b was last extended from
	queue    [][]byte // chunks after src, oldest first
	buffered int      // bytes in b, src and queue

	allowed int // bytes that a command which is spread over chunks may take
	wants   int // what it needs, if that is more; 0 if it is not

	phase phase
	pos   int    // b[:pos] is parsed
	scan  int    // b[pos:scan] contains no LF
	kind  byte   // type of the argument
	num   number // the length that is being read, later that of the body
	left  int    // number of arguments that are missing
	marks []mark // arguments that are complete

	args [][]byte // the result of Next
	last []byte   // b before that command was consumed
}

// mark locates an argument, b[from:to], or stands for one that has no bytes: then from is one
// of the constants below.
type mark struct{ from, to int }

const (
	markNull  = -1
	markTrue  = -2
	markFalse = -3
)

// keepArgs is the number of arguments up to which slices are kept for the next command.
const keepArgs = 256

// markSize is how much memory an argument takes in addition to its bytes, in marks and args.
const markSize = 40

// lookAhead is how many bytes of the next chunk are copied at a time while the end of a line is
// being searched for.
const lookAhead = 512

// NewReader returns a reader at the start of a connection.
func NewReader(l Limits) *Reader {
	return &Reader{lim: l.withDefaults(), allowed: math.MaxInt}
}

// Limits returns the limits, with their defaults.
func (r *Reader) Limits() Limits { return r.lim }

// SetLimits changes the limits for what is read from now on.
func (r *Reader) SetLimits(l Limits) { r.lim = l.withDefaults() }

// Allow limits the memory that a command may take, in bytes, if it does not arrive in one chunk.
// For one that needs more, Next returns false, Wants tells how much, and a call of Allow with that
// lets it go on. At first there is no limit.
func (r *Reader) Allow(n int) { r.allowed, r.wants = n, 0 }

// Wants returns how many bytes the command that is being read needs to go on, or 0 if it does not
// wait for Allow. What was fed and not returned in commands stays in the reader meanwhile.
func (r *Reader) Wants() int { return r.wants }

// PutBack undoes the call of Next that has just returned a command, because the caller needs n bytes of memory for it.
// Wants returns n until Allow is called, and then Next returns the command again.
func (r *Reader) PutBack(n int) {
	r.buffered += len(r.last) - len(r.b)
	r.b = r.last
	r.wants = n
	r.release()
}

// Feed adds input. The reader and the arguments that it returns keep references to p, so nobody
// may write to p again. An argument keeps the whole allocation that p is part of in memory: a
// short read into a large buffer is better copied first.
func (r *Reader) Feed(p []byte) {
	if r.err != nil || len(p) == 0 {
		return
	}
	r.buffered += len(p)
	r.queue = append(r.queue, p)
}

// Buffered returns the number of bytes that were fed and not yet returned in commands. It is 0
// after an error.
func (r *Reader) Buffered() int { return r.buffered }

// Next returns the next complete command, which has at least one argument; ok is false if more
// input is needed. A null argument is nil, an empty one is not.
//
// The slice args is reused by the next call. The bytes of the arguments stay valid but are
// read-only.
//
// err is a [*ProtocolError]. The caller should send its text and close the connection. Every
// later call returns the same error.
func (r *Reader) Next() (args [][]byte, ok bool, err error) {
	r.release()
	if r.err == nil && (r.buffered == 0 || r.wants > 0) { // a session asks after each answer of its store
		return nil, false, nil
	}
	for r.err == nil {
		done, perr := r.parse()
		if perr != nil {
			r.fail(perr)
			break
		}
		if done {
			return r.args, true, nil
		}
		if !r.more() {
			return nil, false, nil
		}
	}
	return nil, false, r.err
}

// release drops references to the last command's arguments, so that an idle connection keeps no
// chunk in memory.
func (r *Reader) release() {
	if cap(r.args) > keepArgs {
		r.args = nil
	}
	clear(r.args)
	r.args = r.args[:0]
	r.last = nil
}

func (r *Reader) fail(e *ProtocolError) {
	*r = Reader{lim: r.lim, err: e, allowed: r.allowed}
}

// more extends b by bytes that may belong to the command in b or, if b is empty, starts with
// the next chunk. It returns false if there is no more input.
func (r *Reader) more() bool {
	if len(r.b) > 0 && !r.fitsAllowed() {
		return false
	}
	if len(r.src) == 0 {
		if len(r.queue) == 0 {
			return false
		}
		r.src = r.queue[0]
		r.dequeue()
	}
	if len(r.b) == 0 {
		r.b, r.src = r.src, nil
		return true
	}
	need := lookAhead
	if r.phase == inBody {
		need = r.pos + int(r.num.value) + len("\r\n") - len(r.b)
	}
	need = min(need, len(r.src))
	if !r.gathered {
		// Leave some space after the body. Mostly it is enough for the remaining arguments. It
		// is never more than what has arrived, unless Allow was called for it: then all of it is
		// there at once, since growing would take as much again.
		room := min(need+lookAhead, len(r.src))
		if r.allowed < math.MaxInt && r.phase == inBody {
			room = r.pos + int(r.num.value) + len("\r\n") + lookAhead - len(r.b)
		}
		r.b = append(make([]byte, 0, len(r.b)+room), r.b...)
		r.gathered = true
	} else if r.allowed < math.MaxInt && r.phase == inBody && len(r.b)+need > cap(r.b) {
		r.b = slices.Grow(r.b, r.pos+int(r.num.value)+len("\r\n")+lookAhead-len(r.b)) // so it is for later bodies
	}
	// What follows the end of the line may belong to the next command.
	if r.phase != inBody {
		if i := bytes.IndexByte(r.src[:need], '\n'); i >= 0 {
			need = i + 1
		}
	}
	r.b = append(r.b, r.src[:need]...)
	r.src = r.src[need:]
	if len(r.src) == 0 {
		r.src = nil // an empty slice would keep the chunk in memory
	}
	return true
}

// fitsAllowed reports whether the command in b may take what it needs next: a body as much as it
// announces, anything else a little more than is there. Otherwise it notes what is wanted, twice as
// much if nothing tells the size.
func (r *Reader) fitsAllowed() bool {
	size := len(r.b) + len(r.marks)*markSize
	if r.phase == inBody {
		size += max(0, r.pos+int(r.num.value)+len("\r\n")-len(r.b))
	} else if size > r.allowed-lookAhead {
		size *= 2
	}
	if size <= r.allowed {
		return true
	}
	r.wants = size + 2*lookAhead
	return false
}

// dequeue removes the first chunk of the queue. There is only one, unless the caller feeds
// several chunks without calling Next.
func (r *Reader) dequeue() {
	r.queue[0] = nil
	if len(r.queue) == 1 {
		r.queue = r.queue[:0]
		return
	}
	r.queue = r.queue[1:]
}

// The text of booleans, which are sent as #t and #f.
var (
	trueBytes  = []byte("1")
	falseBytes = []byte("0")
	crBytes    = []byte("\r")
)

// deliver sets args to the arguments of a complete command.
func (r *Reader) deliver() {
	r.args = slices.Grow(r.args, len(r.marks))
	for _, m := range r.marks {
		var arg []byte
		switch m.from {
		case markNull:
		case markTrue:
			arg = trueBytes[:1:1]
		case markFalse:
			arg = falseBytes[:1:1]
		default:
			// Limit the capacity, so that an append to one argument can't overwrite the next.

			arg = r.b[m.from:m.to:m.to]
		}
		r.args = append(r.args, arg)
	}
	r.consume()
}

// consume drops b[:pos], a complete command.
func (r *Reader) consume() {
	if len(r.args) > 0 {
		r.last = r.b
	}
	r.buffered -= r.pos
	r.b = r.b[r.pos:]
	if len(r.b) == 0 {
		// The buffer belongs to the arguments now, and an empty slice would keep a chunk in
		// memory.
		r.b, r.gathered = nil, false
	}
	r.pos = 0
	r.scan = 0
	r.phase = atCommand
	if cap(r.marks) > keepArgs {
		r.marks = nil
	}
	r.marks = r.marks[:0]
}
