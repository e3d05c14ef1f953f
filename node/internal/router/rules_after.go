package router

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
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

// warnOfGroups is called when the first bucket has stored a record.
func (f *deleting) warnOfGroups(env *actor.Env) {
	if d := f.Deletion; d.Kind == event.SetRule && len(d.MissedBy) > 0 {
		env.Hooks.Observe(&fact.ExpiresBeforeDue{Rule: d.Rule, Groups: slices.Clone(d.MissedBy)})
	}
}

// warnOfRules warns of the first policy that cancels timeouts of a new group.
func warnOfRules(env *actor.Env, rules []event.Rule, g *event.Group) {
	if i := slices.IndexFunc(rules, func(rule event.Rule) bool { return expiresBeforeDue(rule, g) }); i >= 0 {
		env.Hooks.Observe(&fact.ExpiresBeforeDue{Rule: rules[i], Groups: []*event.Group{g}})
	}
}
