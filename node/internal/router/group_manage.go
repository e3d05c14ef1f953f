package router

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/guard"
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
	case op == event.MoveGroup:
		return "the move of a group"
	case op == event.DescribeJob:
		return "the state of an event"
	case (op == event.CreateGroup || op == event.UpdateGroup) && c.req.Group.OnPark != 0:
		return "ONPARK"
	}
	return ""
}

func needsFormat8(what string) error {
	return fmt.Errorf("%w: %s needs format %d: send ECLUSTER UPGRADE", event.ErrUnavailable, what, event.Format8)
}

func (r *Router) manageGroup(k *await.Task, c *groupCall) error {
	switch need := c.needOfFormat8(); {
	case need != "" && r.Format() < event.Format8:
		return needsFormat8(need)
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
	case event.MoveGroup:
		return r.moveGroup(k, c)
	case event.DescribeJob:
		return r.describeJob(k, c)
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
	if err := r.checkDelay(k, c, &c.req.Group); err != nil {
		return err
	}
	start, err := r.findStart(k, c.Pull, &c.req.Group.Filter)
	if err != nil {
		return err
	}
	c.req.Group.Start = start
	c.req.Group.Move = event.Move{}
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
	if err := r.checkUpdate(k, c); err != nil {
		return err
	}
	if err := r.checkDroppedJobs(k, c); err != nil {
		return err
	}
	update := c.req.Group
	update.ID = c.def.ID
	catalog := &coordinator.Catalog{Update: &update, Refilter: c.req.Refilter, SetsAfter: c.req.SetsAfter}
	g, err := r.editGroup(k, c, catalog)
	if err != nil {
		return err
	}
	ask := wire.GroupAsk{Op: wire.OpUpdate, Group: g.ID, Time: g.Timeout, Count: g.Tries, Skip: catalog.Version}
	if catalog.Refilter { // also if nothing has changed: an earlier attempt may not have reached all buckets
		ask.Call = g.Revision
	}
	setsReading := c.req.SetsAfter || guard.HasPrefixes(&update.Filter)
	if update.OnPark != 0 || setsReading && r.Format() >= event.Format8 {
		ask = wire.GroupAsk{Op: wire.OpRefresh, Group: g.ID}
	}
	return r.awaitAll(k, c, coordinator.AskRequest, ask)
}

// checkUpdate checks an update that changes the prefixes or the delay of a group, as CREATE would.
func (r *Router) checkUpdate(k *await.Task, c *groupCall) error {
	if c.req.Group.AfterDue {
		return guard.Invalidf("a group can't change to AFTER DUE: create another group")
	}
	updated := *c.def
	updated.Filter = guard.WithPrefixes(updated.Filter, &c.req.Group.Filter)
	if c.req.SetsAfter {
		updated.After = c.req.Group.After
	}
	if updated.SameSettings(c.def) {
		return nil
	}
	if r.Format() < event.Format8 {
		return needsFormat8("a change of PREFIX or AFTER")
	}
	if err := c.refusal(&updated); err != nil {
		return err
	}
	return r.checkDelay(k, c, &updated)
}

// checkDroppedJobs refuses a new filter that does not select all unfinished jobs. Before format 8, an update can only
// change names and tags, which 0.11.0 accepts.
func (r *Router) checkDroppedJobs(k *await.Task, c *groupCall) error {
	old, f := &c.def.Filter, c.def.Filter
	if c.req.Refilter {
		f = c.req.Group.Filter
		f.Prefix, f.OtherPrefixes = old.Prefix, old.OtherPrefixes
	}
	f = guard.WithPrefixes(f, &c.req.Group.Filter)
	if c.req.Force || r.Format() < event.Format8 || guard.Covers(&f, old) {
		return nil
	}
	ask := wire.GroupAsk{Op: wire.OpPreview, Group: c.def.ID, Target: &wire.MoveTarget{Filter: f.Clone()}}
	c.req.Preview = event.MovePreview{}
	switch err := r.takeAnswers(k, c, r.askAll(k, coordinator.AskRequest, ask)); {
	case err != nil:
		return err
	case c.req.Preview.Skipped > 0:
		return guard.Invalidf("STRICT: the new filter would drop unfinished jobs; group %q has at least %d, which may be "+
			"delayed or parked: let it finish them first, or add FORCE to give them up", c.def.Name, c.req.Preview.Skipped)
	case c.req.Preview.More && c.def.AfterDue: // the check reads the finished jobs, too, so no waiting helps
		return guard.Invalidf("STRICT: the new filter may drop unfinished jobs; group %q has due times, and too many "+
			"events to check: add FORCE once no such job is left, or to give them up", c.def.Name)
	case c.req.Preview.More:
		return guard.Invalidf("STRICT: the new filter may drop unfinished jobs; group %q has too many events to check: "+
			"let it work off its lag and its parked events first, or add FORCE to give such jobs up", c.def.Name)
	}
	return nil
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
