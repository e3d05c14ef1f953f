package e2e

import (
	"fmt"
	"testing"

	"sierradb/commands/resp3"
)

// A Subscriber is a connection that keeps replies and pushes apart.
type Subscriber struct {
	*Conn
	Pushes []resp3.Value // that came before a reply which was waited for
}

// A Delivery is one message push.
type Delivery struct {
	ID     string
	Cursor int64
	Stored
}

// isPush says whether a frame is a push; in RESP2 it is an array that begins with
// a word of its own.
func isPush(v resp3.Value) bool {
	if v.Kind == resp3.KindPush {
		return true
	}
	if v.Kind != resp3.KindArray || len(v.Elems) < 3 || v.Elems[0].Kind != resp3.KindSimple {
		return false
	}
	kind := v.Elems[0].Text()
	return kind == "message" || kind == "subscribe" || kind == "closed"
}

// NewSubscriber connects with a version of the protocol.
func NewSubscriber(t *testing.T, s *Server, proto string) *Subscriber {
	t.Helper()
	u := &Subscriber{Conn: Dial(t, s.Addr)}
	u.Must(t, "HELLO", proto)
	return u
}

// Reply returns the next frame that is no push.
func (u *Subscriber) Reply(t *testing.T) resp3.Value {
	t.Helper()
	for {
		v, err := u.Next()
		if err != nil {
			t.Fatal(err)
		}
		if !isPush(v) {
			return v
		}
		u.Pushes = append(u.Pushes, v)
	}
}

// Push returns the next push.
func (u *Subscriber) Push(t *testing.T) resp3.Value {
	t.Helper()
	if len(u.Pushes) > 0 {
		v := u.Pushes[0]
		u.Pushes = u.Pushes[1:]
		return v
	}
	v, err := u.Next()
	if err != nil {
		t.Fatal(err)
	}
	if !isPush(v) {
		t.Fatalf("got %v, want a push", v)
	}
	return v
}

// Ask sends a command and returns its reply, past the pushes before it.
func (u *Subscriber) Ask(t *testing.T, args ...string) resp3.Value {
	t.Helper()
	u.Add(args...)
	if err := u.Flush(); err != nil {
		t.Fatal(err)
	}
	v := u.Reply(t)
	if v.IsError() {
		t.Fatalf("%.200q: got %v", args, v)
	}
	return v
}

// Subscribe begins a subscription and returns its id. The n-th of a connection
// is confirmed as such, directly after the reply.
func (u *Subscriber) Subscribe(t *testing.T, n int, args ...string) string {
	t.Helper()
	id := u.Ask(t, args...).Text()
	v, err := u.Next()
	if err != nil {
		t.Fatal(err)
	}
	if !isPush(v) || len(v.Elems) != 3 || v.Elems[0].Text() != "subscribe" || v.Elems[1].Text() != id ||
		v.Elems[2].Int != int64(n) {
		t.Fatalf("%q: after the reply %s comes %v, want the confirmation of subscription %d", args, id, v, n)
	}
	return id
}

// Message returns the next push, which has to be an event.
func (u *Subscriber) Message(t *testing.T) Delivery {
	t.Helper()
	d, err := DeliveryFrom(u.Push(t))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func DeliveryFrom(v resp3.Value) (d Delivery, err error) {
	if len(v.Elems) != 4 || v.Elems[0].Text() != "message" || v.Elems[1].Kind != resp3.KindSimple ||
		v.Elems[2].Kind != resp3.KindInt {
		return d, fmt.Errorf("got %v, want a message", v)
	}
	d.ID, d.Cursor = v.Elems[1].Text(), v.Elems[2].Int
	d.Stored, err = StoredFrom(v.Elems[3])
	return d, err
}

// Closed returns the next push, which has to be the end of a subscription.
func (u *Subscriber) Closed(t *testing.T) (id string, cursor int64, reason string, positions []string) {
	t.Helper()
	v := u.Push(t)
	if len(v.Elems) != 5 || v.Elems[0].Text() != "closed" {
		t.Fatalf("got %v, want a closed", v)
	}
	for _, p := range v.Elems[4].Elems {
		positions = append(positions, p.Text())
	}
	return v.Elems[1].Text(), v.Elems[2].Int, v.Elems[3].Text(), positions
}

// Silent says that nothing was pushed up to now: what the server sends to this
// connection comes in order.
func (u *Subscriber) Silent(t *testing.T) {
	t.Helper()
	u.Ask(t, "PING")
	if len(u.Pushes) > 0 {
		t.Fatalf("%d pushes came, want none: %v", len(u.Pushes), u.Pushes[0])
	}
}

// AppendTo appends an event without options.
func AppendTo(t *testing.T, c *Conn, stream, payload string) {
	t.Helper()
	c.Must(t, "EAPPEND", stream, "Made", "PAYLOAD", payload)
}
