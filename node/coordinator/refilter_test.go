package coordinator

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// setNames changes the filter of the rig's group in the catalog, and returns the ask that tells a leader.
func (r *rig) setNames(names ...string) wire.GroupAsk {
	r.Helper()
	c := &Catalog{Update: &event.Group{ID: r.group.ID, Filter: event.Filter{Names: names}}, Refilter: true}
	r.tell(ID(0), CatalogRequest, c)
	if c.Err != nil {
		r.Fatal(c.Err)
	}
	g := c.Groups[0]
	return wire.GroupAsk{Op: wire.OpUpdate, Time: g.Timeout, Count: g.Tries, Skip: c.Version, Call: g.Revision}
}

// TestRefilter_FeedSkipsByTheNewFilter: for so many events at once, the feed asks the index.
func TestRefilter_FeedSkipsByTheNewFilter(t *testing.T) {
	r := newRig(t)
	r.setNames("old")
	r.deal()
	r.ask(r.setNames("e"))
	r.appendMany("s", 6)
	r.deal(3, 4, 5, 6, 7, 8)
}

// TestRefilter_FormerLeaderStoresNothing: a coordinator that has not heard of the update passes the new events.
func TestRefilter_FormerLeaderStoresNothing(t *testing.T) {
	r, former := newRig(t), ID(1)
	r.setNames("old")
	r.startCoordinator(former)
	r.askAt(former, dealing(10))
	if e := r.ask(r.setNames("e", "old")); !e.answered || e.Answer.Err != nil {
		t.Fatalf("the update is answered %t, %v", e.answered, e.Answer.Err)
	}
	r.appendTo("s")
	r.pass(2 * passEvery)
	r.startCoordinator(ID(0))
	r.deal(3)
}

// TestRefilter_UpdateWhileATableLoads: the table has read the catalog before the update, and the progress after it.
func TestRefilter_UpdateWhileATableLoads(t *testing.T) {
	r := newRig(t)
	r.setNames("old")
	stale := *r.group
	stale.Filter.Names, stale.Revision = []string{"old"}, 1
	r.ask(r.setNames("e"))
	r.startCoordinator(ID(0))
	c := r.actors[ID(0)].(*Coordinator)
	late := c.openTable(&r.env, stale.ID)
	late.def = &stale
	r.env.Out = actor.Effects{}
	late.start(&r.env, late.load)
	r.mail = nil
	r.carryOut(ID(0), &r.env.Out)
	r.run(r.mail...)
	if late.group == nil || late.def.Revision != 2 {
		t.Errorf("the table goes by %+v", late.def)
	}
}

func TestRefilter_AnswerNeedsTheLead(t *testing.T) {
	r := newRig(t)
	r.deal(0, 1, 2)
	update := r.setNames("e")
	r.slow = true
	e := r.ask(update)
	r.gateway.Leadership = status.Leadership{Leader: 1, Term: 2}
	r.slow = false
	r.run(r.unsynced...)
	r.pass(tickEvery)
	if e.answered || len(r.sent) != 1 || r.sent[0].Asks[0].Call != 1 {
		t.Errorf("answered %t, and sent %+v; want the update passed on to the new leader", e.answered, r.sent)
	}
}

// TestRefilter_RevisionIsGivenAgain: the table has a filter that the catalog has lost, with the revision of the next
// one.
func TestRefilter_RevisionIsGivenAgain(t *testing.T) {
	r := newRig(t)
	r.deal(0, 1, 2)
	open := r.actors[ID(0)].(*Coordinator).tables[0]
	lost := *open.def
	lost.Filter.Names, lost.Revision = []string{"lost"}, 1
	open.refilter(&r.env, &lost)
	r.ask(r.setNames("e"))
	r.pass(tickEvery)
	r.ask(dealing(10))
	if def := r.actors[ID(0)].(*Coordinator).tables[0].def; def.SameFilter(&lost) {
		t.Errorf("the table goes by %+v", def)
	}
}

// TestRefilter_LateAnswerOfTheOldSubscription delays a fetch until the filter has changed, and until the next
// subscription has or has not begun. The group gets the event once.
func TestRefilter_LateAnswerOfTheOldSubscription(t *testing.T) {
	for _, isSubscribed := range []bool{false, true} {
		r := newEmptyRig(t, 60<<10)
		var fetches, subscriptions []actor.Tell
		r.intercept = func(m actor.Tell) bool {
			_, isFetch := m.Ev.Body.(*feed.Fetch)
			l, isLookup := m.Ev.Body.(*replica.Lookup)
			switch {
			case m.To == ID(0) && isFetch && fetches == nil:
				fetches = append(fetches, m)
			case m.To == ID(0) && isLookup && l.Kind == event.Subscribe && !isSubscribed:
				subscriptions = append(subscriptions, m)
			default:
				return false
			}
			return true
		}
		r.appendTo("t")
		r.ask(r.setNames("e", "other"))
		r.intercept = nil
		r.run(fetches...)
		r.run(subscriptions...)
		r.appendTo("t")
		r.deal(3, 4)
		r.checkAccounts()
	}
}

// TestRefilter_DuringADelay: a group with AFTER awaits an event if and only if its present filter wants the event.
func TestRefilter_DuringADelay(t *testing.T) {
	r := newDelayedRig(t, "t")
	r.appendTo("t1")
	for _, name := range []string{"other", "e", "other", "e"} {
		r.ask(r.setNames(name))
		if s := r.state(); (s.Due > 0) != (name == "e") {
			t.Errorf("with the name %q, the state is %+v", name, s)
		}
	}
	r.pass(after + tickEvery)
	r.deal(3)
}

// TestRefilter_OutlastsItsRequest: the table takes the filter although the request was refused meanwhile.
func TestRefilter_OutlastsItsRequest(t *testing.T) {
	r := newEmptyRig(t, 60<<10)
	update := r.setNames("other")
	release := r.hold(func(m actor.Tell) bool { return m.Ev.Kind == replica.LookupReply })
	req := r.ask(update)
	r.pass(timeout)
	release()
	r.appendTo("t")
	r.deal()
	if req.Answer.Err == nil {
		t.Errorf("the answer is %+v", req.Answer)
	}
}

// TestRefilter_AnswerNeedsLeaderAndTerm: a change of either one keeps the answer back.
func TestRefilter_AnswerNeedsLeaderAndTerm(t *testing.T) {
	for _, lead := range []status.Leadership{{}, {Leader: 1}, {Term: 1}} {
		r := newEmptyRig(t, 60<<10)
		update := r.setNames("e")
		r.gateway.Leadership = lead
		if req := r.ask(update); req.answered != (lead.Leader == 0 && lead.Term == 0) {
			t.Errorf("with %+v, the update is answered: %t", lead, req.answered)
		}
	}
}

// TestRefilter_AskWaitsForTheNewSubscription: that the old subscription had all events says nothing about the new one.
func TestRefilter_AskWaitsForTheNewSubscription(t *testing.T) {
	r := newEmptyRig(t, 60<<10)
	release := r.hold(func(m actor.Tell) bool {
		l, ok := m.Ev.Body.(*replica.Lookup)
		return ok && l.Kind == event.Subscribe
	})
	r.ask(r.setNames("e"))
	r.appendTo("t")
	req := r.ask(dealing(1))
	release()
	if len(req.Answer.Dealt) != 1 {
		t.Errorf("the ask has the answer %+v, if any", req.Answer)
	}
}

// TestRefilter_DuringAPause: an event that only the new filter wants becomes due while reading is paused.
func TestRefilter_DuringAPause(t *testing.T) {
	r := newDelayedRig(t, "t")
	r.ask(r.setNames("other"))
	r.appendTo("t1")
	r.pass(after - tickEvery)
	r.leader().tables[0].pauseOnError(&r.env, event.ErrCorrupt)
	r.ask(r.setNames("e"))
	r.pass(retryAfter)
	r.deal(3)
}
