package client_test

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"

	"sierradb/client"
	"sierradb/client/clienttest"
)

var seats = client.Query{Prefixes: []string{"{s}"}, Items: []client.QueryItem{{Tags: []string{"seat"}}}}

func takeSeat() []client.NewEvent {
	return []client.NewEvent{{Stream: "{s}log", Name: "Taken", Tags: []string{"seat"}}}
}

func TestDecide_Rivals(t *testing.T) {
	c, ctx := clienttest.New(t), within(t)
	const capacity = 10
	errFull := errors.New("full")
	errs := make([]error, 3*capacity)
	var rivals sync.WaitGroup
	for i := range errs {
		rivals.Go(func() {
			_, _, errs[i] = c.Decide(ctx, "{s}", seats, func(taken []client.Event) ([]client.NewEvent, error) {
				if len(taken) >= capacity {
					return nil, errFull
				}
				return takeSeat(), nil
			})
		})
	}
	rivals.Wait()
	seated := 0
	for _, err := range errs {
		if err == nil {
			seated++
		} else if !errors.Is(err, errFull) {
			t.Error(err)
		}
	}
	if found, err := c.Find(ctx, "{s}", seats, 0); seated != capacity || len(found.Events) != capacity {
		t.Errorf("%d got a seat and %d events are stored, want %d; %v", seated, len(found.Events), capacity, err)
	}
}

func TestDecide_EndsWithRetry(t *testing.T) {
	c, ctx := open(t, serve(t).addr, func(o *client.Options) { o.Retry.For = -1 }), within(t)
	calls := 0
	_, _, err := c.Decide(ctx, "{s}", seats, func([]client.Event) ([]client.NewEvent, error) {
		calls++
		_, err := c.AppendAll(ctx, takeSeat()...)
		return takeSeat(), err
	})
	if !errors.Is(err, client.ErrMatched) || calls != 2 {
		t.Errorf("%v after %d calls, want MATCHED after 2", err, calls)
	}
}

// refusesAsTooLarge answers a search that finds nothing, and the append that follows it.
func refusesAsTooLarge(c *fakeConn, next int) {
	c.want("EPREAD", "", "FROM", "0", "PREFIX", "{s}", "TAG", "seat", "COUNT", "", "PACKED")
	c.write(fmt.Sprintf("%%3\r\n+has_more\r\n#f\r\n+next_sequence\r\n:%d\r\n+events\r\n*0\r\n", next))
	c.want("ETAPPEND", "WITHPOSITION", "UNLESS", "STRICT", "PREFIX", "{s}", "TAG", "seat", "FROM", strconv.Itoa(next),
		"{s}", "{s}log", "Taken", "EVENT_ID", "", "TAG", "seat")
	c.write("-TOOLARGE read first\r\n")
}

// The decision stands as long as nothing matches, and a transaction that is too large is not sent for ever.
func TestDecide_TooLarge(t *testing.T) {
	c := play(t, func(c *fakeConn) {
		refusesAsTooLarge(c, 5)
		refusesAsTooLarge(c, 9)
		refusesAsTooLarge(c, 12)
		c.awaitClose()
	}).client()
	calls := 0
	_, _, err := c.Decide(within(t), "{s}", seats, func([]client.Event) ([]client.NewEvent, error) {
		calls++
		return takeSeat(), nil
	})
	if !errors.Is(err, client.ErrTooLarge) || calls != 1 {
		t.Errorf("%v after %d calls, want TOOLARGE after 1", err, calls)
	}
}

// An attempt whose reply was lost may still be on its way to a leader that needs less work for the condition.
func TestAppendUnless_TooLargeAfterLostReply(t *testing.T) {
	c := play(t, func(c *fakeConn) { c.next() }, func(c *fakeConn) {
		c.next()
		c.write("-TOOLARGE read first\r\n")
		c.awaitClose()
	}).client()
	_, _, err := c.AppendUnless(within(t), "{s}", seats, 0, takeSeat()...)
	if !errors.Is(err, client.ErrUnknown) || errors.Is(err, client.ErrTooLarge) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
}

// A node accepts such a prefix in a read, so a decision would be made on no events.
func TestDecide_PrefixWithAStar(t *testing.T) {
	c, ctx := clienttest.New(t), within(t)
	_, _, err := c.Commit(ctx, takeSeat()...)
	noError(t, err)
	starred := client.Query{Prefixes: []string{"{s}a", "{s}*"}}
	_, _, err = c.Decide(ctx, "{s}", starred, func(taken []client.Event) ([]client.NewEvent, error) {
		return nil, fmt.Errorf("a decision on %d events", len(taken))
	})
	if refusal := (*client.Error)(nil); !errors.As(err, &refusal) || refusal.Code != "INVALIDARG" {
		t.Errorf("got %v, want INVALIDARG", err)
	}
}

// The fake node has the release 0.11.0, which would refuse the word UNCHECKED.
func TestAppendUnless_SendsNoUncheckedToAnOlderServer(t *testing.T) {
	c := play(t, func(c *fakeConn) {
		if cmd, _ := c.next(); cmd[2] != "UNLESS" || cmd[3] != "PREFIX" {
			t.Errorf("the node gets %q", cmd)
		}
		c.write("-NOPERM the user may not write\r\n")
		c.awaitClose()
	}).client()
	_, _, err := c.WithStrict(false).AppendUnless(within(t), "{s}", seats, 0, takeSeat()...)
	wantError(t, err, client.ErrNoPerm, "may not write")
}
