package coordinator

import (
	"reflect"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
	"sierradb/internal/base/task"
	"sierradb/node/feed"
	"sierradb/node/replica"
)

func (r *rig) leader() *Coordinator { return r.actors[ID(0)].(*Coordinator) }

// account notes the subscriptions and the answers in an event between two actors, and checks appends.
func (r *rig) account(t actor.Tell) {
	switch body := t.Ev.Body.(type) {
	case *replica.Lookup:
		if t.Ev.Kind == replica.LookupReply && body.Subscriber != nil {
			r.subscribers[body.Subscriber] = t.To
		}
	case *feed.Fetch:
		if t.To.Role == actor.Coordinator {
			r.fetches[body.Owner.(*table)] = body
		}
	case *feed.Subscriber:
		if t.Ev.Kind != feed.Unsubscribe {
			return
		}
		delete(r.subscribers, body)
	case *event.Append:
		if c, ok := r.actors[t.Ev.From].(*Coordinator); ok {
			r.checkAppend(c, &body.Transaction)
		}
	case *Request:
		if sender, ok := r.senders[body]; ok && t.To != sender {
			r.Errorf("the answer to an ask of %v goes to %v", sender, t.To)
		}
		r.answers[body]++
		if r.answers[body] > 1 {
			r.Errorf("the ask %+v is answered twice", body.GroupAsk)
		}
	}
}

// checkAccounts checks what holds for the leader whenever no event is under way.
func (r *rig) checkAccounts() {
	r.Helper()
	c := r.leader()
	c.countMemory()
	subscribed := 0
	memory := 0
	for _, t := range c.tables {
		if t.subscriber != nil {
			subscribed++
		}
		if len(t.positions) > 0 || hasPositions(t.positions) || r.keepsOffered(t) {
			r.Fatal("a table keeps the positions of events that it has read")
		}
		hasContent := slices.ContainsFunc(t.fetched, func(f feed.FetchedEvent) bool { return f.Recent != nil })
		doneAsks := t.queue[len(t.queue):cap(t.queue)]
		if hasContent || slices.ContainsFunc(doneAsks, func(req *Request) bool { return req != nil }) {
			r.Fatal("a table keeps the content of a fetched event, or an ask that it has carried out")
		}
		if t.fetching != nil && !t.isAsking {
			r.Fatal("a table waits for a fetch that is answered")
		}
		if len(t.fetched) > 0 && t.awaited == nil && t.readErr == nil && t.room() > 0 {
			r.Fatal("a table has room for events that it has fetched")
		}
		if t.group != nil {
			memory += t.group.Size() * eventBytes
		}
	}
	if hasPlan(c.cursor) {
		r.Fatal("the cursor keeps the file or the frame of its last read")
	}
	if len(r.subscribers) != subscribed {
		r.Fatalf("the feed has %d subscriptions, and the tables use %d", len(r.subscribers), subscribed)
	}
	if c.batches != nil {
		for _, stored := range c.batches.newest { //det:ok a sum
			memory += storedBytes + stored.Size()
		}
	}
	if c.EventMemory() != int64(memory) || c.eventsInMemory != memory/eventBytes {
		r.Fatalf("the tables take %d bytes, which count as %d bytes and %d events", memory, c.EventMemory(),
			c.eventsInMemory)
	}
	if tasks := task.Count(&r.env); tasks+c.started+len(c.unstarted)+len(c.appends) > 0 {
		r.Fatalf("%d tasks wait for nothing; %d count as started, and %d as appends", tasks, c.started, len(c.appends))
	}
}

// keepsOffered reports whether the events that a table has yet to offer share their memory with positions of others.
func (r *rig) keepsOffered(t *table) bool {
	if len(t.fetched) == 0 {
		return false
	}
	all := r.fetches[t].Events
	offered := all[:len(all)-len(t.fetched)]
	return slices.ContainsFunc(offered, func(f feed.FetchedEvent) bool { return f.Position.Segment != nil })
}

// checkReleased checks that the coordinators keep nothing, and have no timers.
func (r *rig) checkReleased(ids ...actor.ID) {
	r.Helper()
	r.checkAccounts()
	for _, id := range ids {
		if c := r.actors[id].(*Coordinator); c.isBusy() || c.batches != nil || c.knowsLead {
			r.Fatalf("coordinator %d keeps %d tables, %d inbound channels, the outbound channel %v and the batches %v",
				id.N, len(c.tables), len(c.inbounds), c.outbound, c.batches)
		}
		for _, t := range r.timers {
			if t.To == id {
				r.Fatalf("coordinator %d has nothing to do, but a timer", id.N)
			}
		}
	}
}

// checkAppend checks what holds for each append of a coordinator.
func (r *rig) checkAppend(c *Coordinator, txn *event.Transaction) {
	first := &txn.Events[0]
	if txn.ID == uuid.Nil || (first.ID == txn.ID) != (len(txn.Events) == 1) {
		r.Errorf("only a single event has the id of its transaction, but the append is %+v", txn)
	}
	if first.Timestamp != r.env.Wall || !first.GivenID {
		r.Errorf("at the time %d, the coordinator appends %+v", r.env.Wall, first)
	}
	size := 0
	switch first.Name {
	case "parked":
		size = (len(txn.Events) + 1) * recordBytes
	case "reason":
		size = reasonOverhead
		for _, ev := range txn.Events {
			size += reasonOverhead + len(ev.Payload)
		}
	case progress.EventName:
		if batch := batchOf(txn); len(batch.Entries) > 1 {
			size = batchOverhead
			for _, e := range batch.Entries {
				size += e.Size()
			}
		}
	}
	if size > c.opts.DataMax {
		r.Errorf("an append of the kind %s may take %d bytes, but the limit is %d", first.Name, size, c.opts.DataMax)
	}
}

// factsOf collects the facts of one type.
type factsOf[T any] struct {
	actor.NoHooks
	all []T
}

func (f *factsOf[T]) Observe(fact any) {
	if wanted, ok := fact.(*T); ok {
		f.all = append(f.all, *wanted)
	}
}

// observe collects the facts of one type that the rig's actors report from now on.
func observe[T any](r *rig) *factsOf[T] {
	f := new(factsOf[T])
	r.env.Hooks = f
	return f
}

// noteLookups collects what the leader looks up from now on, as far as that matches.
func (r *rig) noteLookups(matches func(*replica.Lookup) bool) *[]event.Selection {
	noted := new([]event.Selection)
	r.intercept = func(m actor.Tell) bool {
		if l, ok := m.Ev.Body.(*replica.Lookup); ok && m.Ev.From == ID(0) && matches(l) {
			*noted = append(*noted, l.Selection)
		}
		return false
	}
	return noted
}

// wantPace demands a number of times, with the same interval between them.
func (r *rig) wantPace(times []actor.Instant, count int, every actor.Instant) {
	r.Helper()
	isEven := len(times) == count
	for i := range times {
		isEven = isEven && times[i] == times[0]+actor.Instant(i)*every
	}
	if !isEven {
		r.Errorf("the times are %v, want %d with the interval %v", times, count, every)
	}
}

// hasPositions reports whether the memory of a list still refers to a file.
func hasPositions(list []segment.Position) bool {
	return slices.ContainsFunc(list[:cap(list)], func(p segment.Position) bool { return p.Segment != nil })
}

// hasPlan reports whether a cursor still refers to what it has read.
func hasPlan(c segment.Cursor) bool {
	ended := c
	ended.Plan(nil)
	return !reflect.DeepEqual(c, ended)
}
