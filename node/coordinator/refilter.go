package coordinator

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/await"
)

// This file gives a group another filter. Once EGROUP UPDATE is answered, no table may store a progress that has passed
// a later event by the old filter. So the leader first stores a progress with the new filter's revision. A table that
// has loaded an earlier progress then fails on its expected version, and a table that loads the new progress sees the
// revision.

// refresh carries out an OpRefresh, or an OpUpdate that comes with a new filter. The progress that it stores also shows
// that this node still leads, so any later leader finds the same settings in the catalog.
func (t *table) refresh(k *await.Task, req *Request) error {
	k.IsObsolete = nil // the table needs the settings even if the request is overdue
	// A new filter must not select the events that the feed has passed over long ago.
	t.askForPassed(k.Env)
	t.askGateway(k, nil)
	err := t.rereadCatalog(k)
	if err == nil && t.awaitsGateway(req) {
		t.awaitProgress(k.Env, req)
	}
	return err
}

// rereadCatalog takes the group's present settings, which may close the table.
func (t *table) rereadCatalog(k *await.Task) error {
	known := t.latestVersion
	groups, version, err := t.readCatalog(k)
	if err != nil {
		return err
	}
	if version < known { // bucket 0 has lost the end of the catalog
		t.latestVersion = version
	}
	t.takeSettings(k.Env, groups, version)
	return nil
}

// refilter takes the filter of def, unless the table has that revision or a later revision. The feed skips events by
// the filter of the subscription. So the table subscribes again at the group's head, and ignores the answers to its
// earlier requests.
func (t *table) refilter(env *actor.Env, def *event.Group) {
	if def.Revision == t.def.Revision && (!def.SameFilter(t.def) || def.After != t.def.After) {
		t.reopen(env) // bucket 0 has lost the end of the catalog, and has given the same revision to another filter
	}
	if def.Revision <= t.def.Revision {
		return
	}
	env.Hooks.Sometimes("coordinator: filter changed")
	t.def = def
	t.group.Refilter(def.Filter, def.Revision)
	t.unsubscribe(env)
	t.isAsking = false
	t.fetching = nil
	t.awaited = nil
	t.ignored = nil
	t.nextDue = 0
}

// answerIfLeading answers an OpUpdate, an OpRefresh or an OpRetry whose progress is stored, if this node still leads in
// the same term. Otherwise the gateway may have forwarded that progress to a new leader, whose table would keep the old
// settings or the old delays until its next save. The request then waits until the coordinator notices the change of
// leader, and forwards the request.
func (t *table) answerIfLeading(k *await.Task, req *Request) {
	t.awaitingGateway = append(t.awaitingGateway, req)
	s := t.askGateway(k, nil)
	if t.awaitsGateway(req) && s.State.Leader == t.lead.Leader && s.State.Term == t.lead.Term {
		t.complete(k.Env, req, nil)
	}
}
