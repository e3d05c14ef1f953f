package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"sierradb/vfs"
)

// Files returns the files of another node, to read them: store.state, and all below buckets. Each call may block for
// some seconds. It is safe for concurrent use, and to be closed.
func (t *Transport) Files(node uint32) *RemoteFiles {
	return &RemoteFiles{t: t, node: node}
}

// RemoteFiles asks another node about its files. It implements [vfs.FS], as far as reading goes.
type RemoteFiles struct {
	t    *Transport
	node uint32

	mu   sync.Mutex // held while a question has no answer
	conn net.Conn   // nil: there is none
}

var errReadOnly = errors.New("files of another node can only be read")

// ask sends a question and returns the answer.
func (r *RemoteFiles) ask(what byte, name string, count int, off int64) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	kept := r.conn != nil
	status, answer, err := r.exchange(what, name, count, off)
	if err != nil && kept { // it had nothing to ask for a while
		status, answer, err = r.exchange(what, name, count, off)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("read %s of node %d: %w: %v", name, r.node, vfs.ErrIO, err)
	case status == answerNone:
		return nil, fmt.Errorf("read %s of node %d: %w", name, r.node, vfs.ErrNotExist)
	case status != answerDone:
		return nil, fmt.Errorf("read %s of node %d: %w: %s", name, r.node, vfs.ErrIO, answer)
	}
	return answer, nil
}

// exchange asks, and closes the connection if that fails.
func (r *RemoteFiles) exchange(what byte, name string, count int, off int64) (status byte, answer []byte, err error) {
	if r.conn == nil {
		if err := r.dial(); err != nil {
			return 0, nil, err
		}
	}
	status, answer, err = r.talk(what, name, count, off)
	if err != nil {
		r.hangUp()
	}
	return status, answer, err
}

func (r *RemoteFiles) hangUp() {
	if r.conn != nil {
		closeNow(r.conn)
		r.conn = nil
	}
}

// Close ends the connection to the node. Another question makes a new one.
func (r *RemoteFiles) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hangUp()
	return nil
}

func (r *RemoteFiles) talk(what byte, name string, count int, off int64) (status byte, answer []byte, err error) {
	le := binary.LittleEndian
	q := make([]byte, questionSize, questionSize+len(name))
	q[0] = what
	le.PutUint16(q[2:], uint16(len(name)))
	le.PutUint32(q[4:], uint32(count))
	le.PutUint64(q[8:], uint64(off))
	r.conn.SetDeadline(time.Now().Add(r.t.o.SilenceMax))
	if _, err := r.conn.Write(append(q, name...)); err != nil {
		return 0, nil, err
	}
	head := make([]byte, answerSize)
	if _, err := io.ReadFull(r.conn, head); err != nil {
		return 0, nil, err
	}
	n := le.Uint32(head[4:])
	if n > namesMax || what == askPart && head[0] == answerDone && n > uint32(count) {
		return 0, nil, fmt.Errorf("an answer has %d bytes", n)
	}
	answer = make([]byte, n)
	_, err = io.ReadFull(r.conn, answer)
	return head[0], answer, err
}

// dial connects with the node, wherever it is. A node without a control connection isn't tried: it may be a machine
// that hangs, which takes seconds to find out, while others have what is wanted.
func (r *RemoteFiles) dial() error {
	err := errors.New("it is not connected")
	remote := r.t.known(r.node)
	for try := 0; try < 3 && remote != nil && remote.isReached(); try++ {
		c, _, dialErr := r.t.dialAny(r.t.ctx, remote.address(try), r.node, files)
		if dialErr == nil {
			r.conn = c
			context.AfterFunc(r.t.ctx, func() { closeNow(c) })
			return nil
		}
		err = dialErr
	}
	return err
}

// Open implements [vfs.FS].
func (r *RemoteFiles) Open(name string, flag vfs.Flag) (vfs.File, error) {
	if flag != vfs.Read {
		return nil, errReadOnly
	}
	f := &remoteFile{r: r, name: name}
	var err error
	f.size, err = f.askSize()
	return f, err
}

// List implements [vfs.FS].
func (r *RemoteFiles) List(dir string) ([]string, error) {
	b, err := r.ask(askNames, dir, 0, 0)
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
}

func (f *remoteFile) askSize() (int64, error) {
	b, err := f.r.ask(askSize, f.name, 0, 0)
	if err == nil && len(b) != 8 {
		err = fmt.Errorf("read %s of node %d: %w: the answer is malformed", f.name, f.r.node, vfs.ErrIO)
	}
	if err != nil {
		return 0, err
	}
	return int64(binary.LittleEndian.Uint64(b)), nil
}

// ReadAt implements [vfs.File].
func (f *remoteFile) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) {
		part, err := f.r.ask(askPart, f.name, min(len(p)-n, partMax), off+int64(n))
		if err != nil {
			return n, err
		}
		if len(part) == 0 {
			return n, io.EOF
		}
		n += copy(p[n:], part)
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
