package flow

import (
	"cmp"
	"container/heap"
	"slices"

	"sierradb/core/actor"
)

// Queue has the appends that a gateway has not admitted yet. It keeps the order of each sender, and gives the senders
// about equal shares of the work, by fair queueing: the next append is the one that would be done first if the bucket
// served all senders at once. So a small append waits for no pipeline, and a large one is not passed over for ever.
//
// Waiting for one's turn is no failure, so each decision of the bucket lets the timeout of all waiting appends start
// again. An append that is admitted during an outage has only what is left of that time.
type Queue struct {
	scale   Scale
	timeout actor.Instant
	buckets int
	limit   *limit
	debts   debts

	senders senders
	byKey   map[senderKey]*sender
	served  uint64 // the work that a sender would have got which had always waited, times servedUnit

	wasPreferred bool // the last turn went to a sender that had been passed over

	callerBytes int64  // of the waiting appends of the embedding program
	delayed     uint64 // appends that have had to wait
}

const (
	servedUnit = 1 << 16
	// passedOverMax is after how long without a turn a sender goes first. Among hundreds of senders, the equal share of a
	// large append would keep it waiting for many seconds.
	passedOverMax = 250 * actor.Millisecond
)

// senderKey names a sender. The calls of an embedding program have no order, so each is a sender of its own.
type senderKey struct {
	from actor.ID
	call uint64
}

func keyOf(r *Request) senderKey {
	if r.From.Role == actor.Caller {
		return senderKey{r.From, r.Append.Token}
	}
	return senderKey{from: r.From}
}

type sender struct {
	key      senderKey
	waiting  []Request     // never empty
	credited int           // so many of the first ones are known to want no credits any more
	due      uint64        // the value of Queue.served at which the first one would be done
	since    actor.Instant // its arrival, its last turn, or its last move to the end of the queue
	lost     actor.Instant // how long it had waited for its turn at that move
	index    int           // in the heap
}

// NewQueue returns the queue of one of so many buckets.
func NewQueue(buckets int, scale Scale, timeout actor.Instant) *Queue {
	q := &Queue{
		scale: scale, timeout: timeout, buckets: buckets, byKey: make(map[senderKey]*sender),
		debts: debts{at: make(map[actor.ID]int), paid: make(map[actor.ID]bool)},
	}
	q.beginLimit()
	return q
}

// beginLimit gives the queue a limit that has measured nothing yet.
func (q *Queue) beginLimit() {
	q.limit = newLimit(q.buckets)
	q.limit.timeout = q.timeout
}

// Offer takes an append. It returns true if the append is admitted at once. Otherwise Next returns it later.
func (q *Queue) Offer(now actor.Instant, r *Request) (isAdmitted bool) {
	r.work = q.scale.WorkOf(&r.Append.Transaction) + r.Search
	hasTurn := q.IsEmpty() && q.HasRoom(now)
	if hasTurn || r.IsLight && q.byKey[keyOf(r)] == nil && q.limit.hasHeadroom(now, r.weight()) {
		q.debts.add(r)
		r.Ticket = q.limit.admit(now, r.weight(), !hasTurn)
		return true
	}
	q.delayed++
	if q.limit.isStalled(now) {
		q.debts.add(r)
	}
	if r.From.Role == actor.Caller {
		q.callerBytes += SizeOf(r.Append)
	}
	key := keyOf(r)
	s := q.byKey[key]
	if s == nil {
		s = &sender{key: key, due: q.dueOf(r), since: now}
		q.byKey[key] = s
		heap.Push(&q.senders, s)
	}
	s.waiting = append(s.waiting, *r)
	return false
}

func (q *Queue) dueOf(r *Request) uint64 { return q.served + uint64(r.work)*servedUnit }

// NoteBucket takes the term of the bucket's leader, the time of a sync on this node, and whether the node is starved.
// Another leader may be further away, so the latency is measured again.
func (q *Queue) NoteBucket(term uint64, sync actor.Instant, isStarved bool) {
	l := q.limit
	l.sync = sync
	if term != l.term {
		l.term = term
		l.stored, l.unstored = latency{}, latency{}
	}
	l.stored.isStarved = isStarved
}

// IsEmpty says whether no append waits.
func (q *Queue) IsEmpty() bool { return len(q.senders) == 0 }

// HasRoom says whether the bucket can take more work.
func (q *Queue) HasRoom(now actor.Instant) bool { return q.limit.hasRoom(now) }

// DecidedAt returns when the timeout of the waiting appends last started again.
func (q *Queue) DecidedAt() actor.Instant { return q.limit.decidedAt }

func (q *Queue) deadlineOf(r *Request) actor.Instant { return max(r.Deadline, q.DecidedAt()+q.timeout) }

// OutlastsCaller says whether an append that is admitted now would probably be answered after its caller has left. In
// a lasting overload, each call would else get its turn just before the end of its context.
func (q *Queue) OutlastsCaller(now actor.Instant, r *Request) bool {
	needed := min(max(2*q.limit.storeTime, r.Patience/16), r.Patience/3)
	return r.Patience > 0 && now+needed >= r.Arrival+r.Patience
}

// Next admits the append whose turn it is, with or without room. The queue must not be empty.
func (q *Queue) Next(now actor.Instant) Request {
	s := q.senders[0]
	q.wasPreferred = s.due == 0
	if !q.wasPreferred {
		q.served += uint64(s.waiting[0].work)*servedUnit/uint64(len(q.senders)) + 1
	}
	s.since, s.lost = now, 0
	r := q.take(s)
	r.Ticket = q.limit.admit(now, r.weight(), false)
	return r
}

// take removes the first append of a sender, and returns its credits.
func (q *Queue) take(s *sender) Request {
	r := s.waiting[0]
	r.Deadline = q.deadlineOf(&r)
	s.waiting[0] = Request{}
	s.waiting = s.waiting[1:]
	s.credited = max(s.credited-1, 0)
	q.debts.add(&r)
	if r.From.Role == actor.Caller {
		q.callerBytes -= SizeOf(r.Append)
	}
	if len(s.waiting) == 0 {
		q.remove(s)
		return r
	}
	s.due = q.dueOf(&s.waiting[0])
	heap.Fix(&q.senders, s.index)
	return r
}

func (q *Queue) remove(s *sender) {
	heap.Remove(&q.senders, s.index)
	delete(q.byKey, s.key)
	if q.IsEmpty() {
		q.served = 0
	}
}

// Drop drops the appends of a session that has ended. Its client can't know whether they were stored, and no
// session counts their memory any more.
func (q *Queue) Drop(session actor.ID) {
	if s := q.byKey[senderKey{from: session}]; s != nil {
		q.remove(s)
	}
}

// Withdraw removes a call of the embedding program, and returns false if it does not wait here.
func (q *Queue) Withdraw(r *Request) bool {
	s := q.byKey[keyOf(r)]
	if s != nil {
		q.take(s)
	}
	return s != nil
}

// Tick removes and returns the appends whose deadline has passed. If the bucket is unavailable, the credits of the
// others return, so that their sessions can go on with commands for other buckets.
func (q *Queue) Tick(now actor.Instant) (expired []Request) {
	isStalled := q.limit.isStalled(now)
	for _, s := range slices.Clone(q.senders) {
		q.moveBackIfOverdue(now, s)
		for len(s.waiting) > 0 && now >= q.deadlineOf(&s.waiting[0]) {
			expired = append(expired, q.take(s))
		}
		for ; isStalled && s.credited < len(s.waiting); s.credited++ {
			q.debts.add(&s.waiting[s.credited])
		}
	}
	q.preferPassedOver(now)
	return expired
}

// moveBackIfOverdue moves a session to the end of the queue when it has had no turn for one timeout, for two, for four
// and so on. In a lasting overload, each client would else get its turn just before it gives up. The periods double, so
// that one of them is long enough for the turn of any append.
func (q *Queue) moveBackIfOverdue(now actor.Instant, s *sender) {
	waited := now - s.since
	if waited < max(q.timeout, s.lost) || s.key.from.Role == actor.Caller {
		return
	}
	s.since, s.lost = now, s.lost+waited
	s.due = q.dueOf(&s.waiting[0])
	heap.Fix(&q.senders, s.index)
}

// preferPassedOver gives the next turn to a sender that has waited too long. That happens once in a tick, and never
// twice in a row, so that a small append does not wait for a crowd of large ones.
func (q *Queue) preferPassedOver(now actor.Instant) {
	if q.IsEmpty() || q.wasPreferred || q.senders[0].due == 0 {
		return
	}
	first := slices.MaxFunc(q.senders, func(x, y *sender) int { return cmp.Compare(x.urgency(now), y.urgency(now)) })
	if first.urgency(now) > 0 {
		first.due = 0
		heap.Fix(&q.senders, first.index)
	}
}

// urgency is 0 unless a sender was passed over. It grows with the work, which delays the ordinary turn, and with the
// wait, so that larger appends can't take all the turns.
func (s *sender) urgency(now actor.Instant) int64 {
	waited := now - s.since
	if waited < passedOverMax {
		return 0
	}
	return int64(s.waiting[0].work) * int64(waited/actor.Millisecond)
}

// Reset removes and returns all appends, and starts with a new limit. It is for a gateway that changes sides: the open
// appends of the former side may never be answered, and the latency is another one.
func (q *Queue) Reset() (waiting []Request) {
	for !q.IsEmpty() {
		waiting = append(waiting, q.take(q.senders[0]))
	}
	q.beginLimit()
	return waiting
}

// ReturnCredits returns the credits of an append that is not offered now.
func (q *Queue) ReturnCredits(r *Request) {
	r.work = q.scale.WorkOf(&r.Append.Transaction) + r.Search
	q.debts.add(r)
}

// Flush sends the credits that return in this turn.
func (q *Queue) Flush(env *actor.Env) { q.debts.pay(env, len(q.senders), q.limit.conditions()) }

// CallerBytes returns the size of the waiting appends of the embedding program. Those of sessions are
// part of what the sessions hold.
func (q *Queue) CallerBytes() int64 { return q.callerBytes }

// OpenWork returns the work of the appends that were admitted and are not answered.
func (q *Queue) OpenWork() int { return q.limit.work }

// Delayed returns how many appends have had to wait.
func (q *Queue) Delayed() uint64 { return q.delayed }

// senders is a heap, with the sender that is due first at its top.
type senders []*sender

func (h senders) Len() int { return len(h) }

func (h senders) Less(i, j int) bool { return h[i].due < h[j].due }

func (h senders) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *senders) Push(x any) {
	s := x.(*sender)
	s.index = len(*h)
	*h = append(*h, s)
}

func (h *senders) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return s
}
