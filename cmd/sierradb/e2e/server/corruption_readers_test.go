package server

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/commands/resp3"
	"sierradb/internal/testkit/slowtest"
)

// untilClosed counts the events that a subscription delivers until it ends, and returns what the server
// says about the end: which number is lost, where to go on, and the positions.
func untilClosed(t *testing.T, u *e2e.Subscriber, seen func(d e2e.Delivery)) (lost, next int64, positions []string) {
	t.Helper()
	for {
		v := u.Push(t)
		if v.Elems[0].Text() == "message" {
			d, err := e2e.DeliveryFrom(v)
			if err != nil {
				t.Fatal(err)
			}
			seen(d)
			continue
		}
		u.Pushes = append(u.Pushes, v)
		_, _, reason, positions := u.Closed(t)
		var number string
		if _, err := fmt.Sscanf(reason, "READERR %s %d is lost, go on from %d: buckets/", &number, &lost,
			&next); err != nil {
			t.Fatalf("the subscription ended with %q: %v", reason, err)
		}
		return lost, next, positions
	}
}

// TestCorruption_Subscriptions: a subscription that comes to a lost event ends, and says where it can go on.
// All other events are delivered once.
func TestCorruption_Subscriptions(t *testing.T) {
	const events = 2000
	s := e2e.Start(t, "")
	fillStore(t, s, events)
	s.Stop(t)
	flipBit(t, filepath.Join(s.Dir, "buckets", "00001", "0000000001.seg"), 50_000)
	removeIndex(t, s.Dir)
	s = s.Restart(t)
	s.AwaitLog(t, "events are lost")
	_, named, _ := strings.Cut(s.Log.String(), `events="partition `)
	var partition, sequence int64
	if _, err := fmt.Sscanf(named, "%d: %d\"", &partition, &sequence); err != nil {
		t.Fatalf("the log does not name one lost event: %v", err)
	}

	streams := map[string][]int64{} // versions that were delivered
	count := func(d e2e.Delivery) { streams[d.Stream] = append(streams[d.Stream], d.Version) }
	u := e2e.NewSubscriber(t, s, "3")
	u.Subscribe(t, 1, "EPSUB", "*", "FROM", "0")
	lost, next, positions := untilClosed(t, u, count)
	// The partition stands at the lost event, so that it is not missed if it is repaired first.
	corrupt := slices.Index(positions, fmt.Sprintf("%d=%d", partition, sequence))
	if lost != sequence || next != sequence+1 || corrupt < 0 || len(positions) != e2e.DefaultPartitions {
		t.Fatalf("event %d of partition %d is lost; the subscription ends at %d, to go on from %d, with %v",
			sequence, partition, lost, next, positions)
	}
	positions[corrupt] = fmt.Sprintf("%d=%d", partition, next)
	u.Subscribe(t, 1, append([]string{"EPSUB", "*", "FROM", "MAP"}, positions...)...)
	for n := len(slices.Concat(slices.Collect(maps.Values(streams))...)); n < events-1; n++ {
		count(u.Message(t))
	}
	u.Silent(t)

	gaps := 0
	for stream, versions := range streams { //det:ok one stream has a gap
		version := int64(0)
		for version < int64(len(versions)) && versions[version] == version {
			version++
		}
		if version == events/500 {
			continue
		}
		gaps++
		u := e2e.NewSubscriber(t, s, "3")
		u.Subscribe(t, 1, "ESUB", stream, "FROM", "0")
		lost, next, positions := untilClosed(t, u, func(e2e.Delivery) {})
		if lost != version || next != version+1 ||
			!slices.Equal(positions, []string{fmt.Sprintf("%s=%d", stream, version)}) {
			t.Errorf("version %d of %s is lost; the subscription ends at %d, to go on from %d, with %v",
				version, stream, lost, next, positions)
		}
		u.Subscribe(t, 1, "ESUB", stream, "FROM", strconv.FormatInt(next, 10))
		for ; next < events/500; next++ {
			if d := u.Message(t); d.Version != next {
				t.Errorf("got %v, want version %d", d, next)
			}
		}
		u.Silent(t)
	}
	if gaps != 1 {
		t.Errorf("%d streams lack an event, want 1", gaps)
	}
}

// TestCorruption_Projection: a read model that comes to a corrupt event is told with which position it gets all others,
// whether the server has found the corruption when it started or comes to it then.
func TestCorruption_Projection(t *testing.T) {
	slowtest.Skip(t)
	const events = 2000
	s := e2e.Start(t, "")
	fillStore(t, s, events)
	s.Stop(t)
	flipBit(t, filepath.Join(s.Dir, "buckets", "00001", "0000000001.seg"), 50_000)
	for _, found := range []bool{false, true} {
		if found {
			removeIndex(t, s.Dir)
		}
		s = s.Restart(t)
		c := e2e.Dial(t, s.Addr)
		seen, refused, at := make(map[string]bool), 0, "0"
		for more := true; more; {
			v, err := c.Do("EPREAD", "*", "FROM", at, "COUNT", "100")
			if err != nil {
				t.Fatal(err)
			}
			if v.IsError() {
				_, after, _ := strings.Cut(v.Text(), ", go on from ")
				at, _, _ = strings.Cut(after, ":")
				if !strings.HasPrefix(v.Text(), "READERR ") || at == "" {
					t.Fatalf("a page is refused with %s", v.Text())
				}
				refused++
				continue
			}
			for _, e := range mustGet(t, v, "events").Elems {
				seen[mustGet(t, e, "event_id").Text()] = true
			}
			next := mustGet(t, v, "position")
			more, _ = mustGet(t, v, "has_more").Bool()
			at = next.Text()
		}
		if len(seen) != events-1 || refused != 1 {
			t.Errorf("found at the start: %v; %d events of %d were read, and %d pages refused",
				found, len(seen), events, refused)
		}
		s.Stop(t)
	}
}

func mustGet(t *testing.T, v resp3.Value, field string) *resp3.Value {
	t.Helper()
	got, ok := v.Get(field)
	if !ok {
		t.Fatalf("%s has no %s", v.String(), field)
	}
	return &got
}
