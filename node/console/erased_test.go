package console

import (
	"context"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/node/internal/activity"
)

// An open page shows the event that holds up a reader. An operator who erases that event must not see it any longer.
func TestConsumers_DropAnErasedEventOfAReader(t *testing.T) {
	s := newSite(t, "")
	id := s.append(client.NewEvent{Stream: "order-1", Name: "Secret"})
	var sample activity.Sample
	ctx := activity.With(t.Context(), activity.Request{
		Sample: func(context.Context) (activity.Sample, error) { return sample, nil },
	})
	v, p := s.visit(), new(consumersPage)
	shown := func() *row { // a reader that keeps coming back to one position is stuck
		for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); {
			o := client.Options{Addr: "local:0", Dial: s.dial, User: "admin", Password: "secret", Name: "sales"}
			db, err := client.New(o)
			check(t, err)
			_, err = db.Do(t.Context(), "EPREAD", "*", "FROM", "0")
			check(t, err)
			check(t, db.Close())
			check(t, v.turn(ctx, func(ctx context.Context) error { return p.load(ctx, v) }))
			if all := p.Consumers.All; len(all) > 0 && all[0].First != nil {
				return all[0].First
			}
		}
		t.Fatal("no reader is stuck")
		return nil
	}
	if first := shown(); first.Name != "Secret" {
		t.Fatalf("the reader lacks %+v", first)
	}
	s.do("EERASE", id)
	sample.Revision++
	if first := shown(); !first.IsErased {
		t.Errorf("after its erasure, the page shows %+v", first)
	}
}

// Each live page keeps rows between its loads. The test above has the one cache that needs a stuck reader.
func TestLivePages_DropAnErasedEvent(t *testing.T) {
	s := newSite(t, "")
	s.do("EGROUP", "CREATE", "billing", "FROM", "0", "TIMEOUT", 3600000)
	s.do("EGROUP", "CREATE", "mail", "FROM", "0", "TIMEOUT", 3600000)
	id := s.append(client.NewEvent{Stream: "order-1", Name: "Secret", Payload: []byte("Secret")})
	s.park("billing")
	s.do("EGREAD", "mail", "worker", "BLOCK", 60000)
	pages := []struct {
		cache, template, query string
		parse                  func(*query) page
	}{
		{"the latest events of the overview", "overview", "", parseOverview},
		{"the first parked event of a group", "consumers", "", parseConsumers},
		{"the parked events", "group", "name=billing", parseGroup},
		{"the pending events", "group", "name=mail", parseGroup},
		{"the events of a stream", "stream", "stream=order-1", parseStream},
		{"the latest events of the partitions", "latest", "", parseLatest},
		{"the latest events of a prefix", "latest", "prefix=order-", parseLatest},
	}
	var sample activity.Sample
	ctx := activity.With(t.Context(), activity.Request{
		Sample: func(context.Context) (activity.Sample, error) { return sample, nil },
	})
	var shows []func() bool
	for _, p := range pages {
		v, f := s.visit(), frame{Name: p.template, Page: p.parse(parseQuery(p.query))}
		hasSecret := func() bool {
			check(t, v.turn(ctx, func(ctx context.Context) error { return f.Page.load(ctx, v) }))
			html, err := f.execute("content")
			check(t, err)
			return strings.Contains(string(html), "Secret")
		}
		for range 3 { // after two loads, a part is read only if the revision changes
			if !hasSecret() {
				t.Fatalf("the event is not among %s", p.cache)
			}
		}
		shows = append(shows, hasSecret)
	}
	s.do("EERASE", id)
	sample.Revision++
	for i, hasSecret := range shows {
		if hasSecret() {
			t.Errorf("the erased event is still among %s", pages[i].cache)
		}
	}
}

// While one bucket has no leader, the overview reads no events, but the others still take erasures.
func TestOverview_HidesEventsThatItCannotReadAgain(t *testing.T) {
	s := newSite(t, "")
	s.append(client.NewEvent{Stream: "order-1", Name: "Secret"})
	v, p := s.visit(), parseOverview(nil).(*overviewPage)
	for _, leaderless := range []int{0, 1, 0} {
		check(t, v.turn(t.Context(), func(ctx context.Context) error {
			return p.Latest.refresh(ctx, v, &glance{leaderless: leaderless}, 1, p.Latest.loadRound)
		}))
		html, err := frame{Name: "overview", Page: p}.execute("content")
		check(t, err)
		if strings.Contains(string(html), "Secret") != (leaderless == 0) {
			t.Errorf("with %d buckets without a leader, the overview is\n%s", leaderless, html)
		}
		if leaderless == 0 {
			p.Latest.nextAt = time.Now().Add(time.Hour) // an election ends this rest
		}
	}
}
