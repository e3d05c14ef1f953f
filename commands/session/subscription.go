package session

import (
	"slices"
	"strconv"

	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/commands/internal/clienttext"
	"sierradb/commands/internal/encode"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// subscription is what ESUB and EPSUB start: it sends events to the client as pushes. It
// belongs to its session and is the sink of its request to the store.
type subscription struct {
	s       *Session
	id      uuid.UUID
	request event.Subscription // what the store delivers, and from where
	window  uint64             // most events that are not acknowledged, 0: no limit

	positionMax int // most bytes of a position; 0: pushes have none

	runs  []run  // with a single source: of the events that may still be acknowledged, oldest first
	sent  uint64 // events delivered
	acked uint64 // of these, events that were acknowledged

	origin  uint64 // see status.Progress, as for since
	since   actor.Instant
	sentIDs sentIDs

	epoch      uint64 // subscriptions.epoch when the command was run
	index      int    // in subscriptions.list
	runsPaid   int32  // for so many runs beyond runsFree the store has been charged
	single     bool   // the cursor is the event's version or sequence; otherwise it counts events
	windowFull bool   // paused until the client acknowledges events
	blocked    bool   // in subscriptions.blocked

	commitTimes bool // the connection had asked for them when the subscription began
}

// cursor returns the cursor of the next event.
func (u *subscription) cursor() uint64 {
	if u.single {
		return u.request.Next[0]
	}
	return u.sent
}

// ack acknowledges all events up to the one with cursor c. A cursor beyond the last delivered
// event acknowledges that one; a cursor that was acknowledged before has no effect.
func (u *subscription) ack(c uint64) {
	from, end := run{}, u.sent
	if u.single {
		i := slices.IndexFunc(u.runs, func(r run) bool { return r.cursor > c })
		if i < 0 {
			i = len(u.runs)
		} else {
			end = u.runs[i].sent
		}
		if i == 0 {
			return
		}
		from, u.runs = u.runs[i-1], u.runs[i-1:]
	}
	if c-from.cursor < end-from.sent {
		end = from.sent + c - from.cursor + 1
	}
	u.acked = max(u.acked, end)
}

// run is the first one of events whose cursors follow each other. They jump where events are trimmed.
type run struct{ cursor, sent uint64 }

// noteCursor notes that of the event which is being sent.
func (u *subscription) noteCursor() {
	n := len(u.runs)
	if !u.single || n > 0 && u.cursor()-u.runs[n-1].cursor == u.sent-u.runs[n-1].sent {
		return
	}
	if n >= runsMax && u.window == 0 { // nothing waits for acknowledgements, which may never come
		u.runs = u.runs[1:]
	}
	u.runs = append(u.runs, run{u.cursor(), u.sent})
	if paid, more := u.runsPaid, int32(cap(u.runs)-runsFree)-u.runsPaid; more > 0 {
		u.runsPaid += more
		u.charge(int(more)*runBytes, func() {
			u.runsPaid = max(u.runsPaid-more, 0)
			u.joinRuns(runsFree + int(min(paid, u.runsPaid)))
		})
	}
}

// joinRuns makes do with n runs, by joining those before the last one. An acknowledgement among the joined ones may
// then count for later events, too. So the window may open early, but never stays closed.
func (u *subscription) joinRuns(n int) {
	runs := make([]run, min(n, len(u.runs)), n)
	copy(runs, u.runs)
	runs[len(runs)-1] = u.runs[len(u.runs)-1]
	u.runs = runs
}

// charge counts memory that the subscription has allocated since it was opened. If there is none left, free is called.
func (u *subscription) charge(bytes int, free func()) {
	u.s.store.Charge(u.s.env, &u.request, bytes, free)
}

const (
	// runsMax is how many runs are kept without a window. With one, that bounds them.
	runsMax = 64
	// runsFree is how many are in the price of a subscription, and runBytes the size of each.
	runsFree, runBytes = 16, 16
)

// Room implements [event.SubscriptionSink].
func (u *subscription) Room() int {
	switch s := u.s; {
	case u.window > 0 && u.sent-u.acked >= u.window:
		u.windowFull = true
		s.env.Hooks.Sometimes("commands/window-full")
		return 0
	case s.pushesAwaitRate():
		s.subs.addBlocked(u)
		return 0
	case s.pushesMustWait() || s.waitsForLoan(u):
		s.wantPushRoom()
		s.env.Hooks.Sometimes("commands/pushes-wait")
		s.subs.addBlocked(u)
		return 0
	case u.window > 0:
		return int(min(u.window-(u.sent-u.acked), 1<<20))
	}
	return 1 << 20
}

// Event implements [event.SubscriptionSink].
func (u *subscription) Event(_ int, ev *event.Event, cache *event.EncodingCache) bool {
	if u.Room() == 0 {
		return false
	}
	s := u.s
	if s.limited && !s.pushFits(u, encode.EventSize(ev)+u.positionMax) {
		return false
	}
	b := s.pushBuffer()
	if u.request.Behind == nil {
		b = s.appendPush(b, 4)
	} else {
		b = s.appendPush(b, 5)
	}
	b = append(b, "+message\r\n+"...)
	b = encode.AppendUUID(b, u.id)
	b = append(b, "\r\n:"...)
	b = strconv.AppendUint(b, u.cursor(), 10)
	b = append(b, "\r\n"...)
	form := encode.Form{Proto: s.pushProto, CommitTimes: u.commitTimes}
	if cache == nil {
		b = encode.AppendEvent(b, form, ev, nil)
	} else {
		b = append(b, encodeShared(form, ev, cache)...)
	}
	if u.request.Behind != nil {
		b = resp3.AppendBulk(b, s.positionText(u.request.Behind))
	}
	s.pushWritten(b)
	u.noteCursor()
	u.notePush(ev)
	u.sent++
	return true
}

// Expects is asked before a large event is read, with its size in the log. It refuses as Event would. That
// size is only an upper bound, so a loan that is granted is left for Event to judge.
func (u *subscription) Expects(bytes int) bool {
	s := u.s
	return u.Room() > 0 && (!s.limited || s.isGranted(u) || s.pushFits(u, encode.EventOverhead+bytes+u.positionMax))
}

// passedSize is that of the push passed, without its position.
const passedSize = 96

// Passed implements [event.PassingSink]. It returns false if the output has no room.
func (u *subscription) Passed() bool {
	s := u.s
	if s.pushesMustWait() || s.waitsForLoan(u) || s.limited && !s.pushFits(u, passedSize+u.positionMax) {
		return false
	}
	s.env.Hooks.Sometimes("commands/passed")
	b := append(s.appendPush(s.pushBuffer(), 4), "+passed\r\n+"...)
	b = resp3.AppendUint(append(encode.AppendUUID(b, u.id), "\r\n"...), u.cursor())
	s.pushWritten(resp3.AppendBulk(b, s.positionText(u.request.Behind)))
	return true
}

// encodeShared returns an event as it is sent in a form. It is encoded once for all
// subscriptions that get it.
func encodeShared(form encode.Form, ev *event.Event, cache *event.EncodingCache) []byte {
	n := 0
	if form.Proto == resp3.RESP3 {
		n = 1
	}
	if form.CommitTimes {
		n += 2
	}
	b := cache.Get(n)
	if b == nil {
		b = encode.AppendEvent(make([]byte, 0, encode.EventSize(ev)), form, ev, nil)
		cache.Put(n, b)
	}
	return b
}

// Ended implements [event.SubscriptionSink].
func (u *subscription) Ended(err error) {
	u.s.closeSubscription(u, commands.Coded(err))
}

// appendConfirmed appends the push that confirms a subscription, the n-th of its connection. It
// directly follows the reply: clients rely on that.
func (u *subscription) appendConfirmed(b []byte, n int) []byte {
	b = u.s.appendPush(b, 3)
	b = append(b, "+subscribe\r\n+"...)
	b = append(encode.AppendUUID(b, u.id), "\r\n"...)
	return resp3.AppendInt(b, int64(n))
}

// appendClosed appends the push that ends a subscription: with the cursor of the next event,
// the reason, and what continues from there: a position if it began at one, else the pairs for FROM MAP.
func (u *subscription) appendClosed(b []byte, why *commands.Error) []byte {
	b = u.s.appendPush(b, 5)
	b = append(b, "+closed\r\n+"...)
	b = append(encode.AppendUUID(b, u.id), "\r\n"...)
	b = resp3.AppendUint(b, u.cursor())
	b = resp3.AppendBulkString(b, clienttext.ErrorLine(why))
	if u.request.Behind != nil {
		return resp3.AppendBulk(b, u.s.positionText(u.request.Behind))
	}
	b = resp3.AppendArray(b, len(u.request.Sources))
	for i, src := range u.request.Sources {
		name := strconv.Itoa(int(src.Partition))
		if src.Stream != nil {
			name = src.Stream.ID
		}
		b = resp3.AppendBulkString(b, name+"="+strconv.FormatUint(u.request.Next[i], 10))
	}
	return b
}

// subscriptions are the subscriptions of a session.
type subscriptions struct {
	byID    map[uuid.UUID]*subscription
	list    []*subscription
	blocked []*subscription // paused until there is room in the output, in order of waiting
	opening int             // how many are being opened
	awaited int             // of these, those that no RESET has ended already
	sources int             // streams and partitions of all of them, including those being opened
	epoch   uint64          // incremented when all are ended, so that those being opened end too
}

// expected reports whether events may come, now or before the reply to the next command.
func (t *subscriptions) expected() bool { return len(t.list)+t.awaited > 0 }

// opened notes that a subscription is no longer being opened.
func (t *subscriptions) opened(u *subscription) {
	t.opening--
	if u.epoch == t.epoch {
		t.awaited--
	}
}

// add registers a subscription.
func (t *subscriptions) add(u *subscription) {
	if t.byID == nil {
		t.byID = make(map[uuid.UUID]*subscription)
	}
	t.byID[u.id] = u
	u.index = len(t.list)
	t.list = append(t.list, u)
}

// remove unregisters a subscription.
func (t *subscriptions) remove(u *subscription) {
	delete(t.byID, u.id)
	last := len(t.list) - 1
	t.list[u.index] = t.list[last]
	t.list[u.index].index = u.index
	t.list[last] = nil
	t.list = t.list[:last]
	t.sources -= len(u.request.Sources)
	t.unblock(u)
}

// unblock takes a subscription out of those that wait, and reports whether it was there.
func (t *subscriptions) unblock(u *subscription) bool {
	if !u.blocked {
		return false
	}
	u.blocked = false
	for i, other := range t.blocked {
		if other == u {
			t.blocked = append(t.blocked[:i], t.blocked[i+1:]...)
			break
		}
	}
	return true
}

// addBlocked queues a subscription that waits for room in the output.
func (t *subscriptions) addBlocked(u *subscription) {
	if !u.blocked {
		u.blocked = true
		t.blocked = append(t.blocked, u)
	}
}
