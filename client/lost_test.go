package client_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/event"
)

// failureOfResuming returns how the loops end at a node that refuses a position, and answers RESUME with a reply.
func failureOfResuming(t *testing.T, reply string, discard func(map[client.PartitionID]uint64) error) (errs []error) {
	addr, stop := playEach(t, func(_ int, c *fakeConn) {
		for cmd, ok := c.next(); ok; cmd, ok = c.next() {
			switch {
			case cmd[0] == "HELLO":
				c.describe()
			case slices.Contains(cmd, "RESUME"):
				c.write(reply)
			default:
				c.write("-WRONGPOS restored\r\n")
			}
		}
	})
	defer stop()
	db := open(t, addr)
	defer db.Close()
	what := client.All().OnLost(discard)
	for _, selection := range []client.Selection{what, what.UntilEnd()} {
		for _, err := range db.Follow(within(t), selection, behind(1)) {
			errs = append(errs, err)
		}
	}
	for _, err := range db.Pages(within(t), what, behind(1)) {
		errs = append(errs, err)
	}
	if len(errs) != 3 {
		t.Fatalf("three loops yield %v", errs)
	}
	return errs
}

// The error is one that the loop would outwait if it came from a node.
func TestOnLost_ErrorEndsTheLoop(t *testing.T) {
	page := "%2\r\n+position\r\n$2\r\nA0\r\n+lost\r\n*1\r\n%2\r\n+partition_id\r\n:3\r\n+sequence\r\n:7\r\n"
	calls := 0
	discard := func(from map[client.PartitionID]uint64) error {
		calls++
		if len(from) != 1 || from[3] != 7 {
			t.Errorf("the callback gets %v", from)
		}
		return client.ErrUnavailable
	}
	for _, err := range failureOfResuming(t, page, discard) {
		if !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("got %v", err)
		}
	}
	if calls != 3 {
		t.Errorf("three loops have called the callback %d times", calls)
	}
}

// lostPage is the reply to RESUME that reports a loss in one partition.
func lostPage(position string, partition, sequence int) string {
	return fmt.Sprintf("%%2\r\n+position\r\n+%s\r\n+lost\r\n*1\r\n%%2\r\n+partition_id\r\n:%d\r\n+sequence\r\n:%d\r\n",
		position, partition, sequence)
}

// answerEach plays a node that answers HELLO itself, and leaves the other commands to a function.
func answerEach(t *testing.T, answer func(c *fakeConn, cmd []string)) (addr string, stop func()) {
	return playEach(t, func(_ int, c *fakeConn) {
		for cmd, ok := c.next(); ok; cmd, ok = c.next() {
			if cmd[0] == "HELLO" {
				c.describe()
			} else if cmd[0] != "EACK" {
				answer(c, cmd)
			}
		}
	})
}

func TestOnLost_PagesOutwaitAnOutage(t *testing.T) {
	var subscribed atomic.Bool
	addr, stop := answerEach(t, func(c *fakeConn, cmd []string) {
		switch {
		case !slices.Contains(cmd, "RESUME"):
			subscribed.Store(cmd[0] == "ESUB")
			c.write("-WRONGPOS restored\r\n")
		case subscribed.Load():
			c.write(lostPage(behind(0), 1, 100))
		default:
			c.write("-UNAVAILABLE no leader\r\n")
		}
	})
	defer stop()
	db := open(t, addr, func(o *client.Options) { o.Retry.For = time.Millisecond })
	defer db.Close()
	what := client.Streams("s").OnLost(func(map[client.PartitionID]uint64) error { return nil })
	for p, err := range db.Pages(within(t), what, behind(1)) {
		if err != nil || p.Position != behind(0) {
			t.Errorf("got %+v, %v", p, err)
		}
		break
	}
}

func TestOnLost_NoLostEventFollowsTheCallback(t *testing.T) {
	addr, stop := answerEach(t, func(c *fakeConn, cmd []string) {
		switch {
		case slices.Contains(cmd, "RESUME"):
			c.write(lostPage(behind(0), 1, 100))
		case cmd[0] == "EREAD":
			c.page(behind(1))
		case slices.Contains(cmd, behind(1)):
			c.write(">3\r\n+subscribe\r\n+" + subscription + "\r\n:1\r\n")
			c.message(2, of(2))
			c.message(2, of(2)) // the page waits for this event, which the client then leaves out
			c.subscribed()      // only now, so that the loop finds both events in its queue
			c.closed("WRONGPOS recovered")
		default:
			c.write("-WRONGPOS recovered\r\n")
		}
	})
	defer stop()
	db := open(t, addr)
	defer db.Close()
	var got []string
	what := client.Streams("s").OnLost(func(map[client.PartitionID]uint64) error {
		got = append(got, "discard")
		return nil
	})
	for p, err := range db.Pages(within(t), what, behind(1)) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(versions(p.Events), " ", p.Position))
		if p.Position == behind(0) {
			break
		}
	}
	if want := []string{"[2] A2", "discard", "[] A0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnLost_AsksByStreamWithoutTheRightToReadAll(t *testing.T) {
	at := func(streams uint32, offset int64) string {
		p := event.Position{Cluster: 1, Streams: streams, Places: []event.Place{{Segment: 1, Offset: offset, CRC: 5}}}
		p.History = 7
		if offset == 800 {
			p.History = 9 // of the store before the restore
		}
		return p.String()
	}
	addr, stop := answerEach(t, func(c *fakeConn, cmd []string) {
		switch {
		case cmd[0] == "INFO":
			c.write("$12\r\n#\nbuckets:1\n\r\n")
		case cmd[0] == "EPREAD":
			c.write("-NOPERM needs read=*\r\n")
		case cmd[0] == "ESUB" || !slices.Contains(cmd, at(0, 800)):
			c.write("-WRONGPOS restored\r\n")
		case cmd[1] == "a":
			c.write(lostPage(at(1, 80), 1, 7))
		default:
			c.write(lostPage(at(2, 160), 2, 9))
		}
	})
	defer stop()
	db := open(t, addr)
	defer db.Close()
	var lost map[client.PartitionID]uint64
	what := client.Streams("a", "b").OnLost(func(from map[client.PartitionID]uint64) error {
		lost = from
		return nil
	})
	for p, err := range db.Pages(within(t), what, at(3, 800)) {
		if err != nil || p.Position != at(3, 80) || !maps.Equal(lost, map[client.PartitionID]uint64{1: 7, 2: 9}) {
			t.Errorf("got %+v, %v, and the callback has got %v", p, err, lost)
		}
		break
	}
}
