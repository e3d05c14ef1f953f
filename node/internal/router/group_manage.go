package router

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/coordinator"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// The operators' commands that concern a group as a whole. Each runs as a task.

// wholeGroupOps says what all coordinators are asked for the requests that need nothing else.
var wholeGroupOps = map[event.GroupOp]wire.GroupOp{
	event.DescribeGroup: wire.OpState, event.ListConsumers: wire.OpConsumers, event.RetryEvents: wire.OpRetry,
	event.ReplayParked: wire.OpReplay, event.DiscardParked: wire.OpDiscard,
}

// needOfFormat8 names what a request uses that a node of the previous release would ignore, or returns "".
func (c *groupCall) needOfFormat8() string {
	switch op := c.req.Op; {
	case op == event.PauseGroup || op == event.ResumeGroup:
		return "the pause of a group"
	case (op == event.CreateGroup || op == event.UpdateGroup) && c.req.Group.OnPark != 0:
		return "ONPARK"
	}
	return ""
}

func (r *Router) manageGroup(k *await.Task, c *groupCall) error {
	switch need := c.needOfFormat8(); {
	case need != "" && r.Format() < event.Format8:
		return fmt.Errorf("%w: %s needs format %d: send ECLUSTER UPGRADE", event.ErrUnavailable, need, event.Format8)
	case c.req.Op == event.SaveGroups:
		return r.awaitAll(k, c, coordinator.SaveRequest, wire.GroupAsk{})
	case c.req.Op == event.ListGroups:
		var catalog coordinator.Catalog
		err := r.askCatalog(k, c, &catalog)
		c.req.Groups = slices.DeleteFunc(catalog.Groups, func(g *event.Group) bool { return c.refusal(g) != nil })
		return err
	case c.req.Op == event.CreateGroup:
		return r.createGroup(k, c)
	case c.req.Op == event.DescribeGroup && c.req.Refusal == nil && c.req.Group.ID != 0:
		// The node has just listed the groups for its metrics, and asks about many at once.
		c.def = &c.req.Group
		r.groups.dequeue(c)
	default:
		if err := r.findGroup(k, c, nil); err != nil {
			return err
		}
	}
	switch c.req.Op {
	case event.DropGroup:
		return r.dropGroup(k, c)
	case event.UpdateGroup:
		return r.updateGroup(k, c)
	case event.PauseGroup, event.ResumeGroup:
		return r.pauseGroup(k, c)
	case event.DescribeGroup:
		r.showGroup(c)
	}
	return r.awaitAll(k, c, coordinator.AskRequest, wire.GroupAsk{Op: wholeGroupOps[c.req.Op], Group: c.def.ID})
}

func (r *Router) createGroup(k *await.Task, c *groupCall) error {
	if err := c.refusal(&c.req.Group); err != nil {
		return err
	}
	if err := r.prepareDueGroup(k.Env, c); err != nil {
		return err
	}
	if err := r.checkDelay(k, c); err != nil {
		return err
	}
	// The group begins at the position of an empty page. The cursors of that page may outlast the command, whose
	// request the session reuses.
	q := &event.Query{Pull: c.Pull, Filter: c.req.Group.Filter.Clone()}
	q.Kind = event.PullEvents
	if err := r.awaitQuery(k, q); err != nil {
		return err
	}
	c.req.Group.Start = q.Pull.Next.Places
	if err := r.findGroup(k, c, new(c.req.Group)); err != nil {
		return err
	}
	r.showGroup(c)
	// A new group gets its first progress now: later, a node may be away that has to read the format for that.
	for range r.askAll(k, coordinator.AskRequest, wire.GroupAsk{Op: wire.OpState, Group: c.def.ID}) {
		k.Next() // the group exists, whatever the answers are
	}
	return nil
}

func (r *Router) dropGroup(k *await.Task, c *groupCall) error {
	if err := r.askCatalog(k, c, &coordinator.Catalog{Drop: c.def.ID}); err != nil {
		return err
	}
	for range r.askAll(k, coordinator.AskRequest, wire.GroupAsk{Op: wire.OpDropped, Group: c.def.ID}) {
		k.Next() // a coordinator that fails finds out by itself
	}
	return nil
}

func (r *Router) updateGroup(k *await.Task, c *groupCall) error {
	update := c.req.Group
	update.ID = c.def.ID
	catalog := &coordinator.Catalog{Update: &update, Refilter: c.req.Refilter}
	g, err := r.editGroup(k, c, catalog)
	if err != nil {
		return err
	}
	ask := wire.GroupAsk{Op: wire.OpUpdate, Group: g.ID, Time: g.Timeout, Count: g.Tries, Skip: catalog.Version}
	if catalog.Refilter { // also if nothing has changed: an earlier attempt may not have reached all buckets
		ask.Call = g.Revision
	}
	if update.OnPark != 0 {
		ask = wire.GroupAsk{Op: wire.OpRefresh, Group: g.ID}
	}
	return r.awaitAll(k, c, coordinator.AskRequest, ask)
}

// editGroup changes the request's group in the catalog. It returns the new settings, and puts them into the answer.
func (r *Router) editGroup(k *await.Task, c *groupCall, edit *coordinator.Catalog) (*event.Group, error) {
	if err := r.askCatalog(k, c, edit); err != nil {
		return nil, err
	}
	g, _ := coordinator.Find(edit.Groups, c.def.Name)
	if g == nil || g.ID != c.def.ID {
		return nil, noGroup(c.def.Name)
	}
	c.req.Groups = []*event.Group{g}
	return g, nil
}

// showGroup puts the settings into the answer, and a position for the group's filter that lacks its places so far.
func (r *Router) showGroup(c *groupCall) {
	c.req.Groups, c.req.Position = []*event.Group{c.def}, new(r.beginning())
	c.req.Position.Narrow(&c.def.Filter)
}

// askAll asks each coordinator, and returns how many answers the task has to take.
func (r *Router) askAll(k *await.Task, kind actor.Kind, ask wire.GroupAsk) int {
	for b := range r.o.Buckets {
		e := &coordinator.Request{Owner: k, GroupAsk: ask, Bucket: b}
		k.Tell(coordinator.ID(event.BucketID(b)), actor.Event{Kind: kind, Body: e})
	}
	return r.o.Buckets
}

// awaitAll asks each coordinator, and sums up the answers.
func (r *Router) awaitAll(k *await.Task, c *groupCall, kind actor.Kind, ask wire.GroupAsk) error {
	c.several = r.o.Buckets > 1
	for range r.askAll(k, kind, ask) {
		e := k.Next().(*coordinator.Request)
		r.sumUp(k.Env, c, e)
	}
	return c.Err
}
