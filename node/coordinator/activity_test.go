package coordinator

import (
	"fmt"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// addGroup creates a group that begins at the end of the log, and makes it the rig's group.
func (r *rig) addGroup(g event.Group) {
	g.Timeout, g.Tries, g.Start = idleMax, 1, []event.Place{r.log.End()}
	c := &Catalog{Create: &g}
	r.tell(ID(0), CatalogRequest, c)
	if c.Err != nil {
		r.Fatal(c.Err)
	}
	r.group, _ = Find(c.Groups, g.Name)
}

// TestActivity_IdleGroupsTakeNoPartInAJob counts the answers of the feed, and the tables that a Flush would visit.
func TestActivity_IdleGroupsTakeNoPartInAJob(t *testing.T) {
	const idleGroups, jobs = 40, 20
	r := newRig(t)
	for i := range idleGroups {
		name := fmt.Sprint("idle", i)
		kinds := []event.Group{
			{Filter: event.Filter{Prefix: name}}, {Filter: event.Filter{Names: []string{name}}},
			{Filter: event.Filter{Tags: []string{name}}}, {Filter: event.Filter{Prefix: name}, After: after},
			{Filter: event.Filter{Prefix: name}, PausedUntil: event.TimestampMax},
		}
		g := kinds[i%len(kinds)]
		g.Name = name
		r.addGroup(g)
		r.deal()
		if i%2 == 0 {
			r.ask(longWatch)
		}
	}
	r.addGroup(event.Group{Name: "busy", Filter: event.Filter{Prefix: "t"}})
	r.deal()
	r.pass(tickEvery)
	answers, mostActive := 0, 0
	r.intercept = func(m actor.Tell) bool {
		if m.Ev.Kind == feed.FetchReply {
			answers++
		}
		mostActive = max(mostActive, len(r.leader().active))
		return false
	}
	for i := range jobs {
		r.appendTo("t")
		r.ask(about(wire.OpAck, r.deal(event.Sequence(3 + i))[0]))
	}
	if answers != jobs || mostActive > 1 {
		t.Errorf("%d jobs take %d answers of the feed, and %d tables stay active", jobs, answers, mostActive)
	}
	r.pass(2 * saveEvery)
	r.checkAccounts()
	for _, table := range r.leader().tables {
		if table.next[0] != 3+jobs {
			t.Errorf("group %s has come to sequence %d", table.def.Name, table.next[0])
		}
	}
}

func TestActivity_PassedEventsCountAtOnce(t *testing.T) {
	f := func(what string, check func(r *rig, end event.Place)) {
		t.Run(what, func(t *testing.T) {
			r := newRig(t)
			r.gateway.editTime = func(*replica.Time) {}
			r.addGroup(event.Group{Name: "a", Filter: event.Filter{Names: []string{"other"}}})
			r.deal()
			r.pass(saveEvery)
			r.appendTo("t")
			check(r, r.appendTo("t"))
		})
	}
	wantHead := func(r *rig, head, end event.Place) {
		if head.Compare(end) < 0 {
			r.Errorf("the group is at %v, and not behind %v", head, end)
		}
	}
	f("in the state", func(r *rig, end event.Place) {
		a := r.ask(wire.GroupAsk{Op: wire.OpState}).Answer
		if a.State.Lag != 0 {
			r.Errorf("the lag is %d", a.State.Lag)
		}
		wantHead(r, *a.Through, end)
	})
	f("for a new filter", func(r *rig, _ event.Place) {
		r.ask(r.setNames("e"))
		r.deal()
	})
	f("when the node stops", func(r *rig, end event.Place) {
		r.tell(ID(0), SaveRequest, new(Request))
		p, err := group.DecodeProgress(r.leader().batches.newest[r.group.ID].Progress)
		if err != nil {
			r.Fatal(err)
		}
		wantHead(r, p.Head, end)
	})
}
