package coordinator

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// How a group gets another filter. Once EGROUP UPDATE is answered, no table may store a progress that has passed a
// later event by the old filter. So the leader first stores a progress with the new filter's revision. A table that has
// loaded an earlier progress then fails on its expected version, and one that loads this progress sees the revision.

// changeFilter begins an OpUpdate that comes with a new filter.
func (t *table) changeFilter(env *actor.Env, e *Request) {
	t.searches = append(t.searches, e)
	t.rereadCatalog(env, func(env *actor.Env, err error) {
		if t.goesOn(env, e, err) {
			t.awaitProgress(env, e)
		}
	})
}

// rereadCatalog takes the group's present settings, and calls then unless the table is closed.
func (t *table) rereadCatalog(env *actor.Env, then afterDone) {
	t.readCatalog(env, func(env *actor.Env, groups []*event.Group, version uint64, err error) {
		if err == nil {
			t.findIn(env, groups, version)
		}
		if !t.closed {
			then(env, err)
		}
	})
}

// refilter takes the filter of a definition, unless the table has that one or a later one. The feed skips events by the
// filter of the subscription, so the table subscribes again at the group's head, and ignores what it has asked before.
func (t *table) refilter(env *actor.Env, def *event.Group) {
	if def.Revision == t.def.Revision && !def.SameFilter(t.def) {
		t.reopen(env) // bucket 0 has lost the end of the catalog, and has given the revision again
	}
	if def.Revision <= t.def.Revision {
		return
	}
	env.Hooks.Sometimes("coordinator: filter changed")
	t.def = def
	t.g.Refilter(def.Filter, def.Revision)
	t.unsubscribe(env)
	t.asking, t.fetching = false, nil
	t.awaited = nil
	t.ignored = nil
}

// answerIfLeading answers an OpUpdate or an OpRetry whose progress is stored, if this node still leads in the same
// term. Otherwise the gateway may have forwarded that progress to a new leader, whose table would keep the old filter
// or delays until it tries to save. The request then stays until the coordinator notices the change, and passes it on.
func (t *table) answerIfLeading(env *actor.Env, e *Request) {
	t.searches = append(t.searches, e)
	t.askGateway(env, nil, func(env *actor.Env, s *replica.Survey) {
		if t.goesOn(env, e, nil) && s.State.Leader == t.lead.Leader && s.State.Term == t.lead.Term {
			t.endSearch(env, e, nil)
		}
	})
}
