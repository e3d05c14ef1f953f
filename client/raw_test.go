package client_test

import (
	"errors"
	"testing"

	"sierradb/client"
)

// ordering answers one SHOP.ORDER with each reply, and then closes the connection.
func ordering(replies ...string) func(*fakeConn) {
	return func(c *fakeConn) {
		for _, reply := range replies {
			c.want("SHOP.ORDER", "1")
			c.write(reply)
		}
	}
}

func TestDo_ReportsAnUnknownOutcome(t *testing.T) {
	for _, c := range []struct {
		reply     string
		cause     error
		isUnknown bool
	}{
		{"", client.ErrConnection, true},
		{"-TIMEOUT late\r\n", client.ErrTimeout, true},
		{"-DBOPFAILED broken\r\n", client.ErrDatabase, true},
		{"-NOTFOUND no such article\r\n", client.ErrNotFound, false},
	} {
		check := func(t *testing.T, err error) {
			if !errors.Is(err, c.cause) || errors.Is(err, client.ErrUnknown) != c.isUnknown {
				t.Errorf("got %#v, want %v with an unknown outcome: %t", err, c.cause, c.isUnknown)
			}
		}
		t.Run(c.cause.Error(), func(t *testing.T) {
			_, err := play(t, ordering(c.reply)).client().Do(within(t), "SHOP.ORDER", 1)
			check(t, err)
		})
		t.Run(c.cause.Error()+" in a pipeline", func(t *testing.T) {
			check(t, play(t, ordering(c.reply)).client().Pipeline(within(t), []any{"SHOP.ORDER", 1})[0].Err)
		})
	}
}

func TestDoRepeatable_IsRetried(t *testing.T) {
	db := play(t, ordering(""), ordering("-BUSY later\r\n", ":7\r\n", "-DBOPFAILED broken\r\n")).client()
	if v, err := db.DoRepeatable(within(t), "SHOP.ORDER", 1); err != nil || v.Int != 7 {
		t.Errorf("got %v, %v; want 7", v, err)
	}
	_, err := db.DoRepeatable(within(t), "SHOP.ORDER", 1)
	if !errors.Is(err, client.ErrDatabase) || !errors.Is(err, client.ErrUnknown) {
		t.Errorf("the failure of a module is reported as %v", err)
	}
}

func TestDoRepeatable_RefusalAfterALostReplyIsUnknown(t *testing.T) {
	db := play(t, ordering(""), ordering("-NOTFOUND sold out\r\n")).client()
	_, err := db.DoRepeatable(within(t), "SHOP.ORDER", 1)
	const want = "outcome of the command unknown after 2 attempts: NOTFOUND sold out"
	if !errors.Is(err, client.ErrUnknown) || errors.Is(err, client.ErrNotFound) || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
