package main

import (
	"errors"
	"fmt"
	"time"

	"sierradb/commands/resp3"
	"sierradb/internal/testkit/servertest"
)

// greet connects to a server and asks it for RESP3.
func greet(addr string) (*servertest.Conn, error) { return (&server{addr: addr}).dial() }

// ask returns the reply to a command, which is valid until the next call, and how long the reply took. An error reply
// is returned as an error.
func ask(c *servertest.Conn, command []byte) (v resp3.Value, took time.Duration, err error) {
	began := time.Now()
	if err := c.Send(command); err != nil {
		return v, 0, fmt.Errorf("write a command: %w", err)
	}
	reply, err := c.Frame()
	took = time.Since(began)
	if err == nil {
		v, _, err = resp3.Parse(reply) // after the clock has stopped
	}
	if err != nil {
		return v, 0, fmt.Errorf("read a reply: %w", err)
	}
	if v.IsError() {
		return v, 0, errors.New(v.Text())
	}
	return v, took, nil
}

// field returns the value of a key in a map, or in an array of keys and values.
func field(m resp3.Value, key string) resp3.Value {
	v, _ := m.Get(key)
	return v
}
