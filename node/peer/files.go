package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"sierradb/core"
	"sierradb/internal/base/codec"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// A node may read the files of another one, to repair its own or to make a replica: see
// section 6 of docs/internals/peer-protocol.md.

const (
	askNames = 1
	askSize  = 2
	askPart  = 3
	// The same two about a file as it is stored.
	askStoredSize = 4
	askStoredPart = 5

	answerDone   = 0
	answerNone   = 1
	answerFailed = 2

	questionSize = 16
	answerSize   = 8
	partMax      = 1 << 20
	nameMax      = 256
	namesMax     = 16 << 20 // bytes of the names in a directory
)

// A questionHead stands before the name of a file.
type questionHead struct {
	what     byte
	nameSize uint16
	count    uint32
	offset   uint64
}

func (h *questionHead) layout(c *codec.Coder) {
	codec.Fixed(c, &h.what, new(byte))
	codec.Fixed(c, &h.nameSize)
	codec.Fixed(c, &h.count)
	codec.Fixed(c, &h.offset)
}

// An answerHead stands before the bytes of an answer.
type answerHead struct {
	status byte
	size   uint32
}

func (h *answerHead) layout(c *codec.Coder) {
	codec.Fixed(c, &h.status)
	c.Array(make([]byte, 3))
	codec.Fixed(c, &h.size)
}

// readersMax is how many connections may read files at the same time.
const readersMax = 8

// mayRead says whether other nodes may read a file: those that hold what all nodes have.
func mayRead(name string) bool { return name == "store.state" || strings.HasPrefix(name, "buckets/") }

// filesIdleMax is how long a connection may wait for the next question: between two, a node may have much to do with
// what it has read.
const filesIdleMax = time.Minute

// serveFiles answers questions about this node's files until the connection ends.
func (t *Transport) serveFiles(c net.Conn) {
	defer closeNow(c)
	defer context.AfterFunc(t.ctx, func() { closeNow(c) })()
	defer t.readers.Add(-1)
	if t.readers.Add(1) > readersMax || t.o.Files == nil {
		return
	}
	shelf := shelf{fs: t.o.Files}
	defer shelf.putBack()
	question, buf := make([]byte, questionSize+nameMax), make([]byte, answerSize, answerSize+partMax)
	for {
		c.SetDeadline(time.Now().Add(filesIdleMax))
		if _, err := io.ReadFull(c, question[:questionSize]); err != nil {
			return
		}
		var q questionHead
		if !codec.Read(question, q.layout) || q.nameSize > nameMax || q.count > partMax {
			return
		}
		name := question[questionSize:][:q.nameSize]
		if _, err := io.ReadFull(c, name); err != nil {
			return
		}
		b, err := shelf.answer(buf, q.what, string(name), int(q.count), int64(q.offset))
		status := byte(answerDone)
		if err != nil {
			b = append(buf, err.Error()...)
			status = answerFailed
			if errors.Is(err, vfs.ErrNotExist) {
				status = answerNone
			}
		}
		head := answerHead{status, uint32(len(b) - answerSize)}
		copy(b, codec.Append(nil, head.layout))
		if _, err := c.Write(b); err != nil {
			return
		}
	}
}

// shelf has the files that a connection may read. It keeps the last one open.
type shelf struct {
	fs     vfs.FS
	file   vfs.File // nil: none is open
	name   string   // of file
	stored bool     // file is not unpacked
}

func (s *shelf) putBack() {
	if s.file != nil {
		s.file.Close()
		s.file = nil
	}
}

// answer appends the answer to a question.
func (s *shelf) answer(b []byte, what byte, name string, count int, off int64) ([]byte, error) {
	if !mayRead(name) {
		return b, fmt.Errorf("%w: %q is not for others", vfs.ErrNotExist, name)
	}
	if what == askNames {
		names, err := s.fs.List(name)
		for _, n := range names {
			b = append(append(b, n...), '\n')
		}
		return b, err
	}
	if name == "store.state" && what == askPart && off >= 0 {
		file, err := core.ReadIdentityFile(s.fs)
		file = file[min(off, int64(len(file))):]
		return append(b, file[:min(count, len(file))]...), err
	}
	stored := what == askStoredSize || what == askStoredPart
	if s.name != name || s.stored != stored || what == askSize || what == askStoredSize {
		s.putBack() // it may be another file of that name by now
	}
	if s.file == nil {
		// A compaction may replace a segment between two questions. As a plain file, it has its frames at the same offsets.
		fs := packed.FS(s.fs)
		if stored {
			fs = s.fs
		}
		f, err := fs.Open(name, vfs.Read)
		if err != nil {
			return b, err
		}
		s.file = f
		s.name = name
		s.stored = stored
	}
	switch what {
	case askSize, askStoredSize:
		size, err := s.file.Size()
		return binary.LittleEndian.AppendUint64(b, uint64(size)), err
	case askPart, askStoredPart:
		n, err := s.file.ReadAt(b[len(b):][:count], off)
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return b[:len(b)+n], err
	}
	return b, fmt.Errorf("nobody knows question %d", what)
}
