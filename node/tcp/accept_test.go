package tcp

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// scarce is a listener of a process that may have one file open besides those of the database: a spare one, or a
// connection.
type scarce struct {
	clients chan net.Conn
	used    bool
}

type scarceFile struct{ l *scarce }

func (f scarceFile) Close() error { f.l.used = false; return nil }

type scarceConn struct {
	net.Conn
	scarceFile
}

func (c scarceConn) Close() error { c.scarceFile.Close(); return c.Conn.Close() }

func (l *scarce) open() (io.Closer, error) {
	if l.used {
		return nil, syscall.EMFILE
	}
	l.used = true
	return scarceFile{l}, nil
}

func (l *scarce) Accept() (net.Conn, error) {
	if len(l.clients) == 0 {
		return nil, net.ErrClosed
	}
	if l.used {
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", syscall.EMFILE)}
	}
	l.used = true
	return scarceConn{<-l.clients, scarceFile{l}}, nil
}

func (*scarce) Close() error   { return nil }
func (*scarce) Addr() net.Addr { return nil }

// TestAccept_NoFiles: clients for whom the process has no file left are refused, and don't wait.
func TestAccept_NoFiles(t *testing.T) {
	ln := &scarce{clients: make(chan net.Conn, 3)}
	answers := make(chan string)
	for range cap(ln.clients) {
		client, server := net.Pipe()
		ln.clients <- server
		go func() {
			text, _ := io.ReadAll(client)
			answers <- string(text)
		}()
	}
	s := &Server{ln: ln, o: Options{MaxConnections: 10, Logger: slog.New(slog.DiscardHandler)}}
	s.done.Add(1)
	go s.accept(ln.open)
	for range cap(ln.clients) {
		if got := <-answers; got != "-ERR max number of clients reached\r\n" {
			t.Errorf("a client got %q", got)
		}
	}
	s.done.Wait()
	if ln.used {
		t.Error("the spare file is open still")
	}
}

// TestAccept_NoSpareFile: a sandbox without /dev/null has no lack of descriptors.
func TestAccept_NoSpareFile(t *testing.T) {
	ln := NewLocal()
	s := &Server{ln: ln, shaking: newHandshakes(), conns: make(map[*conn]struct{})}
	s.o = Options{
		MaxConnections: 10, WriteTimeout: time.Minute, LoginTimeout: time.Minute, Logger: slog.New(slog.DiscardHandler),
	}
	s.done.Add(1)
	go s.accept(func() (io.Closer, error) { return nil, os.ErrNotExist })
	defer s.Shutdown(t.Context())
	c, err := ln.Dial(t.Context(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	go c.Write([]byte("PING\r\n"))
	if reply, err := bufio.NewReader(c).ReadString('\n'); !strings.HasPrefix(reply, "-LOADING") {
		t.Errorf("the client gets %q, %v", reply, err)
	}
}
