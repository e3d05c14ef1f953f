package servertest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"sierradb/commands/resp3"
)

// A Conn is a connection of a client that hides nothing: it shows each reply and sends nothing twice. One goroutine may
// send while another one reads.
type Conn struct {
	net.Conn
	// Patience is how long the server may take for each step: to take commands, and to send the next bytes.
	Patience time.Duration

	out     []byte
	in      [64 << 10]byte
	replies resp3.Decoder
}

// Dial connects to a server within the time that is its patience from then on.
func Dial(address string, patience time.Duration) (*Conn, error) {
	c, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c, Patience: patience}, nil
}

// Ping returns no error if a server answers PING.
func Ping(address string) error {
	c, err := Dial(address, 10*time.Second)
	if err != nil {
		return err
	}
	defer c.Close()
	v, err := c.Do("PING")
	if err == nil && v.Text() != "PONG" {
		err = fmt.Errorf("the reply to PING is %s", v)
	}
	return err
}

// Add puts a command after those that Flush will send.
func (c *Conn) Add(args ...string) { c.out = resp3.AppendCommand(c.out, args...) }

// Flush sends what was added.
func (c *Conn) Flush() error {
	err := c.Send(c.out)
	c.out = c.out[:0]
	return err
}

// Send sends encoded commands.
func (c *Conn) Send(commands []byte) error {
	c.SetWriteDeadline(time.Now().Add(c.Patience)) // an error is that of Write, too
	_, err := c.Write(commands)
	return err
}

// Frame returns the bytes of the next reply or push, which are valid until the next call.
func (c *Conn) Frame() ([]byte, error) {
	frame, err := c.await()
	if err == nil {
		c.replies.Skip(len(frame))
	}
	return frame, err
}

// Next returns the next reply or push. An error reply is no error here.
func (c *Conn) Next() (resp3.Value, error) {
	if _, err := c.await(); err != nil {
		return resp3.Value{}, err
	}
	v, _, err := c.replies.Next()
	return v, err
}

// Result is Next for those who want no error reply: they get it as an error.
func (c *Conn) Result() (resp3.Value, error) {
	v, err := c.Next()
	if err == nil && v.IsError() {
		err = errors.New(v.Text())
	}
	return v, err
}

// Do sends a command and returns its reply. An error reply is no error here.
func (c *Conn) Do(args ...string) (resp3.Value, error) {
	c.Add(args...)
	if err := c.Flush(); err != nil {
		return resp3.Value{}, err
	}
	return c.Next()
}

// await reads until the next reply or push is complete.
func (c *Conn) await() ([]byte, error) {
	for {
		frame, ok, err := c.replies.Peek()
		if ok || err != nil {
			return frame, err
		}
		c.SetReadDeadline(time.Now().Add(c.Patience)) // an error is that of Read, too
		n, err := c.Read(c.in[:])
		c.replies.Feed(c.in[:n])
		if n == 0 && err == io.EOF {
			return nil, errors.New("the server closed the connection")
		}
		if n == 0 && err != nil {
			return nil, err
		}
	}
}
