package router

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/coordinator"
	"sierradb/node/replica"
)

// A retention policy whose MAXAGE does not exceed the AFTER of a group cancels that group's timeouts. Whichever of the
// two comes second causes a warning. The reads for that warning never make a command fail.

// expiresBeforeDue says whether a policy may delete events of a group before they are due.
func expiresBeforeDue(rule event.Rule, g *event.Group) bool {
	if rule.MaxAge == 0 || rule.MaxAge > int64(g.After/actor.Millisecond) {
		return false
	}
	for i := range g.Filter.PrefixCount() {
		if prefix := g.Filter.PrefixAt(i); rule.AppliesTo(prefix) || strings.HasPrefix(rule.Prefix, prefix) {
			return true
		}
	}
	return false
}

// askGroups reads the groups for a policy that is set or tried.
func (r *Router) askGroups(env *actor.Env, f *deleting) {
	f.Deletion.MissedBy = nil
	if f.Deletion.Rule.MaxAge > 0 {
		f.unanswered++
		r.askCatalog(env, &coordinator.Catalog{Owner: f})
	}
}

// groupsRead takes the answer to askGroups.
func (f *deleting) groupsRead(r *Router, env *actor.Env, answer *coordinator.Catalog) *event.Query {
	d := f.Deletion
	d.MissedBy = slices.DeleteFunc(answer.Groups, func(g *event.Group) bool { return !expiresBeforeDue(d.Rule, g) })
	f.lacksGroups = answer.Err != nil
	f.unanswered--
	if f.unanswered == 0 && f.Err == nil {
		r.listedRules(env, f)
	}
	return f.ifDone(env)
}

// warnOfGroups is called when the first bucket has stored a record.
func (f *deleting) warnOfGroups(env *actor.Env) {
	if d := f.Deletion; d.Kind == event.SetRule && len(d.MissedBy) > 0 {
		env.Hooks.Observe(&event.ExpiresBeforeDue{Rule: d.Rule, Groups: slices.Clone(d.MissedBy)})
	}
}

// rulesForGroup is the lookup of the retention policies for a group that is created.
type rulesForGroup struct{ call *groupCall }

// askRules reads the policies from bucket 0, which has just answered with the catalog.
func (r *Router) askRules(env *actor.Env, c *groupCall) {
	if c.req.Op == event.CreateGroup && c.def.After > 0 {
		c.unanswered++
		r.sendLookup(env, &replica.Lookup{Owner: rulesForGroup{c}, Selection: event.Selection{Kind: event.AskDeletions}}, 0)
	}
}

// lookedUp warns of the first policy that cancels timeouts of the group.
func (o rulesForGroup) lookedUp(r *Router, env *actor.Env, l *replica.Lookup) *event.Query {
	c := o.call
	if i := slices.IndexFunc(l.Rules, func(rule event.Rule) bool { return expiresBeforeDue(rule, c.def) }); i >= 0 {
		env.Hooks.Observe(&event.ExpiresBeforeDue{Rule: l.Rules[i], Groups: []*event.Group{c.def}})
	}
	c.unanswered--
	if c.unanswered == 0 {
		r.finishGroupCall(env, c, c.Err)
		r.beginGroupCall(env)
	}
	return nil
}
