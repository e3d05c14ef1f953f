package servertest

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// serve answers the first bytes on each connection with a text, and hangs up when the client does.
func serve(t *testing.T, answer string) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			if _, err = c.Read(make([]byte, 1<<10)); err == nil {
				_, err = io.WriteString(c, answer)
			}
			if err == nil && answer == "" {
				defer c.Close() // the client waits in vain
				continue
			}
			c.Close()
		}
	}()
	return ln.Addr().String()
}

func TestConn(t *testing.T) {
	c, err := Dial(serve(t, "+OK\r\n>1\r\n+push\r\n-ERR no\r\n-ERR no\r\n:7\r\n"), patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if v, err := c.Do("ECHO", "a b"); err != nil || v.Text() != "OK" {
		t.Errorf("Do = %v, %v, want +OK", v, err)
	}
	if b, err := c.Frame(); err != nil || string(b) != ">1\r\n+push\r\n" {
		t.Errorf("Frame = %q, %v, want the push", b, err)
	}
	if v, err := c.Next(); err != nil || !v.IsError() {
		t.Errorf("Next = %v, %v, want an error reply", v, err)
	}
	if v, err := c.Result(); err == nil || err.Error() != "ERR no" {
		t.Errorf("Result = %v, %v, want the reply as an error", v, err)
	}
	if v, err := c.Result(); err != nil || v.Int != 7 {
		t.Errorf("Result = %v, %v, want 7", v, err)
	}
	if v, err := c.Next(); err == nil {
		t.Errorf("Next = %v behind the last reply", v)
	}
}

func TestConn_Patience(t *testing.T) {
	c, err := Dial(serve(t, ""), patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Patience = time.Millisecond
	if v, err := c.Do("PING"); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Do = %v, %v, want that the time is over", v, err)
	}
}

func TestPing(t *testing.T) {
	if err := Ping(serve(t, "+PONG\r\n")); err != nil {
		t.Error(err)
	}
	if err := Ping(serve(t, "-NOAUTH\r\n")); err == nil {
		t.Error("an error is taken for a pong")
	}
}
