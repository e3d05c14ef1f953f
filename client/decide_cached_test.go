package client_test

import (
	"errors"
	"sync"
	"testing"

	"sierradb/client"
	"sierradb/client/clienttest"
)

// seatCache counts the events by name, and fails at an event with the name in *failsAt.
func seatCache(failsAt *string) *client.Cache[map[string]int] {
	return client.NewCache(func() map[string]int { return make(map[string]int) },
		func(names map[string]int, e client.Event) (map[string]int, error) {
			names[e.Name]++
			if e.Name == *failsAt {
				return names, errors.New("no such event is known")
			}
			return names, nil
		})
}

func TestDecideCached_RivalsShareACache(t *testing.T) {
	c, ctx, cache := clienttest.New(t), within(t), seatCache(new(string))
	const capacity = 10
	var rivals sync.WaitGroup
	for range 3 * capacity {
		rivals.Go(func() {
			_, _, err := client.DecideCached(ctx, c, "{s}", seats, cache, func(names map[string]int) ([]client.NewEvent, error) {
				return takeSeat()[:min(1, capacity-names["Taken"])], nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	rivals.Wait()
	if found, err := c.Find(ctx, "{s}", seats, 0); err != nil || len(found.Events) != capacity {
		t.Errorf("%d seats are taken: %v", len(found.Events), err)
	}
}

func TestDecideCached_FailedEventIsNotCountedTwice(t *testing.T) {
	failsAt := "Taken"
	c, ctx, cache := clienttest.New(t), within(t), seatCache(&failsAt)
	_, err := c.AppendAll(ctx, client.NewEvent{Stream: "{s}log", Name: "Opened", Tags: []string{"seat"}}, takeSeat()[0])
	if err != nil {
		t.Fatal(err)
	}
	decide := func(names map[string]int) ([]client.NewEvent, error) {
		if names["Opened"] != 1 || names["Taken"] != 1 {
			t.Errorf("the state is %v", names)
		}
		return nil, nil
	}
	if _, _, err := client.DecideCached(ctx, c, "{s}", seats, cache, decide); err == nil {
		t.Error("the error of evolve is lost")
	}
	failsAt = ""
	if _, _, err := client.DecideCached(ctx, c, "{s}", seats, cache, decide); err != nil {
		t.Error(err)
	}
}
