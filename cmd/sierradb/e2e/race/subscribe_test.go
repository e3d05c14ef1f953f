package race

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestProductSubscriptions runs the subscription examples of the product document
// and looks at what they deliver.
func TestProductSubscriptions(t *testing.T) {
	for _, proto := range []string{"2", "3"} {
		t.Run("RESP"+proto, func(t *testing.T) {
			s := e2e.Start(t, "")
			w := e2e.Dial(t, s.Addr)
			for i := range 60 {
				e2e.AppendTo(t, w, "user-123", strconv.Itoa(i)) // partition 21
			}
			for i := range 30 {
				for _, stream := range []string{"user-1", "user-2", "user-3"} { // partitions 16, 22, 16
					e2e.AppendTo(t, w, stream, strconv.Itoa(i))
				}
			}
			u := e2e.NewSubscriber(t, s, proto)
			n := 0
			sub := func(line string) string {
				t.Helper()
				n++
				return u.Subscribe(t, n, strings.Fields(line)...)
			}
			end := func(id string) {
				t.Helper()
				u.Ask(t, "EUNSUB", id)
				u.Pushes = nil
				n--
			}
			latest := sub("ESUB user-123")
			window := sub("ESUB user-123 WINDOW 100")
			u.Silent(t)
			e2e.AppendTo(t, w, "user-123", "60")
			got := []e2e.Delivery{u.Message(t), u.Message(t)}
			for _, id := range []string{latest, window} {
				if !slices.ContainsFunc(got,
					func(d e2e.Delivery) bool {
						return d.ID == id && d.Cursor == 60 && d.Version == 60 && d.Payload == "60"
					}) {
					t.Errorf("%s: got %v, want version 60", id, got)
				}
			}
			end(latest)
			end(window)

			id := sub("ESUB user-123 FROM 50 WINDOW 100")
			for v := int64(50); v <= 60; v++ {
				if d := u.Message(t); d.ID != id || d.Cursor != v || d.Version != v ||
					d.Payload != strconv.FormatInt(v, 10) {
					t.Fatalf("got %v, want version %d", d, v)
				}
			}
			end(id)

			sub("ESUB user-1 user-2 user-3 FROM MAP user-1=10 user-2=20 user-3=30 WINDOW 50")
			next := map[string]int64{"user-1": 10, "user-2": 20, "user-3": 30}
			for cursor := range int64(30) {
				d := u.Message(t)
				if d.Cursor != cursor || d.Version != next[d.Stream] {
					t.Fatalf("push %d is %v, want version %d", cursor, d, next[d.Stream])
				}
				next[d.Stream]++
			}
			if next["user-1"] != 30 || next["user-2"] != 30 || next["user-3"] != 30 {
				t.Errorf("delivered up to %v", next)
			}
			e2e.AppendTo(t, w, "user-3", "30")
			if d := u.Message(t); d.Stream != "user-3" || d.Version != 30 || d.Cursor != 30 {
				t.Errorf("live comes %v, want version 30 of user-3", d)
			}
			u.Ask(t, "RESET")
			u.Must(t, "HELLO", proto)
			n = 0

			all, windowed := sub("EPSUB *"), sub("EPSUB * WINDOW 100")
			sub("EPSUB * FROM 1000 WINDOW 100")
			sub("EPSUB 5 FROM 100 WINDOW 50")
			sub("EPSUB 1,2,3 FROM MAP 1=100 2=200 DEFAULT 0 WINDOW 500")
			u.Silent(t)
			e2e.AppendTo(t, w, "user-123", "61")
			got = []e2e.Delivery{u.Message(t), u.Message(t)}
			for _, id := range []string{all, windowed} {
				if !slices.ContainsFunc(got, func(d e2e.Delivery) bool {
					return d.ID == id && d.Payload == "61" && d.Cursor == 0
				}) {
					t.Errorf("EPSUB * delivers %v, want the live event to %s", got, id)
				}
			}
			u.Silent(t)
			if v, err := e2e.Dial(t, s.Addr).Do("EACK", "550e8400-e29b-41d4-a716-446655440000", "1000"); err != nil ||
				!strings.HasPrefix(v.Text(), "NOTFOUND ") {
				t.Errorf("EACK of the sample id: %v, %v", v, err)
			}
		})
	}
}

// TestSubscribe_2000Streams is the subscription test of SierraDB's first
// implementation, over the wire: 2,000 streams of one event in 32 partitions, one
// subscription to all of them, every cursor acknowledged as it comes. Half of the
// events are there before.
func TestSubscribe_2000Streams(t *testing.T) {
	slowtest.Skip(t)
	const streams = 2000
	for _, window := range []int{10_000, 100, 10} {
		t.Run(strconv.Itoa(window), func(t *testing.T) {
			s := e2e.Start(t, "")
			w := e2e.Dial(t, s.Addr)
			appendMany := func(from, to int) {
				for i := from; i < to; i++ {
					w.Add("EAPPEND", "stream-"+strconv.Itoa(i), "Made", "PAYLOAD", strconv.Itoa(i))
				}
				if err := w.Flush(); err != nil {
					t.Error(err)
					return
				}
				for range to - from {
					if v, err := w.Next(); err != nil || v.IsError() {
						t.Errorf("append: %v, %v", v, err)
						return
					}
				}
			}
			appendMany(0, streams/2)
			u := e2e.NewSubscriber(t, s, "3")
			id := u.Subscribe(t, 1, "EPSUB", "*", "FROM", "0", "WINDOW", strconv.Itoa(window))
			appended := make(chan struct{})
			go func() {
				defer close(appended)
				appendMany(streams/2, streams)
			}()
			seen, next, partitions := map[string]bool{}, map[int64]int64{}, map[int64]bool{}
			for n := range int64(streams) {
				if len(u.Pushes) > window {
					t.Fatalf("%d events are under way and not acknowledged, the window is %d", len(u.Pushes), window)
				}
				d := u.Message(t)
				if d.ID != id || d.Cursor != n || seen[d.Stream] || d.Sequence != next[d.Partition] || d.Version != 0 {
					t.Fatalf("push %d is %v, want sequence %d of its partition and a new stream", n, d,
						next[d.Partition])
				}
				seen[d.Stream], partitions[d.Partition] = true, true
				next[d.Partition]++
				u.Ask(t, "EACK", id, strconv.FormatInt(d.Cursor, 10))
			}
			<-appended
			u.Silent(t)
			if len(partitions) != 32 {
				t.Errorf("events of %d partitions came, want 32", len(partitions))
			}
		})
	}
}

// TestSubscribe_WindowHolds: without acknowledgements no more than the window
// comes, whatever is appended, and other subscriptions of the connection go on.
func TestSubscribe_WindowHolds(t *testing.T) {
	s := e2e.Start(t, "")
	w := e2e.Dial(t, s.Addr)
	u := e2e.NewSubscriber(t, s, "3")
	held := u.Subscribe(t, 1, "ESUB", "a", "FROM", "0", "WINDOW", "3")
	free := u.Subscribe(t, 2, "ESUB", "a", "FROM", "0")
	for i := range 100 {
		e2e.AppendTo(t, w, "a", strconv.Itoa(i))
	}
	counts := map[string]int{}
	for counts[free] < 100 {
		counts[u.Message(t).ID]++
	}
	u.Ask(t, "PING")
	for range u.Pushes {
		counts[u.Message(t).ID]++
	}
	if counts[held] != 3 {
		t.Errorf("%d events came in a window of 3", counts[held])
	}
	u.Ask(t, "EACK", held, "1")
	for v := int64(3); v <= 4; v++ {
		if d := u.Message(t); d.ID != held || d.Version != v {
			t.Errorf("got %v, want version %d", d, v)
		}
	}
	u.Silent(t)
}

// TestSubscribe_Closed: a server that stops tells how far each subscription came;
// what it says leads on without gap or repeat.
func TestSubscribe_Closed(t *testing.T) {
	slowtest.Skip(t)
	for _, proto := range []string{"2", "3"} {
		t.Run("RESP"+proto, func(t *testing.T) {
			s := e2e.Start(t, "")
			w := e2e.Dial(t, s.Addr)
			for i := range 20 {
				e2e.AppendTo(t, w, "stream-"+strconv.Itoa(i%5), strconv.Itoa(i))
			}
			u := e2e.NewSubscriber(t, s, proto)
			id := u.Subscribe(t, 1, "EPSUB", "*", "FROM", "0", "WINDOW", "7")
			next := map[int64]int64{}
			count := func(d e2e.Delivery) {
				t.Helper()
				if d.Sequence != next[d.Partition] {
					t.Fatalf("got %v, want sequence %d", d, next[d.Partition])
				}
				next[d.Partition]++
			}
			for range 7 {
				count(u.Message(t))
			}
			s.Signal(syscall.SIGTERM)
			got, cursor, reason, positions := u.Closed(t)
			if got != id || cursor != 7 || !strings.HasPrefix(reason, "UNAVAILABLE ") || len(positions) != 32 {
				t.Errorf("closed says %s, cursor %d, %q, %v", got, cursor, reason, positions)
			}
			for p := range int64(32) {
				if want := fmt.Sprintf("%d=%d", p, next[p]); !slices.Contains(positions, want) {
					t.Errorf("the positions %v lack %s", positions, want)
				}
			}
			if _, err := u.Next(); err == nil {
				t.Error("the connection stays open")
			}
			s.Stop(t)

			s = s.Restart(t)
			u = e2e.NewSubscriber(t, s, proto)
			u.Subscribe(t, 1, append([]string{"EPSUB", "*", "FROM", "MAP"}, positions...)...)
			for range 13 {
				count(u.Message(t))
			}
			u.Silent(t)
			e2e.AppendTo(t, e2e.Dial(t, s.Addr), "stream-1", "live")
			count(u.Message(t))
		})
	}
}

// TestSubscribe_SlowReader: a subscriber that reads nothing while 50 MB are
// appended holds up neither the appender nor another subscriber, and gets
// everything once it reads.
func TestSubscribe_SlowReader(t *testing.T) {
	slowtest.Skip(t)
	const events, size = 5000, 10 << 10
	s := e2e.Start(t, "")
	w := e2e.Dial(t, s.Addr)
	slow, quick := e2e.NewSubscriber(t, s, "3"), e2e.NewSubscriber(t, s, "3")
	slow.Subscribe(t, 1, "ESUB", "a")
	quick.Subscribe(t, 1, "ESUB", "a")
	payload := strings.Repeat("x", size)
	follow := func(u *e2e.Subscriber, from, to int64) {
		t.Helper()
		for v := from; v < to; v++ {
			if d := u.Message(t); d.Version != v || d.Payload != payload {
				t.Fatalf("got version %d with %d bytes, want version %d", d.Version, len(d.Payload), v)
			}
		}
	}
	for from := 0; from < events; from += 100 {
		for range 100 {
			w.Add("EAPPEND", "a", "Made", "PAYLOAD", payload)
		}
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		for range 100 {
			if v, err := w.Next(); err != nil || v.IsError() {
				t.Fatalf("append: %v, %v", v, err)
			}
		}
		follow(quick, int64(from), int64(from+100))
	}
	follow(slow, 0, events)
	slow.Silent(t)
}

// TestRead_Blocks: the pull twin waits for events in both protocols, and is let go
// by a server that stops.
func TestRead_Blocks(t *testing.T) {
	s := e2e.Start(t, "")
	w := e2e.Dial(t, s.Addr)
	u := e2e.Dial(t, s.Addr)
	for version := range 3 {
		u.Add("EREAD", "a", "FROM", strconv.Itoa(version), "BLOCK", "0")
		if err := u.Flush(); err != nil {
			t.Fatal(err)
		}
		e2e.AppendTo(t, w, "a", strconv.Itoa(version))
		v, err := u.Next()
		if err != nil {
			t.Fatal(err)
		}
		events, more, err := e2e.Page(v)
		if err != nil || more || len(events) != 1 || events[0].Version != int64(version) {
			t.Fatalf("EREAD from %d: %v, %v, %v", version, events, more, err)
		}
	}
	// One write, so that the answer to PING says that the server has both.
	u.Add("PING")
	u.Add("EPREAD", "20", "FROM", "0", "BLOCK", "0")
	if err := u.Flush(); err != nil {
		t.Fatal(err)
	}
	if v, err := u.Next(); err != nil || v.Text() != "PONG" {
		t.Fatalf("PING: %v, %v", v, err)
	}
	s.Signal(syscall.SIGTERM)
	v, err := u.Next()
	if err != nil {
		t.Fatal(err)
	}
	if events, _, err := e2e.Page(v); err != nil || len(events) != 0 {
		t.Errorf("a server that stops answers a read that waits with %v, %v", events, err)
	}
	s.Stop(t)
}
