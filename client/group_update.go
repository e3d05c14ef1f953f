package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A GroupUpdate has the settings of a [Group] that [Client.UpdateGroupWith] changes. Those that are zero stay.
type GroupUpdate struct {
	Query   *Query // as for [Client.UpdateGroupFilter]
	Timeout time.Duration
	Tries   int
	OnPark  OnPark // for the events that are parked afterwards
	// After is the delay for the events that the group has not read yet. A pointer to 0 removes the delay.
	After *time.Duration
	// Force accepts new prefixes or a new After even if a retention policy deletes the events before they are due. It
	// also accepts a Query that drops unfinished jobs.
	Force bool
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
	if u.After != nil {
		if mistake := missingUnit("GroupUpdate.After", *u.After); mistake != "" { // it would remove the delay
			return invalidArg("%s", mistake)
		}
		cmd.word("AFTER").word(millisOf(*u.After))
	}
	if u.Force {
		cmd.word("FORCE")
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
// of the group's streams. If the query has prefixes, they replace those of the group, and the empty prefix selects all
// streams. If the group selects by tag, a query with only names fails with INVALIDARG. The group keeps its progress,
// and the new filter selects all events that are stored after the call has returned. A change that drops names or
// prefixes needs WithStrict(false), because the group does not go back for the events that it skips.
func (c *Client) UpdateGroupFilter(ctx context.Context, name string, q Query) error {
	return c.UpdateGroupWith(ctx, name, GroupUpdate{Query: &q})
}

// checkNewFilter refuses a query that drops names or prefixes from the filter of a group.
func (c *Client) checkNewFilter(ctx context.Context, name string, q *Query) error {
	if q.names() == nil && len(q.Prefixes) == 0 || c.isLenient {
		return nil
	}
	groups, err := c.Groups(ctx)
	i := slices.IndexFunc(groups, func(g Group) bool { return g.Name == name })
	if i < 0 {
		return err
	}
	var ofNames string
	if q.names() != nil {
		ofNames = droppedNames(&groups[i], q.names())
	}
	return c.suspect(cmp.Or(ofNames, droppedPrefixes(&groups[i], q.Prefixes)))
}

// droppedPrefixes describes the first prefix of a group that begins with none of the wanted ones, if any are given.
func droppedPrefixes(g *Group, wanted []string) string {
	before := g.Query.Prefixes
	if len(before) == 0 {
		before = []string{g.Prefix}
	}
	for _, old := range before {
		covers := func(prefix string) bool { return strings.HasPrefix(old, prefix) }
		if len(wanted) > 0 && !slices.ContainsFunc(wanted, covers) {
			return fmt.Sprintf("UpdateGroupFilter would drop prefixes from a filter; the group %q would skip "+
				"streams of the prefix %q. Repeat the prefixes that should stay, or use WithStrict(false)", g.Name, old)
		}
	}
	return ""
}
