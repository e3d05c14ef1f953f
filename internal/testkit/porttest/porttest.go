// Package porttest gives tests an address that refuses connections.
package porttest

import (
	"net"
	"testing"
)

// Closed returns a loopback address at which nobody listens until the test ends. It is that of the dialing end of a
// connection: the port of a listener that was closed could go to any other process.
func Closed(t testing.TB) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	// A port that is bound explicitly is not shared with other outgoing connections.
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	c, err := dialer.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.LocalAddr().String()
}
