package coordinator

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/guard"
)

// This file applies the change of a Catalog request to the groups that were read.

// edit changes Groups as requested, and reports whether there is a change to store.
func (c *Catalog) edit(env *actor.Env) (changed bool, err error) {
	switch {
	case c.Update != nil:
		return c.update()
	case c.Create != nil:
		return c.create(env)
	case c.Pause != nil:
		return c.pause(), nil
	case c.Move != nil:
		return c.move(env)
	case c.reached > 0:
		return removeEndedPauses(c.Groups, c.reached), nil
	}
	before := len(c.Groups)
	c.Groups = slices.DeleteFunc(c.Groups, func(g *event.Group) bool { return g.ID == c.Drop })
	return len(c.Groups) < before, nil
}

func (c *Catalog) create(env *actor.Env) (changed bool, err error) {
	existing, index := Find(c.Groups, c.Create.Name)
	switch {
	case c.Create.AfterDue && c.Create.OnPark == event.Hold:
		return false, errDueOvertakes
	case existing != nil && existing.SameSettings(c.Create) && hasOnPark(existing, c.Create.OnPark):
		return false, nil
	case existing != nil:
		return false, fmt.Errorf("%w: group %q exists with %s", event.ErrInvalid, existing.Name,
			describeDifference(existing, c.Create))
	case c.LacksStart:
		return false, fmt.Errorf("%w: the new group %q must say where it starts: FROM LATEST skips the stored events, "+
			"and FROM 0 delivers them all; a client takes LATEST or START (Python's start, TypeScript's from), "+
			"client.Latest or client.Beginning (Go's From), or Position.LATEST or Position.START (Java)",
			event.ErrInvalid, c.Create.Name)
	case len(c.Groups) >= event.StoreGroupsMax:
		return false, fmt.Errorf("%w: there are %d groups, which is the most: drop one", event.ErrTooLarge, len(c.Groups))
	}
	created := *c.Create
	for created.ID == 0 || c.indexOf(created.ID) >= 0 {
		created.ID = uint32(env.Rand.Uint64())
	}
	created.Created = env.Wall
	c.Groups = slices.Insert(c.Groups, index, &created)
	return true, nil
}

func (c *Catalog) update() (changed bool, err error) {
	i := c.indexOf(c.Update.ID)
	if i < 0 {
		return false, nil
	}
	old := c.Groups[i]
	updated := *old
	if old.AfterDue && c.Update.OnPark == event.Hold {
		return false, errDueOvertakes
	}
	if c.Refilter {
		if err := guard.CheckNewFilter(old, &c.Update.Filter); err != nil {
			return false, err
		}
		updated = withItems(old, &c.Update.Filter)
	}
	if other := (event.Group{Filter: guard.WithPrefixes(updated.Filter, &c.Update.Filter)}); !other.SameFilter(&updated) {
		updated.Filter = other.Filter
	}
	if c.SetsAfter && old.AfterDue {
		return false, guard.Invalidf("group %q has AFTER DUE, which can't change: create another group", old.Name)
	}
	if c.SetsAfter {
		updated.After = c.Update.After
	}
	if updated.SameFilter(old) {
		updated.Filter = old.Filter
	}
	if !updated.SameFilter(old) || updated.After != old.After {
		updated.Revision++
	}
	updated.Timeout = cmp.Or(c.Update.Timeout, old.Timeout)
	updated.Tries = cmp.Or(c.Update.Tries, old.Tries)
	updated.OnPark = cmp.Or(c.Update.OnPark, old.OnPark)
	c.Groups[i] = &updated
	return !updated.SameSettings(old) || !hasOnPark(old, c.Update.OnPark), nil
}

var errDueOvertakes = fmt.Errorf("%w: a group with AFTER DUE does not deliver a stream in the order of its versions, "+
	"so it can't hold one: leave ONPARK HOLD out", event.ErrInvalid)

func (c *Catalog) setsPrefixes() bool { return c.Update != nil && guard.HasPrefixes(&c.Update.Filter) }

// hasOnPark reports whether a group acts as a request asks. A request without ONPARK accepts either value.
func hasOnPark(g *event.Group, requested event.OnPark) bool {
	return requested == 0 || g.HoldsStreams(event.Format8) == (requested == event.Hold)
}

// indexOf returns the index of the group with an ID, or -1.
func (c *Catalog) indexOf(id uint32) int {
	return slices.IndexFunc(c.Groups, func(g *event.Group) bool { return g.ID == id })
}

// describeDifference says how an existing group differs from the requested group, and what the user can do.
func describeDifference(existing, requested *event.Group) string {
	switch refiltered := withItems(existing, &requested.Filter); {
	case !refiltered.SameFilter(requested):
		return "another PREFIX: change that with EGROUP UPDATE, or choose another name"
	case existing.AfterDue && !requested.AfterDue:
		return "AFTER DUE, which can't change: name that, or choose another name"
	case !existing.AfterDue && requested.AfterDue:
		return "no AFTER DUE, which can't change: leave that out, or choose another name"
	case existing.After != requested.After:
		return fmt.Sprintf("AFTER %d: name that delay, or change it with EGROUP UPDATE",
			existing.After/actor.Millisecond)
	case !existing.SameFilter(requested):
		return "other EVENTS or TAG: name those that EGROUP LIST shows, change them with EGROUP UPDATE, or choose " +
			"another name"
	case !hasOnPark(existing, requested.OnPark):
		return "another ONPARK: leave that out, or change it with EGROUP UPDATE"
	}
	return fmt.Sprintf("TIMEOUT %d TRIES %d: name these, or change them with EGROUP UPDATE",
		existing.Timeout/actor.Millisecond, existing.Tries)
}

// withItems returns a copy of a group that has the group's own prefixes, but the names and tags of another filter.
func withItems(g *event.Group, f *event.Filter) event.Group {
	changed := *g
	changed.Filter = *f
	changed.Filter.Prefix = g.Filter.Prefix
	changed.Filter.OtherPrefixes = g.Filter.OtherPrefixes
	return changed
}
