package router

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/guard"
	"sierradb/node/coordinator"
	"sierradb/node/internal/await"
)

// A retention policy must not delete what another policy or a group's timeout relies on, unless the command has FORCE.
// Programs for 0.11.0 can meet these refusals, so before format 8 only STRICT and STREAM are refused, as in that
// release.

// refusedAfterUpgrade is the warning that takes the place of such a refusal before format 8.
const refusedAfterUpgrade = "a retention policy conflicts with another policy or with the AFTER of a group, drops a " +
	"limit, or has the id of a stream as its prefix, which is refused after ECLUSTER UPGRADE: look at EKEEP LIST and " +
	"DRYRUN, and correct the command or add FORCE"

// checkRule returns why a retention policy with a limit can't be set or tried.
func (r *Router) checkRule(env *actor.Env, f *deleting) error {
	d := f.Deletion
	old := d.ReplacedRules()
	if len(old) == 0 && len(d.Rules) >= event.RulesMax {
		return fmt.Errorf("%w: a store has at most %d rules: end one, or give streams a common prefix",
			event.ErrInvalid, event.RulesMax)
	}
	if d.Force || slices.Contains(old, d.Rule) { // applications repeat their policies at each start
		return nil
	}
	ofScope := joinRefusals(checkOverruling(d), checkPrefix(f))
	ofUnit := checkUnit(d.Rule)
	conflict := joinRefusals(ofUnit, ofScope, checkDroppedLimit(d.Rule, old), checkTimeouts(d), checkJobs(d, old))
	if d.Strict || d.Rule.Exact {
		if ofScope != nil {
			return conflict
		}
		if f.streamsErr != nil {
			return f.streamsErr
		}
	}
	if d.Kind == event.TryRule { // it deletes nothing, and its reply names the conflicts
		return nil
	}
	if r.Format() >= segment.Format8 {
		return cmp.Or(conflict, f.streamsErr, f.groupsErr)
	}
	if ofUnit != nil {
		env.Hooks.Observe(&guard.Warning{Caller: "EKEEP", Cause: "a MAXAGE looks like seconds, but counts milliseconds, " +
			"and is refused after ECLUSTER UPGRADE: multiply it by 1000, or add FORCE"})
	} else if conflict != nil {
		env.Hooks.Observe(&guard.Warning{Caller: "EKEEP", Cause: refusedAfterUpgrade})
	}
	return nil
}

// joinRefusals returns one error with all reasons, or nil. FORCE gets past them all, so its user must know each one.
func joinRefusals(refusals ...error) (joined error) {
	for _, err := range refusals {
		if joined == nil {
			joined = err
		} else if err != nil {
			_, reason, _ := strings.Cut(err.Error(), "STRICT: ")
			joined = fmt.Errorf("%w. Also, %s", joined, reason)
		}
	}
	return joined
}

// checkUnit refuses a MAXAGE that would be whole hours or days if it counted seconds, and is no round duration in
// milliseconds.
func checkUnit(rule event.Rule) error {
	const hourInSeconds, dayInSeconds = 3600, 86400
	const second, fiveMinutes = 1000, 300_000
	age := rule.MaxAge
	isHours := age%hourInSeconds == 0 && age%second != 0
	isDays := age%dayInSeconds == 0 && age%fiveMinutes != 0
	if !isHours && !isDays {
		return nil
	}
	return fmt.Errorf("%w: STRICT: MAXAGE counts milliseconds, and this one looks like seconds; %d would delete events "+
		"after %d seconds: write %d000 for %d hours, or add FORCE", event.ErrInvalid, age, age/second, age,
		age/hourInSeconds)
}

// checkOverruling refuses a retention policy that deletes what another one keeps, or the reverse.
func checkOverruling(d *event.Deletion) error {
	var narrower, wider []event.Rule
	for _, other := range d.Rules {
		if d.Rule.Overrules(other.Rule) {
			narrower = append(narrower, other.Rule)
		}
		if other.Overrules(d.Rule) {
			wider = append(wider, other.Rule)
		}
	}
	var overrules, overruled error
	if len(narrower) > 0 {
		overrules = fmt.Errorf("%w: STRICT: the policy would delete events that a narrower policy keeps; that policy is "+
			"%s: choose a prefix that leaves its streams out, change it first, or add FORCE", event.ErrInvalid,
			describeFirst(narrower))
	}
	if len(wider) > 0 {
		overruled = fmt.Errorf("%w: STRICT: a wider policy deletes events that this policy would keep; that policy is "+
			"%s: repeat its limits or lower ones, or add FORCE", event.ErrInvalid, describeFirst(wider))
	}
	return joinRefusals(overrules, overruled)
}

// describeFirst returns the words of the first retention policy, and counts the others.
func describeFirst(rules []event.Rule) string {
	if len(rules) == 1 {
		return rules[0].Words()
	}
	return fmt.Sprintf("%s (and %d more)", rules[0].Words(), len(rules)-1)
}

// checkPrefix refuses a prefix that was probably meant as one stream.
func checkPrefix(f *deleting) error {
	if !f.prefixIsStream {
		return nil
	}
	prefix := f.Deletion.Rule.Prefix
	return fmt.Errorf("%w: STRICT: the prefix is the id of a stream, and also applies to all longer ids; %q would also "+
		"limit %q: use STREAM for that stream alone, end the prefix with a separator, or add FORCE", event.ErrInvalid,
		prefix, prefix+"0")
}

// checkDroppedLimit refuses a retention policy whose user probably means to add a limit to the one that it replaces.
func checkDroppedLimit(rule event.Rule, replaced []event.Rule) error {
	for _, old := range replaced {
		if old.MaxAge > 0 && rule.MaxAge == 0 || old.MaxLength > 0 && rule.MaxLength == 0 {
			return fmt.Errorf("%w: STRICT: the policy would drop a limit of the policy that it replaces; that policy is %s: "+
				"give both MAXAGE and MAXLEN, or add FORCE", event.ErrInvalid, old.Words())
		}
	}
	return nil
}

// checkTimeouts refuses a retention policy that cancels timeouts. It names no group, which the user may not be allowed
// to list.
func checkTimeouts(d *event.Deletion) error {
	var longest actor.Instant
	for _, g := range d.MissedBy {
		longest = max(longest, g.After)
	}
	if longest == 0 {
		return nil
	}
	return fmt.Errorf("%w: STRICT: the policy would delete events before their timeouts fire; a group has AFTER %d, and "+
		"DRYRUN names it as missed_by: raise MAXAGE above that, or add FORCE", event.ErrInvalid, longest/actor.Millisecond)
}

// checkJobs refuses a retention policy that may cancel the jobs of a group with AFTER DUE, unless it deletes no more
// than the policy that it replaces.
func checkJobs(d *event.Deletion, replaced []event.Rule) error {
	isLooser := len(replaced) > 0 && !slices.ContainsFunc(replaced, func(old event.Rule) bool {
		return isStricter(uint64(d.Rule.MaxAge), uint64(old.MaxAge)) || isStricter(d.Rule.MaxLength, old.MaxLength)
	})
	if isLooser || !slices.ContainsFunc(d.MissedBy, func(g *event.Group) bool { return g.AfterDue }) {
		return nil
	}
	return fmt.Errorf("%w: STRICT: the policy could delete events before they are due, which cancels their jobs; a group "+
		"has AFTER DUE, and DRYRUN names it as missed_by: leave its streams out, or add FORCE", event.ErrInvalid)
}

// isStricter compares two limits, of which 0 stands for none.
func isStricter(limit, old uint64) bool { return limit > 0 && (old == 0 || limit < old) }

// checkDelay is checkTimeouts and checkJobs from the side of a group that is to be created. A group that exists is
// never refused.
func (r *Router) checkDelay(k *await.Task, c *groupCall, g *event.Group) error {
	if g.After == 0 && !g.AfterDue || c.req.Force {
		return nil
	}
	l := r.awaitLookup(k, askDeletions, 0) // each bucket has all policies
	i := slices.IndexFunc(l.Rules, func(rule event.Rule) bool { return expiresBeforeDue(rule, g) })
	if l.Err != nil || i < 0 {
		return l.Err
	}
	var catalog coordinator.Catalog
	if err := r.askCatalog(k, c, &catalog); err != nil {
		return err
	}
	if existing, _ := coordinator.Find(catalog.Groups, g.Name); existing != nil && c.req.Op == event.CreateGroup {
		return nil
	}
	if r.Format() < segment.Format8 {
		k.Hooks.Observe(&guard.Warning{Caller: "EGROUP CREATE", Cause: refusedAfterUpgrade})
		return nil
	}
	if g.AfterDue {
		return fmt.Errorf("%w: STRICT: a retention policy could delete the events before they are due, which cancels their "+
			"jobs; that policy is %s: leave its streams out with PREFIX, or add FORCE", event.ErrInvalid, l.Rules[i].Words())
	}
	return fmt.Errorf("%w: STRICT: a retention policy would delete the events before their timeouts fire; that policy is "+
		"%s: raise its MAXAGE above AFTER, leave its streams out, or add FORCE", event.ErrInvalid, l.Rules[i].Words())
}

// expiresBeforeDue says whether a policy may delete events of a group before they are due.
func expiresBeforeDue(rule event.Rule, g *event.Group) bool {
	if !g.AfterDue && (rule.MaxAge == 0 || rule.MaxAge > int64(g.After/actor.Millisecond)) {
		return false
	}
	for i := range g.Filter.PrefixCount() {
		if prefix := g.Filter.PrefixAt(i); rule.AppliesTo(prefix) || strings.HasPrefix(rule.Prefix, prefix) {
			return true
		}
	}
	return false
}
