package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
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

func TestOnLost_NamesTheRemedyForAnOlderServer(t *testing.T) {
	discard := func(map[client.PartitionID]uint64) error { return errors.New("the callback was called") }
	for _, err := range failureOfResuming(t, "-SYNTAX unexpected \"RESUME\"\r\n", discard) {
		if !errors.Is(err, client.ErrWrongPosition) || !strings.Contains(err.Error(), "release 0.5.0") {
			t.Errorf("got %v", err)
		}
	}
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
