package client_test

import (
	"context"
	"errors"
	"net"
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

// rawCalls send SHOP.ORDER without repeating it. Programs compare their errors with ==, and assert their types.
var rawCalls = map[string]func(context.Context, *client.Client) error{
	"Do": func(ctx context.Context, db *client.Client) error {
		_, err := db.Do(ctx, "SHOP.ORDER", 1)
		return err
	},
	"Pipeline": func(ctx context.Context, db *client.Client) error {
		return db.Pipeline(ctx, []any{"SHOP.ORDER", 1})[0].Err
	},
}

func TestDo_ReturnsAnErrorReplyUnwrapped(t *testing.T) {
	for name, call := range rawCalls {
		for code, mayHaveRun := range map[string]bool{"TIMEOUT": true, "DBOPFAILED": true, "NOTFOUND": false} {
			t.Run(name+" "+code, func(t *testing.T) {
				ctx := within(t)
				err := call(ctx, play(t, ordering("-"+code+" text\r\n")).client())
				if reply, ok := err.(*client.Error); !ok || reply.Code != code || client.MayHaveRun(ctx, err) != mayHaveRun {
					t.Errorf("got %#v, want an *Error that may have run: %t", err, mayHaveRun)
				}
			})
		}
	}
}

func TestDo_ReturnsTheEndOfItsContextUnwrapped(t *testing.T) {
	refusalOfAnother := &client.Error{Code: "NOTFOUND", Text: "as an errgroup passes it on"}
	for name, call := range rawCalls {
		for _, cause := range []error{context.DeadlineExceeded, refusalOfAnother} {
			t.Run(name+" "+cause.Error(), func(t *testing.T) {
				ctx, cancel := context.WithCancelCause(within(t))
				defer cancel(nil)
				returned := make(chan struct{})
				defer close(returned)
				err := call(ctx, play(t, func(c *fakeConn) {
					c.want("SHOP.ORDER", "1")
					cancel(cause)
					<-returned
				}).client())
				_, isOfNet := err.(net.Error)
				if err != cause || isOfNet != (cause == context.DeadlineExceeded) || !client.MayHaveRun(ctx, err) {
					t.Errorf("got %#v, want %#v itself, which may have run", err, cause)
				}
			})
		}
	}
}

func TestDo_MayHaveRunAfterALostConnection(t *testing.T) {
	for name, call := range rawCalls {
		t.Run(name, func(t *testing.T) {
			ctx := within(t)
			err := call(ctx, play(t, ordering("")).client())
			if !errors.Is(err, client.ErrConnection) || !client.MayHaveRun(ctx, err) || client.MayHaveRun(ctx, nil) {
				t.Errorf("got %#v, want a lost connection", err)
			}
		})
	}
}

func TestDoRepeatable_IsRetried(t *testing.T) {
	db := play(t, ordering(""), ordering("-BUSY later\r\n", ":7\r\n", "-DBOPFAILED broken\r\n")).client()
	if v, err := db.DoRepeatable(within(t), "SHOP.ORDER", 1); err != nil || v.Int != 7 {
		t.Errorf("got %v, %v; want 7", v, err)
	}
	_, err := db.DoRepeatable(within(t), "SHOP.ORDER", 1)
	if unknown, ok := err.(*client.UnknownError); !ok || !errors.Is(unknown.Err, client.ErrDatabase) {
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
	if !client.MayHaveRun(t.Context(), err) {
		t.Error("the refusal rules out the first attempt")
	}
}
