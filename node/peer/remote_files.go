package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"sierradb/internal/base/codec"
	"sierradb/vfs"
)

// Files returns the files of another node, to read them: store.state, and all below buckets. Each call may block for
// some seconds. It is safe for concurrent use, and to be closed.
func (t *Transport) Files(node uint32) *RemoteFiles {
	return &RemoteFiles{t: t, node: node}
}

// RemoteFiles asks another node about its files. It implements [vfs.FS], as far as reading goes.
type RemoteFiles struct {
	t      *Transport
	node   uint32
	stored bool // see PreferStored

	mu      sync.Mutex  // held while a question has no answer
	conn    net.Conn    // nil: there is none
	unwatch func() bool // ends the wait to close it with the transport
	ahead   readAhead
}

var errReadOnly = errors.New("files of another node can only be read")

// PreferStored makes Open return packed files as they are stored. Sequential
// reads of a file then read ahead, so they may return bytes from any time since it was opened. PreferStored must be
// called before the first question.
func (r *RemoteFiles) PreferStored() { r.stored = true }

// A question is one of those that [RemoteFiles.ask] sends together.
type question struct {
	what   byte
	off    int64
	into   []byte // of a part: where the answer goes
	answer []byte
	status byte
}

// ask sends questions about a file in one round trip. It returns the error of the first that has failed.
func (r *RemoteFiles) ask(name string, questions []question) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	kept := r.conn != nil
	err := r.exchange(name, questions)
	if err != nil && kept { // it had nothing to ask for a while
		err = r.exchange(name, questions)
	}
	if err != nil {
		return fmt.Errorf("read %s of node %d: %w: %v", name, r.node, vfs.ErrIO, err)
	}
	for _, q := range questions {
		if q.status == answerNone {
			return fmt.Errorf("read %s of node %d: %w", name, r.node, vfs.ErrNotExist)
		} else if q.status != answerDone {
			return fmt.Errorf("read %s of node %d: %w: the node answers: %s", name, r.node, vfs.ErrIO, q.answer)
		}
	}
	return nil
}

func (r *RemoteFiles) askOne(what byte, name string) ([]byte, error) {
	q := []question{{what: what}}
	if err := r.ask(name, q); err != nil {
		return nil, err
	}
	return q[0].answer, nil
}

// exchange asks, and closes the connection if that fails.
func (r *RemoteFiles) exchange(name string, questions []question) error {
	if r.conn == nil {
		if err := r.dial(); err != nil {
			return err
		}
	}
	err := r.talk(name, questions)
	if err != nil {
		r.hangUp()
	}
	return err
}

func (r *RemoteFiles) hangUp() {
	if r.conn != nil {
		closeNow(r.conn)
		r.conn = nil
	}
	r.ahead.file, r.ahead.pending = nil, 0
	if r.unwatch != nil {
		r.unwatch()
	}
}

// Close ends the connection to the node. Another question makes a new one.
func (r *RemoteFiles) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hangUp()
	return nil
}

func appendQuestion(b []byte, what byte, name string, count int, off int64) []byte {
	head := questionHead{what, uint16(len(name)), uint32(count), uint64(off)}
	return append(codec.Append(b, head.layout), name...)
}

func (r *RemoteFiles) send(questions []byte) error {
	r.conn.SetDeadline(time.Now().Add(r.t.o.SilenceMax))
	_, err := r.conn.Write(questions)
	return err
}

func (r *RemoteFiles) talk(name string, questions []question) error {
	var b []byte
	for _, q := range questions {
		b = appendQuestion(b, q.what, name, len(q.into), q.off)
	}
	err := r.endReadAhead()
	if err == nil {
		err = r.send(b)
	}
	for i := 0; i < len(questions) && err == nil; i++ {
		err = r.hear(&questions[i])
	}
	return err
}

func (r *RemoteFiles) hear(q *question) error {
	r.conn.SetDeadline(time.Now().Add(r.t.o.SilenceMax))
	head := make([]byte, answerSize)
	if _, err := io.ReadFull(r.conn, head); err != nil {
		return err
	}
	var h answerHead
	codec.Read(head, h.layout)
	n := int(h.size)
	isPart := q.into != nil && h.status == answerDone
	q.status = h.status
	switch {
	case n > namesMax || isPart && n > len(q.into):
		return fmt.Errorf("an answer has %d bytes", n)
	case isPart:
		q.answer = q.into[:n]
	default:
		q.answer = make([]byte, n)
	}
	_, err := io.ReadFull(r.conn, q.answer)
	return err
}

// dial connects with the node, wherever it is. A node without a control connection isn't tried: it may be a machine
// that hangs, which takes seconds to find out, while others have what is wanted.
func (r *RemoteFiles) dial() error {
	err := errors.New("it is not connected")
	remote := r.t.known(r.node)
	for try := 0; try < 3 && remote != nil && remote.isReached(); try++ {
		c, _, dialErr := r.t.dialAny(r.t.ctx, remote.address(try), r.node, files)
		if dialErr == nil {
			r.use(c)
			return nil
		}
		err = dialErr
	}
	return err
}

// use takes a connection whose handshake is over.
func (r *RemoteFiles) use(c net.Conn) {
	r.conn = c
	r.unwatch = context.AfterFunc(r.t.ctx, func() { closeNow(c) })
}

// Open implements [vfs.FS].
func (r *RemoteFiles) Open(name string, flag vfs.Flag) (vfs.File, error) {
	if flag != vfs.Read {
		return nil, errReadOnly
	}
	f := &remoteFile{r: r, name: name, part: askPart}
	what := byte(askSize)
	if r.stored {
		f.part, what = askStoredPart, askStoredSize
	}
	var err error
	f.size, err = f.askSize(what)
	return f, err
}

// List implements [vfs.FS].
func (r *RemoteFiles) List(dir string) ([]string, error) {
	b, err := r.askOne(askNames, dir)
	return strings.FieldsFunc(string(b), func(c rune) bool { return c == '\n' }), err
}

// The other methods of [vfs.FS] change something.

func (*RemoteFiles) Rename(string, string) error            { return errReadOnly }
func (*RemoteFiles) Remove(string) error                    { return errReadOnly }
func (*RemoteFiles) MkdirAll(string) error                  { return errReadOnly }
func (*RemoteFiles) SyncDir(string) error                   { return errReadOnly }
func (*RemoteFiles) Lock(string, string) (io.Closer, error) { return nil, errReadOnly }
func (*RemoteFiles) Free(string) (uint64, error)            { return 0, nil }

// remoteFile is a file of another node. Closing it does nothing: the node closes it by itself.
type remoteFile struct {
	r    *RemoteFiles
	name string
	size int64
	part byte // the question for a part of it

	start, end int64 // of the bytes that the last reads have covered without a gap; guarded by r.mu
}

func (f *remoteFile) askSize(what byte) (int64, error) {
	b, err := f.r.askOne(what, f.name)
	if err == nil && len(b) != 8 {
		err = fmt.Errorf("read %s of node %d: %w: the answer is malformed", f.name, f.r.node, vfs.ErrIO)
	}
	if err != nil {
		return 0, err
	}
	return int64(binary.LittleEndian.Uint64(b)), nil
}

// partsMax is how many parts are asked for in one round trip.
const partsMax = 16

// ReadAt implements [vfs.File].
func (f *remoteFile) ReadAt(p []byte, off int64) (n int, err error) {
	if f.r.stored {
		n = f.readAhead(p, off)
	}
	for n < len(p) {
		var parts []question
		for part := range slices.Chunk(p[n:min(len(p), n+partsMax*partMax)], partMax) {
			parts = append(parts, question{what: f.part, off: off + int64(n+len(parts)*partMax), into: part})
		}
		if err := f.r.ask(f.name, parts); err != nil {
			return n, err
		}
		for _, q := range parts {
			n += len(q.answer)
			if len(q.answer) < len(q.into) {
				return n, io.EOF
			}
		}
	}
	return n, nil
}

// Size implements [vfs.File].
func (f *remoteFile) Size() (int64, error) { return f.size, nil }

func (*remoteFile) WriteAt([]byte, int64) (int, error) { return 0, errReadOnly }
func (*remoteFile) Truncate(int64) error               { return errReadOnly }
func (*remoteFile) Preallocate(int64) error            { return errReadOnly }
func (*remoteFile) Sync() error                        { return errReadOnly }
func (*remoteFile) TryLock() (bool, error)             { return false, errReadOnly }
func (*remoteFile) Evict() error                       { return nil }
func (*remoteFile) Close() error                       { return nil }
