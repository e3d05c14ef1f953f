package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/route"
	"sierradb/internal/testkit/porttest"
)

// of is an event of stream s as a fakeNode pushes it.
func of(version int) string {
	return eventFrame("s", route.KeyOf("s"), 1, 100+version, version, fmt.Sprint("payload ", version))
}

// in is an event of a partition.
func in(partition, sequence int) string {
	return eventFrame(fmt.Sprint("s", sequence), route.KeyOf("s"), partition, sequence, 0, "")
}

// behind is the position that a fakeNode sends with event n.
func behind(n int) string { return fmt.Sprint("A", n) }

// collect takes n events and leaves.
func collect(t *testing.T, c *client.Client, what client.Selection, position string, n int) []client.Event {
	t.Helper()
	var got []client.Event
	for e, err := range c.Follow(within(t), what, position) {
		if err != nil {
			t.Fatalf("after %d events: %v", len(got), err)
		}
		got = append(got, e)
		if len(got) == n {
			break
		}
	}
	return got
}

func versions(events []client.Event) (list []uint64) {
	for _, e := range events {
		list = append(list, e.Version)
	}
	return list
}

func TestFollow_ResumesBehindTheLastEvent(t *testing.T) {
	node := play(t, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(2), "WINDOW", "1024")
		c.subscribed()
		for v := 3; v < 6; v++ {
			c.message(v, of(v))
		}
	}, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(5), "WINDOW", "1024")
		c.write("-UNAVAILABLE bucket 1 starts\r\n")
		c.awaitClose()
	}, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(5), "WINDOW", "1024")
		c.subscribed()
		c.message(6, of(6))
		c.closed("UNAVAILABLE the node is closing")
		c.awaitClose()
	}, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(6), "WINDOW", "1024")
		c.subscribed()
		c.message(5, of(5)) // a node that repeats itself
		c.message(6, of(6))
		c.message(7, of(7))
		c.awaitClose()
	})
	var log strings.Builder
	c := node.client(func(o *client.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	got := collect(t, c, client.Streams("s"), behind(2), 5)
	if !slices.Equal(versions(got), []uint64{3, 4, 5, 6, 7}) {
		t.Errorf("got versions %v", versions(got))
	}
	e := got[1]
	if e.Stream != "s" || e.Sequence != 104 || string(e.Payload) != "payload 4" || string(e.Metadata) != "m" ||
		e.Time.UnixMilli() != 1000 || e.Position != behind(4) {
		t.Errorf("got %+v", e)
	}
	if !strings.Contains(log.String(), "connection to ") {
		t.Errorf("logged: %q", log.String())
	}
}

// A newer node may add fields to an event, which the fast reader of pushes then leaves to the decoder.
func TestFollow_EventWithAnotherField(t *testing.T) {
	node := play(t, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(0), "WINDOW", "1024")
		c.subscribed()
		c.message(1, strings.Replace(of(1), "%11\r\n", "%12\r\n+future\r\n:1\r\n", 1))
		c.awaitClose()
	})
	e := collect(t, node.client(), client.Streams("s"), behind(0), 1)[0]
	if e.Version != 1 || string(e.Payload) != "payload 1" || e.Position != behind(1) {
		t.Errorf("got %+v", e)
	}
}

// LATEST is asked for once. A loop that has got nothing yet begins, after an interruption, where it would have begun.
func TestFollow_LatestIsOnePlace(t *testing.T) {
	one, key := route.PartitionOf(route.KeyOf("a"), fakePartitions), uuid.Nil
	for i := range 100 {
		key = route.KeyOf(fmt.Sprint(i))
		if route.PartitionOf(key, fakePartitions) != one {
			break
		}
	}
	other := route.PartitionOf(key, fakePartitions)
	subscribes := func(c *fakeConn, position string) {
		c.want("ESUB", "a", "b", "PARTITION_KEY", key.String(), "FROM", position, "WINDOW", "1024")
		c.subscribed()
	}
	node := play(t, func(c *fakeConn) {
		c.want("EPREAD", fmt.Sprintf("%d,%d", one, other), "FROM", "LATEST", "COUNT", "0")
		c.page(behind(9))
		subscribes(c, behind(9))
	}, func(c *fakeConn) {
		subscribes(c, behind(9))
		c.message(10, eventFrame("b", key, 1, 0, 0, ""))
		c.message(11, eventFrame("a", route.KeyOf("a"), 2, 0, 10, ""))
	}, func(c *fakeConn) {
		subscribes(c, behind(11))
		c.message(12, eventFrame("a", route.KeyOf("a"), 2, 1, 11, ""))
		c.awaitClose()
	})
	got := versions(collect(t, node.client(),
		client.KeyedStreams(client.StreamID{ID: "a"}, client.StreamID{ID: "b", PartitionKey: key}), client.Latest, 3))
	if !slices.Equal(got, []uint64{0, 10, 11}) {
		t.Errorf("got versions %v", got)
	}
}

func TestFollow_Partitions(t *testing.T) {
	key := uuid.UUID{9}
	p := int(route.PartitionOf(key, fakePartitions))
	other := (p + 1) % fakePartitions
	follows := func(selector string, partition int) func(*fakeConn) {
		return func(c *fakeConn) {
			c.want("EPREAD", selector, "FROM", "0", "COUNT", "0")
			c.page(behind(0))
			c.want("EPSUB", selector, "FROM", behind(0), "WINDOW", "1024")
			c.subscribed()
			c.message(1, in(partition, 40))
			c.awaitClose()
		}
	}
	node := play(t, follows(fmt.Sprintf("%d,%d", p, other), p), follows("*", 2), follows("3,3", 3))
	c := node.client()
	for _, what := range []client.Selection{
		client.Partitions(client.PartitionKey(key), client.PartitionID(other), client.PartitionID(p)), client.All(),
		client.Partitions(client.PartitionID(3)),
	} {
		if got := collect(t, c, what, client.Start, 1); got[0].Sequence != 40 {
			t.Errorf("got %+v", got)
		}
	}
}

// Acknowledgements come when half the window is worked off and before the loop waits, and never for what is not
// finished.
func TestFollow_Acks(t *testing.T) {
	const n = 1024
	ctx, cancel := context.WithCancel(within(t))
	node := play(t, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(0), "WINDOW", "1024")
		c.subscribed()
		var burst strings.Builder
		for v := range n {
			burst.WriteString(messageFrame(v, of(v)))
		}
		c.write(burst.String())
		acks := 0
		for last := -1; last < n-1; acks++ {
			cmd := c.want("EACK", subscription, "")
			before := last
			fmt.Sscan(cmd[2], &last)
			if last <= before || last > n-1 || before < 0 && last == n-1 {
				t.Errorf("EACK %d after %d", last, before)
			}
			c.write("+OK\r\n")
		}
		c.message(n, of(n))
		c.want("EACK", subscription, fmt.Sprint(n))
		c.write("+OK\r\n")
		cancel()
		c.awaitClose()
	})
	got := 0
	for e, err := range node.client().Follow(ctx, client.Streams("s"), behind(0)) {
		if err != nil {
			if !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
			break
		}
		if e.Version != uint64(got) {
			t.Errorf("version %d, want %d", e.Version, got)
		}
		got++
	}
	if got != n+1 {
		t.Errorf("%d events, want %d", got, n+1)
	}
}

// A corrupt range is looked at once more, and then reported: no event is passed over in silence.
func TestFollow_Gap(t *testing.T) {
	plays := func(position string, events ...int) func(*fakeConn) {
		return func(c *fakeConn) {
			c.want("ESUB", "s", "FROM", position, "WINDOW", "1024")
			c.subscribed()
			for _, v := range events {
				c.message(v, of(v))
			}
			c.awaitClose()
		}
	}
	follow := func(script ...func(*fakeConn)) (got []uint64, err error) {
		c := play(t, script...).client()
		defer c.Close()
		for e, err := range c.Follow(within(t), client.Streams("s"), behind(9)) {
			if err != nil {
				return got, err
			}
			got = append(got, e.Version)
			if len(got) == 2 {
				break
			}
		}
		return got, nil
	}
	begin := plays(behind(9), 0, 2)
	if got, err := follow(begin, hasVersion1, plays(behind(0), 2)); !errors.Is(err, client.ErrGap) || len(got) != 1 {
		t.Errorf("a hole that stays: %v, %v", got, err)
	}
	if got, err := follow(begin, hasVersion1, plays(behind(0), 1)); err != nil || !slices.Equal(got, []uint64{0, 1}) {
		t.Errorf("a hole that was of the connection: %v, %v", got, err)
	}
}

// An error that waiting cannot cure ends the loop, after the events before it.
func TestFollow_Ends(t *testing.T) {
	f := func(want error, what client.Selection, script func(*fakeConn)) {
		t.Helper()
		c := play(t, script).client()
		defer c.Close()
		n := 0
		var last error
		for _, err := range c.Follow(within(t), what, client.Start) {
			last = err
			if err == nil {
				n++
			}
		}
		if !errors.Is(last, want) || n > 1 {
			t.Errorf("%d events, then %v; want %v", n, last, want)
		}
	}
	s := client.Streams("s")
	f(client.ErrRead, s, func(c *fakeConn) {
		c.want("EPREAD", "", "FROM", "0", "COUNT", "0")
		c.page(behind(0))
		c.want("ESUB", "s", "FROM", behind(0), "WINDOW", "1024")
		c.subscribed()
		c.message(0, of(0))
		c.closed("READERR segment 3: damaged")
		c.awaitClose()
	})
	f(client.ErrInvalidArg, s, func(c *fakeConn) {
		c.want("EPREAD", "", "FROM", "0", "COUNT", "0")
		c.write("-INVALIDARG what a name\r\n")
		c.awaitClose()
	})
	for _, what := range []client.Selection{
		client.Streams(), client.Streams("s", ""), client.Partitions(), client.Streams("s", "FROM", "window"),
	} {
		f(client.ErrInvalidArg, what, nil)
	}
}

// TestFollow_NobodyThere: as long as no node was ever reached, the address may be wrong.
func TestFollow_NobodyThere(t *testing.T) {
	t.Parallel()
	c := open(t, porttest.Closed(t), func(o *client.Options) { o.Retry.For = 0 })
	began := time.Now()
	for _, err := range c.Follow(within(t), client.All(), client.Start) {
		if !errors.Is(err, client.ErrConnection) || !strings.Contains(err.Error(), "call WaitForCluster") {
			t.Errorf("got %v", err)
		}
	}
	if waited := time.Since(began); waited > patience/2 {
		t.Errorf("it took %v", waited)
	}
}

// Close of the client ends a loop; a context that has ended begins none.
func TestFollow_Closed(t *testing.T) {
	node := play(t, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(0), "WINDOW", "1024")
		c.subscribed()
		c.message(0, of(0))
		c.awaitClose()
	})
	c := node.client()
	gone, cancel := context.WithCancelCause(context.Background())
	why := errors.New("enough")
	cancel(why)
	for _, err := range c.Follow(gone, client.Streams("s"), behind(0)) {
		if !errors.Is(err, why) {
			t.Errorf("a context that has ended: %v", err)
		}
	}
	var last error
	for _, err := range c.Follow(within(t), client.Streams("s"), behind(0)) {
		last = err
		if err == nil {
			go c.Close()
		}
	}
	if !errors.Is(last, client.ErrClosed) {
		t.Errorf("the loop ended with %v", last)
	}
}

// TestFollow_LeavesSilentNode: a node takes connections and answers nothing but HELLO. The loop goes on at another one.
func TestFollow_LeavesSilentNode(t *testing.T) {
	t.Parallel()
	silent := func(c *fakeConn) { c.awaitClose() }
	a := play(t, silent, silent)
	b := play(t, func(c *fakeConn) {
		c.next()
		c.subscribed()
		c.message(1, of(1))
		c.awaitClose()
	})
	c := open(t, a.addr+","+b.addr, func(o *client.Options) { o.ReplyTimeout = patience / 10 })
	got := 0
	for e, err := range c.Follow(within(t), client.Streams("s"), behind(0)) {
		got++
		if err != nil {
			t.Errorf("got %v, %v", e, err)
		}
		break
	}
	if got != 1 {
		t.Errorf("got %d events", got)
	}
}
