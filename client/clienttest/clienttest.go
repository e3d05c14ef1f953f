// Package clienttest gives tests a database of their own.
package clienttest

import (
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
	db, err := node.OpenMemory(node.Options{SegmentSize: 1 << 20})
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
