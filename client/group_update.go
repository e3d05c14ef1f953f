package client

import (
	"context"
	"slices"
	"time"
)

// A GroupUpdate has the settings of a [Group] that [Client.UpdateGroupWith] changes. Those that are zero stay.
type GroupUpdate struct {
	Query   *Query // as for [Client.UpdateGroupFilter]
	Timeout time.Duration
	Tries   int
	OnPark  OnPark // for the events that are parked afterwards
}

// UpdateGroupWith changes settings of a group in one step. The group keeps its progress.
func (c *Client) UpdateGroupWith(ctx context.Context, name string, u GroupUpdate) error {
	cmd := newCommand("EGROUP", "UPDATE", name)
	if u.Query != nil {
		what := All().Query(*u.Query)
		if err := what.check(c); err != nil {
			return err
		}
		if err := c.checkNewFilter(ctx, name, u.Query); err != nil {
			return err
		}
		what.filter(cmd)
		if len(u.Query.Items) == 0 {
			cmd.word("ALLEVENTS")
		}
	}
	if u.OnPark != "" {
		cmd.word("ONPARK").word(string(u.OnPark))
	}
	return c.runWithSettings(ctx, cmd, u.Timeout, u.Tries)
}

// UpdateGroup changes the Timeout and the Tries of a group, each unless it is 0. The group keeps its progress.
func (c *Client) UpdateGroup(ctx context.Context, name string, timeout time.Duration, tries int) error {
	return c.UpdateGroupWith(ctx, name, GroupUpdate{Timeout: timeout, Tries: tries})
}

// UpdateGroupFilter replaces all names and tags of a group by the items of a query; the zero Query selects every event
// of the group's streams. The query must have the group's prefixes or none. If the group selects by tag, a query with
// only names fails with INVALIDARG. The group keeps its progress, and the new filter selects all events that are stored
// after the call has returned. A change that drops names needs WithStrict(false), because the group does not go back
// for the events that it skips.
func (c *Client) UpdateGroupFilter(ctx context.Context, name string, q Query) error {
	return c.UpdateGroupWith(ctx, name, GroupUpdate{Query: &q})
}

// checkNewFilter refuses a query that drops names from the filter of a group.
func (c *Client) checkNewFilter(ctx context.Context, name string, q *Query) error {
	if q.names() == nil || c.isLenient {
		return nil
	}
	groups, err := c.Groups(ctx)
	i := slices.IndexFunc(groups, func(g Group) bool { return g.Name == name })
	if i < 0 {
		return err
	}
	return c.suspect(droppedNames(&groups[i], q.names()))
}
