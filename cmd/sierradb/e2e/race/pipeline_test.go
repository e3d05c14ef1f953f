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

// TestSubscribe_AckBehindBlockedRead: a read that waits for events holds up the
// replies after it, but neither the acknowledgements after it nor pushes. RESP2 has no
// such reads beside a subscription.
func TestSubscribe_AckBehindBlockedRead(t *testing.T) {
	s := e2e.Start(t, "")
	w := e2e.Dial(t, s.Addr)
	for i := range 10 {
		e2e.AppendTo(t, w, "a", strconv.Itoa(i))
	}
	u := e2e.NewSubscriber(t, s, "3")
	id := u.Subscribe(t, 1, "ESUB", "a", "FROM", "0", "WINDOW", "1")
	u.Add("EREAD", "nobody", "FROM", "0", "BLOCK", "0")
	for v := range int64(10) {
		if d := u.Message(t); d.Version != v {
			t.Fatalf("got %v, want version %d", d, v)
		}
		u.Add("EACK", id, strconv.FormatInt(v, 10))
		if err := u.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	e2e.AppendTo(t, w, "nobody", "somebody")
	events, _, err := e2e.Page(u.Reply(t))
	if err != nil || len(events) != 1 || events[0].Payload != "somebody" {
		t.Errorf("the read that waited: %v, %v", events, err)
	}
	for range 10 {
		if v := u.Reply(t); v.Text() != "OK" {
			t.Errorf("EACK after the read: %v", v)
		}
	}
	u.Silent(t)
}

// TestSubscribe_EndIsFinal: once EUNSUB or RESET is answered nothing more comes of
// a subscription, however much of it was on its way.
func TestSubscribe_EndIsFinal(t *testing.T) {
	slowtest.Skip(t)
	s := e2e.Start(t, "")
	w := e2e.Dial(t, s.Addr)
	payload := strings.Repeat("x", 1000)
	for range 3000 {
		w.Add("EAPPEND", "a", "Made", "PAYLOAD", payload)
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	for range 3000 {
		if v, err := w.Next(); err != nil || v.IsError() {
			t.Fatalf("append: %v, %v", v, err)
		}
	}
	u := e2e.NewSubscriber(t, s, "3")
	cut := 0
	for i := range 60 {
		id := u.Subscribe(t, 1, "ESUB", "a", "FROM", "0")
		for v := range int64(i) {
			if d := u.Message(t); d.ID != id || d.Version != v {
				t.Fatalf("got %v, want version %d", d, v)
			}
		}
		if i%2 == 0 {
			u.Ask(t, "EUNSUB", id)
		} else {
			u.Ask(t, "RESET")
			u.Must(t, "HELLO", "3")
		}
		for n, v := range u.Pushes {
			if d, err := e2e.DeliveryFrom(v); err != nil || d.ID != id || d.Version != int64(i+n) {
				t.Fatalf("before the end came %v, %v, want version %d", d, err, i+n)
			}
		}
		if i+len(u.Pushes) < 3000 {
			cut++
		}
		u.Pushes = nil
		u.Silent(t)
	}
	if cut == 0 {
		t.Error("each subscription came to its end before it was ended")
	}
}

// TestSubscribe_ResetBehindIt: a RESET in the same write as the command leaves no
// subscription, and its reply comes after the confirmation.
func TestSubscribe_ResetBehindIt(t *testing.T) {
	s := e2e.Start(t, "")
	e2e.AppendTo(t, e2e.Dial(t, s.Addr), "a", "0")
	u := e2e.NewSubscriber(t, s, "3")
	u.Add("EPSUB", "*", "FROM", "0")
	u.Add("RESET")
	u.Add("PING")
	if err := u.Flush(); err != nil {
		t.Fatal(err)
	}
	id := u.Reply(t).Text()
	if v := u.Push(t); v.Elems[0].Text() != "subscribe" || v.Elems[1].Text() != id {
		t.Errorf("after the reply %s comes %v, want the confirmation", id, v)
	}
	for _, want := range []string{"RESET", "PONG"} {
		if v := u.Reply(t); v.Text() != want {
			t.Errorf("got %v, want %s", v, want)
		}
	}
	e2e.AppendTo(t, e2e.Dial(t, s.Addr), "a", "1")
	u.Silent(t)
	if v, err := u.Do("EACK", id, "0"); err != nil || !strings.HasPrefix(v.Text(), "NOTFOUND ") {
		t.Errorf("EACK of a subscription that RESET ended: %v, %v", v, err)
	}
}

// TestSubscribe_ClosedBehindFullOutput: a server that stops while a subscriber has
// not read what was sent tells it the end after that, and where to go on.
func TestSubscribe_ClosedBehindFullOutput(t *testing.T) {
	slowtest.Skip(t)
	const events, size = 3000, 10 << 10
	s := e2e.Start(t, "")
	w := e2e.Dial(t, s.Addr)
	payload := strings.Repeat("x", size)
	for range events / 100 {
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
	}
	u := e2e.NewSubscriber(t, s, "3")
	id := u.Subscribe(t, 1, "ESUB", "a", "FROM", "0")
	u.Message(t) // the output is filling
	s.Signal(syscall.SIGTERM)
	for { // the server takes no more connections once it has begun to stop
		c, err := e2e.DialTo(s.Addr)
		if err != nil {
			break
		}
		c.Close()
	}
	next := int64(1)
	for {
		v := u.Push(t)
		if v.Elems[0].Text() == "closed" {
			u.Pushes = append(u.Pushes, v)
			break
		}
		if d, err := e2e.DeliveryFrom(v); err != nil || d.Version != next {
			t.Fatalf("got version %d, %v, want %d", d.Version, err, next)
		}
		next++
	}
	got, cursor, reason, positions := u.Closed(t)
	if got != id || cursor != next || !strings.HasPrefix(reason, "UNAVAILABLE ") ||
		!slices.Equal(positions, []string{fmt.Sprintf("a=%d", next)}) {
		t.Errorf("after version %d closed says %s, cursor %d, %q, %v", next-1, got, cursor, reason, positions)
	}
	if next == events {
		t.Error("everything was sent before the server stopped")
	}
	s.Stop(t)

	s = s.Restart(t)
	u = e2e.NewSubscriber(t, s, "3")
	u.Subscribe(t, 1, append([]string{"ESUB", "a", "FROM", "MAP"}, positions...)...)
	for ; next < events; next++ {
		if d := u.Message(t); d.Version != next || d.Payload != payload {
			t.Fatalf("got version %d, want %d", d.Version, next)
		}
	}
	u.Silent(t)
}
