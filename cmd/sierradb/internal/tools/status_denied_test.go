package tools

import (
	"net"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/testkit/porttest"
	"sierradb/node"
)

// farListener lets its clients seem to come from another machine.
type farListener struct{ net.Listener }

func (l farListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return farConn{c}, err
}

type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 1} }

func TestStatus_FailsIfOneOfItsNodesDeniesIt(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	denying, serves := servingOn(t, farListener{ln}, node.Options{}), serving(t, node.Options{})
	if got := runTool("status", porttest.Closed(t), serves, "--wait", "1m"); got.code != cmdline.ExitOK {
		t.Fatalf("beside a closed port: %+v", got)
	}
	for _, args := range [][]string{
		{denying, serves},
		{serves, denying},
		{serves, denying, "--json"},
		{denying, serves, "--wait", "1h"},
	} {
		got := runTool(append([]string{"status"}, args...)...)
		text := got.stdout + got.stderr
		if got.code != cmdline.ExitCorruption || !strings.Contains(text, denying) ||
			strings.Count(text, `network.trusted = "192.0.2.7"`) != 1 || strings.Contains(text, "verdict: healthy") {
			t.Errorf("%q: %+v", args, got)
		}
	}
}
