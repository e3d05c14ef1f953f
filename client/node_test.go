package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"sierradb/client"
)

func TestDial_RefusesAServerThatIsTooOld(t *testing.T) {
	for version, isRefused := range map[string]bool{
		"0.1.0": true, "0.9.0": true, "0.10.3": true, "0.11.0": false, "0.100.0": false, "1.0.0": false,
	} {
		t.Run(version, func(t *testing.T) {
			db := open(t, "node:0", func(o *client.Options) {
				o.Dial = func(context.Context, string, string) (net.Conn, error) {
					near, far := net.Pipe()
					go func() {
						c := &fakeConn{t: t, nc: far}
						c.next()
						c.write(description(version, "x", fakePartitions))
						if !isRefused && version != "0.11.0" {
							c.want("CLIENT", "COMMIT-TIMES", "ON")
							c.write("+OK\r\n")
						}
						if cmd, ok := c.next(); ok {
							c.placed(cmd, 0)
						}
					}()
					return near, nil
				}
			})
			_, err := db.Append(within(t), client.NewEvent{Stream: "s", Name: "N"})
			namesRemedy := strings.Contains(fmt.Sprint(err), "upgrade the servers first")
			if (err != nil) != isRefused || namesRemedy != isRefused || errors.Is(err, client.ErrUnknown) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// During an upgrade, the node that refuses a word may be another than the one that has stored the events.
func TestAppend_SyntaxErrorProvesNothingAboutALostAttempt(t *testing.T) {
	db := play(t, func(c *fakeConn) { c.next() }, func(c *fakeConn) {
		c.next()
		c.write("-SYNTAX unexpected word\r\n")
		c.awaitClose()
	}).client()
	if _, _, err := db.Commit(within(t), takeSeat()...); !errors.Is(err, client.ErrUnknown) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
}
