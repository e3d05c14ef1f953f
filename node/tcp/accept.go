package tcp

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

// accept takes connections. It keeps a file open that it does not need: when the process may open no more, its place is
// enough to refuse a client, who would wait in vain otherwise. What else fails is tried again after a pause that grows,
// so that it costs no core.
func (s *Server) accept(open func() (io.Closer, error)) {
	defer s.done.Done()
	spare, err := open()
	pause := time.Duration(0)
	for {
		hasSpare := err == nil
		nc, acceptErr := s.ln.Accept()
		if hasSpare && isOutOfFiles(acceptErr) {
			spare.Close()
			hasSpare = false
			nc, acceptErr = s.ln.Accept()
		}
		if !hasSpare {
			spare, err = open()
		}
		switch {
		case errors.Is(acceptErr, net.ErrClosed):
			if err == nil {
				spare.Close()
			}
			return
		case acceptErr != nil:
			pause = min(max(2*pause, 5*time.Millisecond), time.Second)
			s.o.Logger.Warn("accept a connection", "error", acceptErr, "retry_in", pause)
			time.Sleep(pause)
		case isOutOfFiles(err): // the database needs files more than another client does
			s.warn("connection refused: too many open files (see ulimit -n)", nc, "limit", s.o.MaxConnections)
			refuse(nc)
			spare, err = open()
		default:
			pause = 0
			s.begin(nc)
		}
	}
}

func isOutOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// refuse tells a client that there are too many, and frees its descriptor at once.
func refuse(nc net.Conn) {
	nc.SetWriteDeadline(time.Now().Add(time.Second))
	nc.Write(errorReply(errTooMany))
	nc.Close()
}

// turnAway answers with an error and closes the connection. What the client still sends is read first: otherwise its
// system may throw the error away.
func turnAway(nc net.Conn, why error) {
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(lingerMax))
	if _, err := nc.Write(errorReply(why)); err != nil {
		return
	}
	if half, ok := nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		io.Copy(io.Discard, nc)
	}
}

func errorReply(why error) []byte { return []byte("-" + why.Error() + "\r\n") }

// warnEvery is how often a warning about clients is logged: they come again at once.
const warnEvery = 10 * time.Second

// rareLog remembers, by its message, when a warning was logged and how often it was due since.
type rareLog struct {
	mu   sync.Mutex
	last map[string]warned
}

type warned struct {
	at    time.Time
	since int
}

// warn logs why a client was refused, but not each time.
func (s *Server) warn(message string, nc net.Conn, attrs ...any) {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	w := s.log.last[message]
	w.since++
	if time.Since(w.at) >= warnEvery {
		s.o.Logger.Warn(message, append(attrs, "remote", nc.RemoteAddr().String(), "refused", w.since)...)
		w = warned{at: time.Now()}
	}
	if s.log.last == nil {
		s.log.last = make(map[string]warned)
	}
	s.log.last[message] = w
}
