package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
)

// answering starts a node that gives one reply to every command.
func answering(t *testing.T, reply string) string {
	always := func(c *fakeConn) {
		for _, ok := c.next(); ok; _, ok = c.next() {
			c.write(reply)
		}
	}
	return play(t, slices.Repeat([]func(*fakeConn){always}, 1000)...).addr
}

func TestOlderNode_DoesNotHideWhoWaitsForIt(t *testing.T) {
	upgraded := "-UNAVAILABLE tags need format 5, and node 1 has not said that it reads that: start or upgrade it\r\n"
	for _, older := range []string{"-SYNTAX unexpected \"TAG\"\r\n", "-ERR unknown command 'ETAPPEND'\r\n"} {
		for _, replies := range [][]string{{upgraded, older}, {older, upgraded}} {
			t.Run(replies[0], func(t *testing.T) {
				addr := answering(t, replies[0]) + "," + answering(t, replies[1])
				c := open(t, addr, func(o *client.Options) { o.Retry.For = 50 * time.Millisecond })
				if _, err := c.Append(within(t), takeSeat()[0]); !errors.Is(err, client.ErrUnavailable) {
					t.Errorf("got %v, want UNAVAILABLE", err)
				}
			})
		}
	}
}

func TestOlderNode_IsReportedIfAllAreOlder(t *testing.T) {
	const older = "-SYNTAX unexpected \"TAG\"\r\n"
	c := open(t, answering(t, older)+","+answering(t, older))
	_, err := c.Append(within(t), takeSeat()[0])
	if !errors.Is(err, client.ErrSyntax) || !strings.Contains(err.Error(), "TAG") {
		t.Errorf("got %v, want SYNTAX", err)
	}
}

func TestOlderNode_ProvesNothingAboutALostAttempt(t *testing.T) {
	const older = "-SYNTAX unexpected \"WITHPOSITION\"\r\n"
	downgraded := play(t, func(c *fakeConn) { c.next() }, func(c *fakeConn) {
		c.next()
		c.write(older)
		c.awaitClose()
	})
	c := open(t, downgraded.addr+","+answering(t, older))
	if _, _, err := c.Commit(within(t), takeSeat()...); !errors.Is(err, client.ErrUnknown) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
}
