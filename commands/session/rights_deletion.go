package session

import (
	"cmp"
	"slices"

	"sierradb/commands"
	"sierradb/core/access"
	"sierradb/core/event"
)

// deletionRefusal checks what a query of kind Delete names. The stream of an event id is known only to the store: see
// reachOf.
func deletionRefusal(u *access.User, q *event.Query) *commands.Error {
	switch d := q.Deletion; d.Kind {
	case event.TrimToLength, event.TrimToVersion:
		return deleteRefusal(u, access.Pattern{Text: q.Stream.ID})
	case event.SetRule:
		return deleteRefusal(u, scopeOf(d.Rule))
	case event.TryRule: // its answer names streams
		return cmp.Or(deleteRefusal(u, scopeOf(d.Rule)), readRefusal(u, scopeOf(d.Rule)))
	case event.EraseEvent, event.ShowRules, event.ProveCompacted:
		if len(u.Deletable()) == 0 {
			return commands.Errorf(commands.NoPerm, "user %s may not delete, which needs %s", u.Name, commands.NeedsDelete)
		}
		if d.Purge && !u.Deletable().Cover(access.AllStreams) {
			return commands.Errorf(commands.NoPerm,
				"BACKUP makes the deletions in all streams final, so it needs delete=* or admin=yes, "+
					"and user %s has delete=%s", u.Name, u.Delete)
		}
		return nil
	}
	return adminRefusal(u, "change the format or the commit times of the store")
}

func deleteRefusal(u *access.User, p access.Pattern) *commands.Error {
	if u.Deletable().Cover(p) {
		return nil
	}
	return commands.Errorf(commands.NoPerm, "user %s may not delete in %s, but has delete=%s", u.Name, p, grantedFor(p,
		u.Delete))
}

// scopeOf returns the streams to which a retention policy applies.
func scopeOf(rule event.Rule) access.Pattern {
	return access.Pattern{Text: rule.Prefix, Prefix: !rule.Exact}
}

// hideForeignRules removes from an answer the retention policies that apply to none of the streams in which the user
// may delete. A wider policy stays, since it deletes in those streams, too. It also removes the groups that the user
// may not list.
func (c *call) hideForeignRules() {
	d, own := c.req.query.Deletion, c.User.Deletable()
	isForeign := func(shown event.ShownRule) bool { return !own.Overlap(scopeOf(shown.Rule)) }
	d.Rules = slices.DeleteFunc(d.Rules, isForeign)
	d.MissedBy = slices.DeleteFunc(d.MissedBy, func(g *event.Group) bool {
		return !c.User.MayInspectGroup(g.Name) || partitionRefusal(c.User, &g.Filter) != nil
	})
}
