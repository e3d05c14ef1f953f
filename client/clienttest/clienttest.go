// Package clienttest gives tests a database of their own.
package clienttest

import (
	"cmp"
	"context"
	"errors"
	"testing"

	"sierradb/client"
	"sierradb/node"
	"sierradb/node/tcp"
)

// New returns a client of a new, empty database. That is the real one, but in memory and without a port, and it ends
// with the test.
func New(t testing.TB) *client.Client {
	t.Helper()
	return NewWith(t, node.Options{})
}

// NewStrict is the same as [New], because every client is strict.
func NewStrict(t testing.TB) *client.Client {
	t.Helper()
	return New(t)
}

// NewWith is [New] for a database with the given options. To test a command of your own, add it to the set in
// [node.Options.Commands] and send it with [client.Client.Do]. Segments have 1 MiB, unless the options give a size.
func NewWith(t testing.TB, o node.Options) *client.Client {
	t.Helper()
	o.SegmentSize = cmp.Or(o.SegmentSize, 1<<20)
	db, err := node.OpenMemory(o)
	if err != nil {
		t.Fatal(err)
	}
	ln := tcp.NewLocal()
	server := tcp.Serve(db, ln, tcp.Options{})
	c, err := client.New(client.Options{Addr: "local:0", Dial: ln.Dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(c.Close(), server.Shutdown(context.Background()), db.Close()); err != nil {
			t.Errorf("close the database: %v", err)
		}
	})
	return c
}
