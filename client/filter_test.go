package client_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/client/clienttest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// shop has an event a minute from noon on, in the order of the names. It returns the position of the last.
func shop(t *testing.T) (db *client.Client, last string) {
	db = clienttest.New(t)
	for i, name := range []string{"Placed", "Shop.Paid, Shop", "Sent", "Placed", "Sent"} {
		for _, stream := range []string{"order-{1}", "cart-{1}"} {
			var err error
			_, last, err = db.Commit(within(t), client.NewEvent{
				Stream: stream, Name: name, Time: noon.Add(time.Duration(i) * time.Minute),
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	return db, last
}

// TestFollow_Filter: each loop ends when it has heard that its position is behind the last append, which it does not
// want.
func TestFollow_Filter(t *testing.T) {
	db, last := shop(t)
	caughtUp := errors.New("caught up")
	orders := client.All().Prefix("order-").OnPassed(func(position string) error {
		if reached, err := client.Reached(position, last); err != nil || !reached {
			return err
		}
		return caughtUp
	})
	for _, c := range []struct {
		what client.Selection
		from string
		want []uint64
	}{
		{orders, client.Start, []uint64{0, 1, 2, 3, 4}},
		{orders.Events("Placed", "Shop.Paid, Shop"), client.Start, []uint64{0, 1, 3}},
		{orders.Events("Placed"), client.Since(noon.Add(time.Second)), []uint64{0, 3}}, // by their commit times
		{orders.Events("Lost"), client.Start, nil},
	} {
		for _, what := range []client.Selection{c.what, c.what.UntilEnd()} {
			var got []uint64
			var end error
			for e, err := range db.Follow(within(t), what, c.from) {
				end = err
				if err == nil {
					got = append(got, e.Version)
				}
				if reached, _ := client.Reached(e.Position, last); reached || err == nil && e.Stream != "order-{1}" {
					t.Errorf("%+v comes", e)
				}
			}
			if !slices.Equal(got, c.want) || !errors.Is(end, caughtUp) {
				t.Errorf("%+v from %q: versions %v and %v, expected %v", what, c.from, got, end, c.want)
			}
		}
	}
}

func TestFollow_FilterRefused(t *testing.T) {
	db, _ := shop(t)
	narrow := ""
	for e := range db.Follow(within(t), client.All().Events("Sent").UntilEnd(), client.Start) {
		narrow = e.Position
	}
	for i, what := range []client.Selection{
		client.All(), client.All().Events("Sent", "Placed"), client.All().Events(), client.All().Events(""),
		client.Streams("order-{1}").Events("Sent"),
	} {
		for _, err := range db.Follow(within(t), what, narrow) {
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != "INVALIDARG" {
				t.Errorf("selection %d: %v", i, err)
			}
			break
		}
	}
}

func TestReached(t *testing.T) {
	db := clienttest.New(t)
	var events []client.NewEvent
	for i := range 3 {
		events = append(events, client.NewEvent{Stream: fmt.Sprintf("s%d-{1}", i), Name: "E"})
	}
	_, appended, err := db.Commit(within(t), events...)
	if err != nil {
		t.Fatal(err)
	}
	var got []bool
	for e := range db.Follow(within(t), client.All().UntilEnd(), client.Start) {
		reached, _ := client.Reached(e.Position, appended)
		got = append(got, reached)
	}
	if !slices.Equal(got, []bool{false, false, true}) {
		t.Errorf("the events of a transaction have reached it: %v", got)
	}
	_, other := shop(t)
	if _, err := client.Reached(other, appended); !errors.Is(err, client.ErrWrongPosition) {
		t.Errorf("positions of two stores: %v", err)
	}
}

// TestFollow_FilterEndsBatches: a full page is followed by events that are not wanted. Whoever puts off storing while
// More is true must have stored before the position moves on.
func TestFollow_FilterEndsBatches(t *testing.T) {
	db := clienttest.New(t)
	events := slices.Repeat([]client.NewEvent{{Stream: "a", Name: "Wanted"}}, 1000)
	if _, err := db.AppendAll(within(t), append(events, client.NewEvent{Stream: "a", Name: "Other"})...); err != nil {
		t.Fatal(err)
	}
	more, passed := false, errors.New("passed")
	wanted := client.All().Events("Wanted").OnPassed(func(string) error { return passed })
	for _, what := range []client.Selection{wanted, wanted.UntilEnd()} {
		for e, err := range db.Follow(within(t), what, client.Start) {
			if err == nil {
				more = e.More
			} else if more || !errors.Is(err, passed) {
				t.Errorf("the loop ends with %v, and More of the last event is %v", err, more)
			}
		}
	}
}
