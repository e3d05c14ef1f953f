package session

import (
	"io"
	"slices"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/lending"
)

// TestSession_BorrowsForItsPipeline: a session with all of its free commands in flight borrows for more
// until they fit, and each time for something. With little memory of its own, what it aims at may be less than a longer
// pipeline takes.
func TestSession_BorrowsForItsPipeline(t *testing.T) {
	const depth = 2 * callsFree
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true, FreeBytes: 1500})
	h.Input(strings.Repeat(sessiontest.OnWire("EAPPEND", "orders", "Made"), depth))
	for asked := 1; len(h.Loans) > 0; asked++ {
		loan := h.Loans[0]
		if loan.Most <= 0 || asked > 10 {
			t.Fatalf("loan %d is for up to %d bytes, with %d commands in flight", asked, loan.Most, len(h.Store.Pending))
		}
		h.Loans = h.Loans[1:]
		loan.Granted = loan.Most
		h.Step(actor.Event{Kind: lending.LoanReply, Body: loan})
	}
	if got := len(h.Store.Pending); got != depth {
		t.Errorf("%d commands are in flight, expected %d", got, depth)
	}
}

// TestSession_RecalledWhileItWaits: others wait for memory for as long as the session waits for its reply. That
// is not the fault of the client, who then has time to read it.
func TestSession_RecalledWhileItWaits(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true, FreeBytes: 1500})
	long := sessiontest.OnWire("ECHO", strings.Repeat("x", 5000))
	h.Input(sessiontest.OnWire("ESVER", "orders") + long[:3000]) // the long reply follows that of the read
	if len(h.Loans) != 1 {
		t.Fatalf("%d loans for a long command, expected 1", len(h.Loans))
	}
	h.Loans[0].Granted = h.Loans[0].Least
	h.Step(actor.Event{Kind: lending.LoanReply, Body: h.Loans[0]})
	h.Input(long[3000:])
	recall := func(times int) {
		for range times {
			h.Env.Now += 500 * actor.Millisecond
			h.Step(actor.Event{Kind: lending.LoanRecall})
		}
	}
	recall(10)
	h.Stuck = true
	h.Answer(0)
	recall(1)
	if h.Aborted {
		t.Fatal("the connection ended when its reply was just made")
	}
	recall(5)
	if !h.Aborted {
		t.Error("a client that reads nothing keeps what others wait for")
	}
}

// TestSession_PutOffBehindAWait: a read whose reply lacks memory is done again when there is some, although a later
// one waits for events meanwhile. That wait may last for ever.
func TestSession_PutOffBehindAWait(t *testing.T) {
	store := sessiontest.NewStore()
	newHarness(t, commands.Builtin(), store, commands.Options{}).Do("EAPPEND", "orders", "Made", "PAYLOAD",
		strings.Repeat("x", 3000))
	h := newHarness(t, commands.Builtin(), store, commands.Options{Budget: true, FreeBytes: 1500, OutputMax: 4000})
	h.Do("ESCAN", "none", "-", "+") // from now on, replies are expected to be small
	h.Input(sessiontest.OnWire("ESCAN", "orders", "-", "+") + sessiontest.OnWire("ESCAN", "orders", "-",
		"+") + sessiontest.OnWire("EREAD", "none", "FROM",
		"0", "BLOCK", "0"))
	if len(store.Pending) != 3 {
		t.Fatalf("%d reads are under way, expected 3", len(store.Pending))
	}
	h.Settle()
	for len(h.Loans) > 0 {
		loan := h.Loans[0]
		h.Loans = h.Loans[1:]
		loan.Granted = loan.Most
		h.Step(actor.Event{Kind: lending.LoanReply, Body: loan})
		h.Settle()
	}
	if got := len(h.Frames()); got != 2 {
		t.Errorf("%d reads are answered, expected 2", got)
	}
}

// TestSession_PushWaitsForItsLoan: a further event makes the store offer the large one again while the loan is only
// asked for.
func TestSession_PushWaitsForItsLoan(t *testing.T) {
	store := sessiontest.NewStore()
	h := newHarness(t, commands.Builtin(), store, commands.Options{Budget: true, FreeBytes: 1500})
	h.Do("HELLO", "3")
	h.subscribed("ESUB", "orders")
	h.elsewhere("EAPPEND", "orders", "Made", "PAYLOAD", strings.Repeat("x", 5000))
	h.elsewhere("EAPPEND", "orders", "Sent")
	if out := h.Take(); out != "" || len(h.Loans) != 1 {
		t.Fatalf("%d bytes are pushed without memory, and %d loans are asked for", len(out), len(h.Loans))
	}
	if h.Loans[0].Leaves <= leaves[forReply] {
		t.Error("a push may take the memory that replies and commands need")
	}
	h.Loans[0].Granted = h.Loans[0].Most
	h.Step(actor.Event{Kind: lending.LoanReply, Body: h.Loans[0]})
	h.Settle()
	if len(h.Frames()) != 2 {
		t.Error("the events are not pushed when the loan is granted")
	}
}

// TestSession_RecalledWithFreshOutput: on a busy node, a recall may come late, and in one batch with an answer. The
// client can't have read that reply yet.
func TestSession_RecalledWithFreshOutput(t *testing.T) {
	s := New(commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true})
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
	h = newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true, FreeBytes: 1500})
	h.Do("HELLO", "3")
	id, _ = h.subscribed("ESUB", "large")
	h.subscribed("ESUB", "other")
	for _, n := range sizes {
		h.elsewhere("EAPPEND", "large", "Made", "PAYLOAD", strings.Repeat("x", n))
	}
	if len(h.Loans) != 1 {
		t.Fatalf("%d loans are asked for, expected 1", len(h.Loans))
	}
	return h, id
}

func TestSession_SmallPushPassesWaitingOne(t *testing.T) {
	h, _ := waitingPush(t, 5000)
	h.elsewhere("EAPPEND", "other", "Made")
	if got := h.Frames(); len(got) != 1 || !strings.Contains(got[0], "other") {
		t.Errorf("pushed while the large event waits: %q", got)
	}
	h.Lend(h.Loans[0].Least, true)
	if len(h.Frames()) != 1 || len(h.Loans) != 1 {
		t.Error("the large event is not pushed with its loan")
	}
}

// TestSession_UnsubscribingWithdrawsTheLoan: the next subscription that lacks memory can then ask for it.
func TestSession_UnsubscribingWithdrawsTheLoan(t *testing.T) {
	h, id := waitingPush(t, 5000)
	h.elsewhere("EAPPEND", "other", "Made", "PAYLOAD", strings.Repeat("x", 5000))
	h.Do("EUNSUB", id)
	if h.Withdrawals != 1 {
		t.Fatalf("%d withdrawals, expected 1", h.Withdrawals)
	}
	h.Lend(0, true)
	if len(h.Loans) != 2 || h.Take() != "" {
		t.Fatalf("%d loans are asked for, expected a second one before any push", len(h.Loans))
	}
	h.Lend(h.Loans[1].Least, true)
	if len(h.Frames()) != 1 {
		t.Error("the other subscription does not go on")
	}
}

// TestSession_GrantedPushIsRead: the loan was for the size of the event, and its frame in the log is larger.
func TestSession_GrantedPushIsRead(t *testing.T) {
	h, _ := waitingPush(t, 5000)
	s := h.s
	s.env, s.loanFor, s.lent = &h.Env, forNothing, int(h.Loans[0].Least)
	s.setRoom()
	if u := s.pushFor; !u.Expects(s.pushSize) || s.loanFor != forNothing || !s.isGranted(u) {
		t.Error("the subscription asks again for the memory that it has got")
	}
}

// TestSession_PushAsksAgainWhenGranted: a request that is made while a loan is used remains that subscription's.
func TestSession_PushAsksAgainWhenGranted(t *testing.T) {
	h, _ := waitingPush(t, 5000)
	h.s.pushSize, h.Loans[0].Least = 2000, 500 // as if a smaller event had been next
	h.Lend(500, false)
	if len(h.Loans) != 2 || h.s.pushFor == nil {
		t.Fatalf("%d loans are asked for; for a subscription: %v", len(h.Loans), h.s.pushFor != nil)
	}
	h.Lend(h.Loans[1].Least, true)
	if len(h.Frames()) != 1 {
		t.Error("the event is not pushed with the second loan")
	}
}

// A transaction waits for the memory of its events once, however it arrives, and even if others wait for that memory.
// The commands around it keep their order.
func TestSession_BorrowsForParsedEvents(t *testing.T) {
	const events = 200
	words := append([]string{"EMAPPEND", "{k}"}, slices.Repeat([]string{"k", "E"}, events)...)
	for _, command := range []string{sessiontest.OnWire(words...), "\r\n" + sessiontest.Lines(strings.Join(words, " "))} {
		for _, piece := range []int{1, 700, 1 << 20} {
			for _, isRecalled := range []bool{false, true} {
				h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true, FreeBytes: 1500})
				input := sessiontest.Lines("ECHO first") + command + sessiontest.Lines("ECHO last")
				answered := 0
				for p := range slices.Chunk([]byte(input), piece) {
					h.Input(string(p))
					for ; answered < len(h.Loans) && answered < 20; answered++ {
						h.Lend(h.Loans[answered].Least, isRecalled)
					}
				}
				if len(h.Store.Pending) != 1 || h.s.lent < (events-1)*parsedSize {
					t.Fatalf("%d appends are under way with %d borrowed bytes", len(h.Store.Pending), h.s.lent)
				}
				h.Settle()
				got := h.Frames()
				if len(got) != 3 || !strings.Contains(got[0], "first") || !strings.Contains(got[2], "last") {
					t.Errorf("the replies are %.80q", got)
				}
				if h.Consumed != len(input) || h.s.held() != 0 {
					t.Errorf("%d of %d bytes are consumed, and %d still count", h.Consumed, len(input), h.s.held())
				}
			}
		}
	}
}

// Only the first of a series of transactions costs a loan and a second parse.
func TestSession_KeepsTheLoanForParsedEvents(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true})
	command := sessiontest.Lines("EMAPPEND {k}" + strings.Repeat(" k E", 1000))
	h.Input(command)
	h.Lend(h.Loans[0].Least, false)
	h.Settle()
	h.Input(command)
	if len(h.Loans) != 1 || len(h.Store.Pending) != 1 {
		t.Errorf("%d appends are under way after %d loans", len(h.Store.Pending), len(h.Loans))
	}
}

// Searches run side by side if the budget has memory for them, and else one after the other.
func TestSession_BorrowsForSearches(t *testing.T) {
	const searches = 6
	for _, hasMemory := range []bool{true, false} {
		h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true, FreeBytes: 600})
		h.s.expectedReply = 5
		h.Input(strings.Repeat(sessiontest.Lines("EGET 00000000-0000-4000-8000-000000000001"), searches))
		for _, ev := range h.Store.Pending { // the partition that the id names lacks the event
			if h.s.allowsSearch(ev.Body.(*event.Query), 0) {
				t.Fatal("a search begins without a loan")
			}
		}
		for range searches {
			h.Answer(0)
		}
		most := 0
		for answered := 0; answered < len(h.Loans) || len(h.Store.Pending) > 0; {
			switch {
			case answered == len(h.Loans):
				most = max(most, len(h.Store.Pending))
				h.Answer(0)
				continue
			case hasMemory:
				h.Lend(h.Loans[answered].Most, false)
			default:
				h.Lend(h.Loans[answered].Least, false)
			}
			answered++
		}
		if got := len(h.Frames()); got != searches || hasMemory && most != searches || !hasMemory && most != 1 {
			t.Errorf("with memory: %t; %d searches are answered, and %d ran at once", hasMemory, got, most)
		}
	}
}

// A listing begins with the memory for a short list.
func TestSession_BorrowsForALongListing(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true, FreeBytes: 600})
	h.Input(sessiontest.Lines("ESTREAMS COUNT 1000"))
	h.Lend(h.Loans[0].Least, false)
	if q := h.Store.Pending[0].Body.(*event.Query); h.s.allowsSearch(q, 1000) {
		t.Fatalf("the store may list 1000 streams with a loan of %d bytes", h.s.lent)
	}
	h.Answer(0)
	h.Lend(h.Loans[1].Least, false)
	if q := h.Store.Pending[0].Body.(*event.Query); !h.s.hasMissed(q) || !h.s.allowsSearch(q, 1000) {
		t.Errorf("the listing can't go on with a loan of %d bytes", h.s.lent)
	}
}

// The first lookup of an EGET may miss when its client is gone, and the session has dropped its pipeline.
func TestSession_AllowsNoSearchAfterItsEnd(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true})
	h.Input(sessiontest.Lines("EGET 00000000-0000-4000-8000-000000000001"))
	q := h.Store.Pending[0].Body.(*event.Query)
	h.Step(actor.Event{Kind: actor.Closed, Err: io.ErrClosedPipe})
	if h.s.allowsSearch(q, 0) {
		t.Error("the store may search all buckets for nobody")
	}
}

func TestSession_CountsACommandThatIsPutBackOnce(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true})
	command := sessiontest.Lines("EMAPPEND {k}" + strings.Repeat(" k E", 1000))
	h.s.Step(&h.Env, &actor.Event{Kind: actor.Input, Body: []byte(command)}) // a Flush would reset the count
	if h.s.reader.Wants() == 0 || h.s.meter.Pending.BytesIn != 0 {
		t.Errorf("%d bytes count as received, and the command wants %d", h.s.meter.Pending.BytesIn, h.s.reader.Wants())
	}
}

// The store keeps the lookups of earlier searches, which only the session's loan covers.
func TestSession_RecallFreesWhatTheStoreKeeps(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{Budget: true, FreeBytes: 600})
	h.Input(sessiontest.Lines("ESTREAMS"))
	h.Lend(h.Loans[0].Most, false)
	h.Settle()
	h.Step(actor.Event{Kind: lending.LoanRecall})
	if h.s.lent != 0 || h.Store.Idled != 1 {
		t.Errorf("%d bytes stay lent, and the store was told %d times to free its memory", h.s.lent, h.Store.Idled)
	}
}

// Without the estimate, each page grows from an empty buffer, and leaves several times its size as garbage.
func TestSession_EstimatesTheSizeOfEachKindOfPage(t *testing.T) {
	for _, command := range []string{"ESCAN a - +", "EGREAD billing w", "EGROUP PARKED billing"} {
		h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
		h.Input(sessiontest.Lines(command))
		h.Settle()
		if h.s.expectedReply == 0 {
			t.Errorf("the session has not noted the size of the reply to %s", command)
		}
	}
}
