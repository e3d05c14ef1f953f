package commands

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/lending"
)

// TestSession_BorrowsForItsPipeline: a session with all of its free commands in flight borrows for more
// until they fit, and each time for something. With little memory of its own, what it aims at may be less than a longer
// pipeline takes.
func TestSession_BorrowsForItsPipeline(t *testing.T) {
	const commands = 2 * callsFree
	h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true, FreeBytes: 1500})
	h.input(strings.Repeat(onWire("EAPPEND", "orders", "Made"), commands))
	for asked := 1; len(h.loans) > 0; asked++ {
		loan := h.loans[0]
		if loan.Most <= 0 || asked > 10 {
			t.Fatalf("loan %d is for up to %d bytes, with %d commands in flight", asked, loan.Most, len(h.store.pending))
		}
		h.loans = h.loans[1:]
		loan.Granted = loan.Most
		h.step(actor.Event{Kind: lending.LoanReply, Body: loan})
	}
	if got := len(h.store.pending); got != commands {
		t.Errorf("%d commands are in flight, expected %d", got, commands)
	}
}

// TestSession_RecalledWhileItWaits: others wait for memory for as long as the session waits for its reply. That
// is not the fault of the client, who then has time to read it.
func TestSession_RecalledWhileItWaits(t *testing.T) {
	h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true, FreeBytes: 1500})
	long := onWire("ECHO", strings.Repeat("x", 5000))
	h.input(onWire("ESVER", "orders") + long[:3000]) // the long reply follows that of the read
	if len(h.loans) != 1 {
		t.Fatalf("%d loans for a long command, expected 1", len(h.loans))
	}
	h.loans[0].Granted = h.loans[0].Least
	h.step(actor.Event{Kind: lending.LoanReply, Body: h.loans[0]})
	h.input(long[3000:])
	recall := func(times int) {
		for range times {
			h.env.Now += 500 * actor.Millisecond
			h.step(actor.Event{Kind: lending.LoanRecall})
		}
	}
	recall(10)
	h.stuck = true
	h.answer(0)
	recall(1)
	if h.aborted {
		t.Fatal("the connection ended when its reply was just made")
	}
	recall(5)
	if !h.aborted {
		t.Error("a client that reads nothing keeps what others wait for")
	}
}

// TestSession_PutOffBehindAWait: a read whose reply lacks memory is done again when there is some, although a later
// one waits for events meanwhile. That wait may last for ever.
func TestSession_PutOffBehindAWait(t *testing.T) {
	store := newFakeStore()
	newHarness(t, Builtin(), store, Options{}).do("EAPPEND", "orders", "Made", "PAYLOAD", strings.Repeat("x", 3000))
	h := newHarness(t, Builtin(), store, Options{Budget: true, FreeBytes: 1500, OutputMax: 4000})
	h.do("ESCAN", "none", "-", "+") // from now on, replies are expected to be small
	h.input(onWire("ESCAN", "orders", "-", "+") + onWire("ESCAN", "orders", "-", "+") + onWire("EREAD", "none", "FROM",
		"0", "BLOCK", "0"))
	if len(store.pending) != 3 {
		t.Fatalf("%d reads are under way, expected 3", len(store.pending))
	}
	h.settle()
	for len(h.loans) > 0 {
		loan := h.loans[0]
		h.loans = h.loans[1:]
		loan.Granted = loan.Most
		h.step(actor.Event{Kind: lending.LoanReply, Body: loan})
		h.settle()
	}
	if got := len(h.frames()); got != 2 {
		t.Errorf("%d reads are answered, expected 2", got)
	}
}

// TestSession_PushWaitsForItsLoan: a further event makes the store offer the large one again while the loan is only
// asked for.
func TestSession_PushWaitsForItsLoan(t *testing.T) {
	store := newFakeStore()
	h := newHarness(t, Builtin(), store, Options{Budget: true, FreeBytes: 1500})
	h.do("HELLO", "3")
	h.subscribed("ESUB", "orders")
	h.elsewhere("EAPPEND", "orders", "Made", "PAYLOAD", strings.Repeat("x", 5000))
	h.elsewhere("EAPPEND", "orders", "Sent")
	if out := h.take(); out != "" || len(h.loans) != 1 {
		t.Fatalf("%d bytes are pushed without memory, and %d loans are asked for", len(out), len(h.loans))
	}
	if h.loans[0].Leaves <= leaves[forReply] {
		t.Error("a push may take the memory that replies and commands need")
	}
	h.loans[0].Granted = h.loans[0].Most
	h.step(actor.Event{Kind: lending.LoanReply, Body: h.loans[0]})
	h.settle()
	if len(h.frames()) != 2 {
		t.Error("the events are not pushed when the loan is granted")
	}
}

// TestSession_RecalledWithFreshOutput: on a busy node, a recall may come late, and in one batch with an answer. The
// client can't have read that reply yet.
func TestSession_RecalledWithFreshOutput(t *testing.T) {
	s := NewSession(Builtin(), newFakeStore(), Options{Budget: true})
	s.env = &actor.Env{Hooks: actor.NoHooks{}}
	s.lent = 1000
	s.recall()
	s.env.Now += 10 * actor.Second
	s.pushWritten([]byte("+OK\r\n"))
	s.recall()
	if s.env.Out.Abort {
		t.Error("the connection ends for a reply that was never sent")
	}
}

// waitingPush returns a session whose subscription has asked for the memory of the first of some large events.
func waitingPush(t *testing.T, sizes ...int) (h *harness, id string) {
	h = newHarness(t, Builtin(), newFakeStore(), Options{Budget: true, FreeBytes: 1500})
	h.do("HELLO", "3")
	id, _ = h.subscribed("ESUB", "large")
	h.subscribed("ESUB", "other")
	for _, n := range sizes {
		h.elsewhere("EAPPEND", "large", "Made", "PAYLOAD", strings.Repeat("x", n))
	}
	if len(h.loans) != 1 {
		t.Fatalf("%d loans are asked for, expected 1", len(h.loans))
	}
	return h, id
}

// lend answers the last request for a loan.
func (h *harness) lend(n int64, recalled bool) {
	loan := h.loans[len(h.loans)-1]
	loan.Granted, loan.Recalled = n, recalled
	h.step(actor.Event{Kind: lending.LoanReply, Body: loan})
}

func TestSession_SmallPushPassesWaitingOne(t *testing.T) {
	h, _ := waitingPush(t, 5000)
	h.elsewhere("EAPPEND", "other", "Made")
	if got := h.frames(); len(got) != 1 || !strings.Contains(got[0], "other") {
		t.Errorf("pushed while the large event waits: %q", got)
	}
	h.lend(h.loans[0].Least, true)
	if len(h.frames()) != 1 || len(h.loans) != 1 {
		t.Error("the large event is not pushed with its loan")
	}
}

// TestSession_UnsubscribingWithdrawsTheLoan: the next subscription that lacks memory can then ask for it.
func TestSession_UnsubscribingWithdrawsTheLoan(t *testing.T) {
	h, id := waitingPush(t, 5000)
	h.elsewhere("EAPPEND", "other", "Made", "PAYLOAD", strings.Repeat("x", 5000))
	h.do("EUNSUB", id)
	if h.withdrawals != 1 {
		t.Fatalf("%d withdrawals, expected 1", h.withdrawals)
	}
	h.lend(0, true)
	if len(h.loans) != 2 || h.take() != "" {
		t.Fatalf("%d loans are asked for, expected a second one before any push", len(h.loans))
	}
	h.lend(h.loans[1].Least, true)
	if len(h.frames()) != 1 {
		t.Error("the other subscription does not go on")
	}
}

// TestSession_GrantedPushIsRead: the loan was for the size of the event, and its frame in the log is larger.
func TestSession_GrantedPushIsRead(t *testing.T) {
	h, _ := waitingPush(t, 5000)
	s := h.s
	s.env, s.loanFor, s.lent = &h.env, forNothing, int(h.loans[0].Least)
	s.setRoom()
	if u := s.pushFor; !u.Expects(s.pushSize) || s.loanFor != forNothing || !s.isGranted(u) {
		t.Error("the subscription asks again for the memory that it has got")
	}
}

// TestSession_PushAsksAgainWhenGranted: a request that is made while a loan is used remains that subscription's.
func TestSession_PushAsksAgainWhenGranted(t *testing.T) {
	h, _ := waitingPush(t, 5000)
	h.s.pushSize, h.loans[0].Least = 2000, 500 // as if a smaller event had been next
	h.lend(500, false)
	if len(h.loans) != 2 || h.s.pushFor == nil {
		t.Fatalf("%d loans are asked for; for a subscription: %v", len(h.loans), h.s.pushFor != nil)
	}
	h.lend(h.loans[1].Least, true)
	if len(h.frames()) != 1 {
		t.Error("the event is not pushed with the second loan")
	}
}

// A transaction waits for the memory of its events once, however it arrives, and even if others wait for that memory.
// The commands around it keep their order.
func TestSession_BorrowsForParsedEvents(t *testing.T) {
	const events = 200
	words := append([]string{"EMAPPEND", "{k}"}, slices.Repeat([]string{"k", "E"}, events)...)
	for _, command := range []string{onWire(words...), "\r\n" + lines(strings.Join(words, " "))} {
		for _, piece := range []int{1, 700, 1 << 20} {
			for _, isRecalled := range []bool{false, true} {
				h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true, FreeBytes: 1500})
				input := lines("ECHO first") + command + lines("ECHO last")
				answered := 0
				for p := range slices.Chunk([]byte(input), piece) {
					h.input(string(p))
					for ; answered < len(h.loans) && answered < 20; answered++ {
						h.lend(h.loans[answered].Least, isRecalled)
					}
				}
				if len(h.store.pending) != 1 || h.s.lent < (events-1)*parsedSize {
					t.Fatalf("%d appends are under way with %d borrowed bytes", len(h.store.pending), h.s.lent)
				}
				h.settle()
				got := h.frames()
				if len(got) != 3 || !strings.Contains(got[0], "first") || !strings.Contains(got[2], "last") {
					t.Errorf("the replies are %.80q", got)
				}
				if h.consumed != len(input) || h.s.held() != 0 {
					t.Errorf("%d of %d bytes are consumed, and %d still count", h.consumed, len(input), h.s.held())
				}
			}
		}
	}
}

// Only the first of a series of transactions costs a loan and a second parse.
func TestSession_KeepsTheLoanForParsedEvents(t *testing.T) {
	h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true})
	command := lines("EMAPPEND {k}" + strings.Repeat(" k E", 1000))
	h.input(command)
	h.lend(h.loans[0].Least, false)
	h.settle()
	h.input(command)
	if len(h.loans) != 1 || len(h.store.pending) != 1 {
		t.Errorf("%d appends are under way after %d loans", len(h.store.pending), len(h.loans))
	}
}

// Searches run side by side if the budget has memory for them, and else one after the other.
func TestSession_BorrowsForSearches(t *testing.T) {
	const searches = 6
	for _, hasMemory := range []bool{true, false} {
		h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true, FreeBytes: 600})
		h.s.expectedReply = 5
		h.input(strings.Repeat(lines("EGET 00000000-0000-4000-8000-000000000001"), searches))
		for _, ev := range h.store.pending { // the partition that the id names lacks the event
			if h.s.allowsSearch(ev.Body.(*event.Query), 0) {
				t.Fatal("a search begins without a loan")
			}
		}
		for range searches {
			h.answer(0)
		}
		most := 0
		for answered := 0; answered < len(h.loans) || len(h.store.pending) > 0; {
			switch {
			case answered == len(h.loans):
				most = max(most, len(h.store.pending))
				h.answer(0)
				continue
			case hasMemory:
				h.lend(h.loans[answered].Most, false)
			default:
				h.lend(h.loans[answered].Least, false)
			}
			answered++
		}
		if got := len(h.frames()); got != searches || hasMemory && most != searches || !hasMemory && most != 1 {
			t.Errorf("with memory: %t; %d searches are answered, and %d ran at once", hasMemory, got, most)
		}
	}
}

// A listing begins with the memory for a short list.
func TestSession_BorrowsForALongListing(t *testing.T) {
	h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true, FreeBytes: 600})
	h.input(lines("ESTREAMS COUNT 1000"))
	h.lend(h.loans[0].Least, false)
	if q := h.store.pending[0].Body.(*event.Query); h.s.allowsSearch(q, 1000) {
		t.Fatalf("the store may list 1000 streams with a loan of %d bytes", h.s.lent)
	}
	h.answer(0)
	h.lend(h.loans[1].Least, false)
	if q := h.store.pending[0].Body.(*event.Query); !h.s.hasMissed(q) || !h.s.allowsSearch(q, 1000) {
		t.Errorf("the listing can't go on with a loan of %d bytes", h.s.lent)
	}
}

// The first lookup of an EGET may miss when its client is gone, and the session has dropped its pipeline.
func TestSession_AllowsNoSearchAfterItsEnd(t *testing.T) {
	h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true})
	h.input(lines("EGET 00000000-0000-4000-8000-000000000001"))
	q := h.store.pending[0].Body.(*event.Query)
	h.step(actor.Event{Kind: actor.Closed, Err: io.ErrClosedPipe})
	if h.s.allowsSearch(q, 0) {
		t.Error("the store may search all buckets for nobody")
	}
}

func TestSession_CountsACommandThatIsPutBackOnce(t *testing.T) {
	h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true})
	command := lines("EMAPPEND {k}" + strings.Repeat(" k E", 1000))
	h.s.Step(&h.env, &actor.Event{Kind: actor.Input, Body: []byte(command)}) // a Flush would reset the count
	if h.s.reader.Wants() == 0 || h.s.meter.Pending.BytesIn != 0 {
		t.Errorf("%d bytes count as received, and the command wants %d", h.s.meter.Pending.BytesIn, h.s.reader.Wants())
	}
}

// The store keeps the lookups of earlier searches, which only the session's loan covers.
func TestSession_RecallFreesWhatTheStoreKeeps(t *testing.T) {
	h := newHarness(t, Builtin(), newFakeStore(), Options{Budget: true, FreeBytes: 600})
	h.input(lines("ESTREAMS"))
	h.lend(h.loans[0].Most, false)
	h.settle()
	h.step(actor.Event{Kind: lending.LoanRecall})
	if h.s.lent != 0 || h.store.idled != 1 {
		t.Errorf("%d bytes stay lent, and the store was told %d times to free its memory", h.s.lent, h.store.idled)
	}
}

// Many sessions may parse at once, so none may allocate the events of a transaction before it has their memory.
func TestSession_AllocatesNoEventsBeforeTheirLoan(t *testing.T) {
	const events = 10_000
	var packed []byte
	for n := range events {
		packed = fmt.Appendf(packed, "\x01a\x01E%016d\x00\x00\x00\x00\x00", n)
	}
	for name, words := range map[string][]string{
		"plain":  slices.Concat([]string{"EMAPPEND", "{a}"}, slices.Repeat([]string{"a", "E"}, events)),
		"packed": {"EMAPPEND", "PACKED", "{a}", string(packed)},
	} {
		var parsed []*emappend
		module := EMAppend
		module.New = func() Command {
			parsed = append(parsed, new(emappend))
			return parsed[len(parsed)-1]
		}
		set := *Builtin()
		i, _ := set.find([]byte("EMAPPEND"))
		set.modules = slices.Clone(set.modules)
		set.modules[i] = module
		h := newHarness(t, &set, newFakeStore(), Options{Budget: true})
		h.input(onWire(words...))
		for answered := 0; answered < len(h.loans); answered++ {
			h.lend(h.loans[answered].Least, false)
		}
		if len(parsed) != 2 || len(h.store.pending) != 1 || len(parsed[1].events) != events {
			t.Fatalf("%s: it is parsed %d times, and %d appends are under way", name, len(parsed), len(h.store.pending))
		}
		if early := cap(parsed[0].events); early > events/10 {
			t.Errorf("%s: %d events are allocated before their loan", name, early)
		}
	}
}
