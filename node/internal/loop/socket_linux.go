//go:build !portable

package loop

import (
	"bytes"
	"cmp"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// writeMax is how many bytes one system call writes. The loop may have to wait for it.
const writeMax = 256 << 10

// Socket is a TCP connection that a loop watches in place of Go's runtime. It is a [net.Conn], for one reader and one
// writer at a time. A task of the loop may call Read and Write only after [Socket.Use]. What makes a socket fast is
// [Socket.Feed] or [Socket.OnInput], and [Socket.WriteNow].
type Socket struct {
	loop          *Loop
	local, remote net.Addr

	mu       sync.Mutex // guards the fields below, and is held in system calls, none of which blocks
	changed  sync.Cond
	fd       int    // -1 once it is closed
	watched  uint32 // EPOLLIN while a Read or the reader waits, EPOLLOUT while a Write does
	taker    Taker
	reader   Task  // see OnInput
	reading  bool  // that task is posted, or runs
	turn     Turn  // see Use
	ended    error // why there is no more input; the system says that only once
	readDue  time.Time
	writeDue time.Time
}

// spareDescriptor is held while a socket has two descriptors, since a server reserves only one for that.
var spareDescriptor sync.Mutex

// Adopt takes a connection over, and closes nc. After an error nc is as it was.
func (l *Loop) Adopt(nc *net.TCPConn) (*Socket, error) {
	raw, err := nc.SyscallConn()
	if err != nil {
		return nil, err
	}
	s := &Socket{loop: l, local: nc.LocalAddr(), remote: nc.RemoteAddr()}
	s.changed.L = &s.mu
	spareDescriptor.Lock()
	defer spareDescriptor.Unlock()
	// The runtime would wake a thread for each packet. It lets go of a descriptor only by closing it.
	closed := raw.Control(func(fd uintptr) { s.fd, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err := cmp.Or(closed, os.NewSyscallError("fcntl", err)); err != nil {
		return nil, err
	}
	if !l.acquire() {
		unix.Close(s.fd)
		return nil, net.ErrClosed
	}
	nc.Close()
	l.poller.add(s)
	return s, nil
}

// Loop returns the loop that watches s.
func (s *Socket) Loop() *Loop { return s.loop }

// Feed lets the loop give input to t while a Read waits, which then goes on waiting. A deadline for reads ends that.
func (s *Socket) Feed(t Taker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taker = t
}

// OnInput has the loop run reader at once, and again whenever the socket has input, but never twice at a time. Such a
// socket does not wait in line with the others, so the reader may also find no input.
func (s *Socket) OnInput(reader Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reader = reader
	if s.fd >= 0 {
		s.loop.poller.prefer(s)
	}
	s.postReader()
}

// postReader has the reader run. The caller holds s.mu.
func (s *Socket) postReader() {
	s.reading = true
	s.loop.Post((*inputTask)(s), Soon)
}

// inputTask runs the reader of a socket.
type inputTask Socket

// Run implements [Task].
func (t *inputTask) Run(turn Turn) {
	s := (*Socket)(t)
	s.Use(turn)
	s.reader.Run(turn)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reading = false
	if s.fd < 0 || s.ended != nil {
		return
	}
	if err := s.watch(s.watched | unix.EPOLLIN); err != nil {
		s.ended = err
		s.postReader()
	}
}

// Use lets a task call Read and Write: they leave the loop before they wait.
func (s *Socket) Use(turn Turn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.turn = turn
}

// ready is called by the loop with what epoll has reported.
func (s *Socket) ready(events uint32, scratch []byte) {
	s.mu.Lock()
	if events&(unix.EPOLLERR|unix.EPOLLHUP) != 0 {
		events = unix.EPOLLIN | unix.EPOLLOUT
	}
	n, taker := 0, s.taker
	events &= s.watched
	if events&unix.EPOLLIN != 0 && s.reader != nil && !s.reading {
		events &^= unix.EPOLLIN
		s.postReader()
	}
	if events&unix.EPOLLIN != 0 && taker != nil && taker.Wants() {
		n = s.read(scratch[:s.loop.ReadLimit()])
		if s.ended == nil {
			events &^= unix.EPOLLIN
		}
	}
	if events != 0 {
		s.watch(s.watched &^ events)
		s.changed.Broadcast()
	}
	s.mu.Unlock()
	if n > 0 {
		taker.Take(bytes.Clone(scratch[:n]))
	}
}

// watch changes what the loop looks for. Only adding to that can fail.
func (s *Socket) watch(events uint32) error {
	err := s.loop.poller.watch(s.fd, s.watched, events)
	if err == nil {
		s.watched = events
	}
	return err
}

// read returns how many bytes there were.
func (s *Socket) read(p []byte) int {
	switch n, err := readNow(s.fd, p); {
	case n > 0:
		return n
	case err == nil:
		s.ended = io.EOF
	case err != unix.EAGAIN && err != unix.EINTR:
		s.ended = os.NewSyscallError("read", err)
	}
	return 0
}

// write returns how many bytes there was room for.
func (s *Socket) write(p []byte) (int, error) {
	n, err := writeNow(s.fd, p[:min(len(p), writeMax)])
	if err == unix.EAGAIN || err == unix.EINTR {
		err = nil
	}
	return max(n, 0), os.NewSyscallError("write", err)
}

// usable returns why an operation with a deadline must end, or nil.
func (s *Socket) usable(due time.Time) error {
	switch {
	case s.fd < 0:
		return net.ErrClosed
	case !due.IsZero() && !time.Now().Before(due):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// await waits until the socket is ready for event, or no longer usable. The deadline may change meanwhile.
func (s *Socket) await(event uint32, due *time.Time) error {
	s.turn.Leave()
	if err := s.watch(s.watched | event); err != nil {
		return err
	}
	for s.watched&event != 0 && s.usable(*due) == nil {
		if due.IsZero() {
			s.changed.Wait()
			continue
		}
		timer := time.AfterFunc(time.Until(*due), func() { s.change(func() {}) })
		s.changed.Wait()
		timer.Stop()
	}
	return s.watch(s.watched &^ event)
}

// change changes what Read and Write wait for.
func (s *Socket) change(do func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return net.ErrClosed
	}
	do()
	s.changed.Broadcast()
	return nil
}

// Read implements [net.Conn].
func (s *Socket) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if err := cmp.Or(s.usable(s.readDue), s.ended); err != nil || len(p) == 0 {
			return 0, err
		}
		if n := s.read(p); n > 0 || s.ended != nil {
			return n, s.ended
		}
		if err := s.await(unix.EPOLLIN, &s.readDue); err != nil {
			return 0, err
		}
	}
}

// ReadNow is like Read, but returns nothing if it would have to wait.
func (s *Socket) ReadNow(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := cmp.Or(s.usable(time.Time{}), s.ended); err != nil || len(p) == 0 {
		return 0, err
	}
	n := s.read(p)
	return n, s.ended
}

// Write implements [net.Conn].
func (s *Socket) Write(p []byte) (done int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for done < len(p) && err == nil {
		if err = s.usable(s.writeDue); err != nil {
			break
		}
		var n int
		if n, err = s.write(p[done:]); n == 0 && err == nil {
			err = s.await(unix.EPOLLOUT, &s.writeDue)
		}
		done += n
		if done < len(p) { // the loop may be waiting for the lock
			s.mu.Unlock()
			runtime.Gosched()
			s.mu.Lock()
		}
	}
	return done, err
}

// WriteNow writes what the system takes at once, and returns how much that was. Write tells why it is not all.
func (s *Socket) WriteNow(p []byte) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd >= 0 {
		n, _ = s.write(p)
	}
	return n
}

// CloseWrite tells the other side that nothing more will come.
func (s *Socket) CloseWrite() error {
	var err error
	closed := s.change(func() { err = unix.Shutdown(s.fd, unix.SHUT_WR) })
	return cmp.Or(closed, os.NewSyscallError("shutdown", err))
}

// Close implements [net.Conn].
func (s *Socket) Close() error {
	return s.change(func() {
		s.watch(0)
		s.loop.poller.remove(s)
		unix.Close(s.fd) // the descriptor is gone even after an error
		s.fd, s.watched = -1, 0
		s.loop.release()
	})
}

// LocalAddr implements [net.Conn].
func (s *Socket) LocalAddr() net.Addr { return s.local }

// RemoteAddr implements [net.Conn].
func (s *Socket) RemoteAddr() net.Addr { return s.remote }

// SetDeadline implements [net.Conn].
func (s *Socket) SetDeadline(t time.Time) error {
	return cmp.Or(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

// SetReadDeadline implements [net.Conn].
func (s *Socket) SetReadDeadline(t time.Time) error {
	return s.change(func() { s.readDue, s.taker = t, nil })
}

// SetWriteDeadline implements [net.Conn].
func (s *Socket) SetWriteDeadline(t time.Time) error { return s.change(func() { s.writeDue = t }) }
