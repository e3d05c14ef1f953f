package session

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
)

// subscribed opens a subscription and returns its id and what came after the
// confirmation.
func (h *harness) subscribed(words ...string) (id, rest string) {
	h.T.Helper()
	out := h.Do(words...)
	id, _, _ = strings.Cut(strings.TrimPrefix(out, "+"), "\r\n")
	at := strings.Index(out, "+subscribe\r\n+"+id+"\r\n:")
	if len(id) != 36 || at < 0 {
		h.T.Fatalf("%q is answered with %q", words, out)
	}
	_, rest, _ = strings.Cut(out[at+len("+subscribe\r\n+"+id+"\r\n:"):], "\r\n")
	return id, rest
}

// cursors lists the cursors of the messages among frames, with their
// subscriptions' first letters if there are several.
func cursors(frames []string) string {
	var list []string
	for _, f := range frames {
		v, _, _ := resp3.Parse([]byte(f))
		if sessiontest.IsPush(v) && v.Elems[0].Text() == "message" {
			list = append(list, strconv.FormatInt(v.Elems[2].Int, 10))
		}
	}
	return strings.Join(list, " ")
}

func newSubscriber(t testing.TB, o commands.Options) *harness {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), o)
	h.Do("HELLO", "3")
	return h
}

// TestPush_BehindReply: nothing of a subscription comes before its reply, which
// waits for those of earlier commands.
func TestPush_BehindReply(t *testing.T) {
	h := newSubscriber(t, commands.Options{})
	h.Do("EAPPEND", "a", "Made")
	h.Input(sessiontest.OnWire("EGET", "550e8400-e29b-41d4-a716-446655440000") + sessiontest.OnWire("ESUB", "a", "FROM",
		"0"))
	if len(h.Store.Pending) != 2 {
		t.Fatalf("%d requests are pending, want both", len(h.Store.Pending))
	}
	h.Answer(1)
	if out := h.Take(); out != "" {
		t.Fatalf("before the earlier reply comes %q", out)
	}
	h.Answer(0)
	frames := h.Frames()
	if len(frames) != 4 || frames[0] != "_\r\n" || frames[1][0] != '+' || !strings.Contains(frames[2], "subscribe") ||
		!strings.Contains(frames[3], "message") {
		t.Errorf("got %q", frames)
	}
}

// TestPush_Protocol: pushes speak what the connection speaks at their place in
// the output.
func TestPush_Protocol(t *testing.T) {
	store := sessiontest.NewStore()
	h := newHarness(t, commands.Builtin(), store, commands.Options{})
	h.Do("PING")
	h.subscribed("ESUB", "a")
	push := func() string {
		t.Helper()
		h.elsewhere("EAPPEND", "a", "Made")
		for _, f := range h.Frames() {
			if strings.Contains(f, "+message") {
				return f[:2]
			}
		}
		t.Fatal("no push")
		return ""
	}
	if got := push(); got != "*4" {
		t.Errorf("in RESP2 a push begins with %q", got)
	}
	h.Do("RESET")
	h.Do("HELLO", "3")
	h.subscribed("ESUB", "a")
	if got := push(); got != ">4" {
		t.Errorf("in RESP3 a push begins with %q", got)
	}
	// HELLO 2 is run at once, and answered after the append: the push before
	// that answer is still in RESP3.
	h.Input(sessiontest.OnWire("EAPPEND", "a", "Made") + sessiontest.OnWire("HELLO", "2"))
	h.Settle()
	if frames := h.Frames(); len(frames) != 3 || !strings.HasPrefix(frames[0], ">4") ||
		!strings.HasPrefix(frames[2], "*24") {
		t.Errorf("around HELLO 2 come %.40q", frames)
	}
	cli := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
	cli.Do("COMMAND", "DOCS")
	if _, rest := cli.subscribed("ESUB", "a"); rest != "" {
		t.Errorf("after the confirmation comes %q", rest)
	}
	for _, f := range cli.framesOf(cli.Do("EAPPEND", "a", "Made")) {
		if strings.Contains(f, "+message") && !strings.HasPrefix(f, ">4") {
			t.Errorf("redis-cli gets %.20q", f)
		}
	}
}

func (h *harness) framesOf(out string) []string {
	h.T.Helper()
	h.Out = []byte(out)
	return h.Frames()
}

// TestPush_Closed: a node that stops tells each subscription how far it came.
func TestPush_Closed(t *testing.T) {
	h := newSubscriber(t, commands.Options{})
	for range 3 {
		h.Do("EAPPEND", "a", "Made")
	}
	one, _ := h.subscribed("ESUB", "a", "FROM", "1")
	two, _ := h.subscribed("ESUB", "a", "b", "FROM", "MAP", "a=0", "b=7")
	h.Input(sessiontest.OnWire("EREAD", "c", "FROM", "0", "BLOCK", "0"))
	h.Settle()
	if out := h.Take(); out != "" {
		t.Fatalf("a read that waits is answered with %q", out)
	}
	h.Step(actor.Event{Kind: actor.Stop})
	h.Settle()
	want := []string{
		">5\r\n+closed\r\n+" + one + "\r\n:3\r\n$34\r\nUNAVAILABLE the node is closing\r\n*1\r\n$3\r\na=3\r\n",
		">5\r\n+closed\r\n+" + two + "\r\n:3\r\n$34\r\nUNAVAILABLE the node is closing\r\n*2\r\n$3\r\na=3\r\n$3\r\nb=7\r\n",
		"%2\r\n+has_more\r\n#f\r\n+events\r\n*0\r\n",
	}
	for i := range want {
		want[i] = strings.ReplaceAll(want[i], "$34", "$"+strconv.Itoa(len("UNAVAILABLE the node is closing")))
	}
	got := h.Frames()
	if fmt.Sprint(got) != fmt.Sprint(want) || !h.Closed {
		t.Errorf("got %q, closed %v\nwant %q", got, h.Closed, want)
	}
	if len(h.Store.Follows) != 0 {
		t.Error("the store still follows")
	}
}

// TestPush_Ends: RESET and QUIT end subscriptions without a word, those that are
// being opened too; a client that closes its side is told.
func TestPush_Ends(t *testing.T) {
	h := newSubscriber(t, commands.Options{})
	h.subscribed("ESUB", "a")
	h.Input(sessiontest.OnWire("ESUB", "a") + sessiontest.OnWire("RESET"))
	h.Settle()
	if frames := h.Frames(); len(frames) != 3 || frames[2] != "+RESET\r\n" {
		t.Errorf("ESUB and RESET are answered with %q", frames)
	}
	if out := h.Do("EAPPEND", "a", "Made"); strings.Contains(out, "message") || len(h.Store.Follows) != 0 {
		t.Errorf("after RESET comes %q", out)
	}
	h.subscribed("ESUB", "a")
	if out := h.Do("QUIT"); out != "+OK\r\n" || !h.Closed || len(h.Store.Follows) != 0 {
		t.Errorf("QUIT is answered with %q, closed %v", out, h.Closed)
	}

	h = newSubscriber(t, commands.Options{})
	h.subscribed("ESUB", "a")
	h.Step(actor.Event{Kind: actor.Closed})
	if out := h.Take(); !strings.Contains(out, "+closed") || !strings.Contains(out, "closed its side") || !h.Closed {
		t.Errorf("a client that closes its side gets %q, closed %v", out, h.Closed)
	}
	h = newSubscriber(t, commands.Options{})
	h.subscribed("ESUB", "a")
	h.Input("*1\r\n$x\r\n")
	frames := h.Frames()
	if len(frames) != 2 || frames[0][0] != '-' || !strings.Contains(frames[1], "+closed") || !h.Closed {
		t.Errorf("bytes that are not RESP get %q, closed %v", frames, h.Closed)
	}
}

// TestPush_Crowded: a client that reads nothing is pushed half of the output, so
// that its commands find room, and the rest once it reads; two subscriptions
// share the room.
func TestPush_Crowded(t *testing.T) {
	h := newSubscriber(t, commands.Options{OutputMax: 2000})
	for range 10 {
		h.Do("EAPPEND", "a", "Made", "PAYLOAD", "0123456789")
	}
	h.Stuck = true
	_, all := h.subscribed("ESUB", "a", "FROM", "0")
	if unsent := h.s.Usage().Unsent; unsent < 1000 || unsent > 1600 {
		t.Fatalf("%d bytes are pushed to a client that reads nothing, want the half of 2000 and one push", unsent)
	}
	_, rest := h.subscribed("EPSUB", "*", "FROM", "0")
	if rest != "" {
		t.Errorf("a second subscription is pushed %.60q into the other half", rest)
	}
	if out := h.Do("PING"); out != "+PONG\r\n" {
		t.Errorf("PING of a client that reads nothing is answered with %q", out)
	}
	for h.s.Usage().Unsent > 0 {
		if unsent := h.s.Usage().Unsent; unsent > 2000 {
			t.Errorf("%d bytes are unsent", unsent)
		}
		h.Step(actor.Event{Kind: actor.Sent, Token: uint64(h.s.Usage().Unsent)})
	}
	if got := strings.Count(all+h.Take(), "+message"); got != 20 {
		t.Errorf("%d pushes came when the client read on, want 20", got)
	}
}

// A resumed subscription may have nothing more to push, so the others can't wait for further output to be sent.
func TestPush_AllBlockedSubscriptionsUseTheRoom(t *testing.T) {
	h := newSubscriber(t, commands.Options{OutputMax: 8000})
	h.Do("EAPPEND", "large", "Made", "PAYLOAD", strings.Repeat("x", 4000))
	h.Do("EAPPEND", "small", "Made")
	h.Stuck = true
	h.subscribed("ESUB", "large", "FROM", "0")
	for range 3 {
		if _, rest := h.subscribed("ESUB", "small", "FROM", "0"); rest != "" {
			t.Fatalf("%.60q is pushed without room", rest)
		}
	}
	h.Step(actor.Event{Kind: actor.Sent, Token: uint64(h.s.Usage().Unsent)})
	if got := strings.Count(h.Take(), "+message"); got != 3 {
		t.Errorf("%d pushes came when there was room for all 3", got)
	}
}

// TestPush_Window: no more than the window is under way, whatever is
// acknowledged.
func TestPush_Window(t *testing.T) {
	h := newSubscriber(t, commands.Options{})
	for range 10 {
		h.Do("EAPPEND", "a", "Made")
	}
	id, rest := h.subscribed("ESUB", "a", "FROM", "2", "WINDOW", "3")
	f := func(got, want string) {
		t.Helper()
		if got := cursors(h.framesOf(got)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(rest, "2 3 4")
	f(h.Do("EACK", id, "1"), "") // before the first
	f(h.Do("EACK", id, "2"), "5")
	f(h.Do("EACK", id, "2"), "")
	f(h.Do("EACK", id, "99"), "6 7 8") // beyond: 5 was the last delivered
	f(h.Do("EACK", id, "3"), "")
	f(h.Do("EACK", id, "18446744073709551615"), "9")
	list, rest := h.subscribed("ESUB", "a", "b", "FROM", "2", "WINDOW", "2")
	f(rest, "0 1")
	f(h.Do("EACK", list, "0"), "2")
	f(h.Do("EUNSUB", list), "")
	f(h.Do("EAPPEND", "b", "Made"), "")
}

// TestSubscribe_Limit: a connection may have so many, and gets the room of those
// that it ended.
func TestSubscribe_Limit(t *testing.T) {
	h := newSubscriber(t, commands.Options{Subscriptions: 2})
	first, _ := h.subscribed("ESUB", "a")
	h.subscribed("ESUB", "b")
	if out := h.Do("ESUB", "c"); !strings.HasPrefix(out, "-BUSY a connection may have 2 subscriptions") {
		t.Errorf("the third is answered with %q", out)
	}
	h.Do("EUNSUB", first)
	h.Store.Fail = sessiontest.Failures["unavailable"]
	if out := h.Do("ESUB", "c"); !strings.HasPrefix(out, "-UNAVAILABLE") {
		t.Errorf("got %q", out)
	}
	h.subscribed("ESUB", "c")
}

func TestClientInfo_CountsBuffers(t *testing.T) {
	h := newSubscriber(t, commands.Options{})
	read, ping, info := sessiontest.OnWire("ESVER", "a"), sessiontest.OnWire("PING"), sessiontest.OnWire("CLIENT", "INFO")
	h.Input(read + ping + info + ping)
	h.Settle()
	size, pong := len(read+ping+info), len("+PONG\r\n")
	want := fmt.Sprintf(" multi=-1 qbuf=%d qbuf-free=0 argv-mem=%d obl=0 oll=2 omem=%d tot-mem=%d cmd=client|info\n",
		len(ping), size, pong, len(ping)+size+pong)
	if got := h.Take(); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}
