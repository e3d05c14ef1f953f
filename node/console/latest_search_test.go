package console

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/access"
)

// TestLatest_TooManyStreams: the newest events are in the streams that come last by their ids.
func TestLatest_TooManyStreams(t *testing.T) {
	defer func(was int) { watchedMax = was }(watchedMax)
	watchedMax = 40
	s := newSite(t, "app # read={t}*,order-*,prices")
	var want []string
	for i := range 2 * rowsMax {
		name := "Step" + strconv.Itoa(i)
		stream := []string{"{t}cart-" + strconv.Itoa(100+i), "order-" + strconv.Itoa(100+i), "prices"}[i%3]
		s.append(client.NewEvent{Stream: stream, Name: name})
		s.append(client.NewEvent{Stream: "{t}", Name: "Shared"})
		s.append(client.NewEvent{Stream: "pricesless", Name: "Secret"})
		want = slices.Insert(want, 0, "Shared", name)
	}
	app := s.as("app")
	page := app.get("/latest", 200, "!too many", "!Secret")
	if got := found(page, `>(Step\d+|Shared)<`); !slices.Equal(got, want[:rowsMax]) {
		t.Errorf("got %v, want %v", got, want[:rowsMax])
	}
	await := app.live("/latest")
	await("Step99")
	for _, stream := range []string{"{t}zebra", "order-999", "prices"} {
		s.append(client.NewEvent{Stream: stream, Name: "New in " + stream})
		await("New in " + stream)
	}
}

// TestLatest_SearchInTurns: each turn gets further, even if it ends after one page.
func TestLatest_SearchInTurns(t *testing.T) {
	defer func(streams int, turn time.Duration) { watchedMax, turnTime = streams, turn }(watchedMax, turnTime)
	watchedMax = 1
	turnTime = 0
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "order-1", Name: "Placed"})
	s.append(client.NewEvent{Stream: "order-2", Name: "Paid"})
	v := &visit{
		users:   func() *access.Users { return s.node.Policy().Users },
		options: client.Options{Addr: "local:0", Dial: s.dial, User: "admin", Password: "secret"},
	}
	defer v.disconnect()
	p := parseLatest(parseQuery("prefix=order-")).(*latestPage)
	check(t, v.turn(t.Context(), func(ctx context.Context) error { return p.load(ctx, v) }))
	for turns := 1; p.Reading; turns++ {
		if turns > len(p.searches) {
			t.Fatalf("%d searches are not done after %d turns", len(p.searches), turns)
		}
		check(t, v.turn(t.Context(), func(ctx context.Context) error { return p.load(ctx, v) }))
	}
	if len(p.Rows) != 2 || p.Rows[0].Name != "Paid" {
		t.Errorf("got %+v", p.Rows)
	}
}
