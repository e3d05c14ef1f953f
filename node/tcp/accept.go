package tcp

import (
	"errors"
	"io"
	"net"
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
		if hasSpare && (errors.Is(acceptErr, syscall.EMFILE) || errors.Is(acceptErr, syscall.ENFILE)) {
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
		case err != nil: // the database needs files more than another client does
			s.mu.Lock()
			s.refuse(nc, "connection refused: too many open files (see ulimit -n)")
			s.mu.Unlock()
			spare, err = open()
		default:
			pause = 0
			s.begin(nc)
		}
	}
}

// refuse tells a client that there are too many, and logs why, but not each time. The caller holds s.mu.
func (s *Server) refuse(nc net.Conn, why string) {
	s.refused++
	if now := time.Now(); now.Sub(s.refusalLogged) >= refusalsLogged {
		s.o.Logger.Warn(why, "limit", s.o.MaxConnections, "remote", nc.RemoteAddr().String(), "refused", s.refused)
		s.refused, s.refusalLogged = 0, now
	}
	nc.SetWriteDeadline(time.Now().Add(time.Second))
	nc.Write([]byte(refusal))
	nc.Close()
}
