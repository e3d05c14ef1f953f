package commands

import (
	"fmt"
	"strings"

	"sierradb/core/event"
)

// EKeep is the EKEEP module: it sets, ends and lists the rules by which old events are deleted.
var EKeep = Module{
	Spec: Spec{
		Name:    "EKEEP",
		Usage:   "[PREFIX <prefix> [MAXAGE <milliseconds>] [MAXLEN <count>]]",
		Summary: "Set, remove or list retention policies.",
		Group:   "deletion",
		Since:   "0.2.0",
		Flags:   Write,
		Right:   NeedsAdmin,
		Args: []Arg{
			{Name: "prefix", Token: "PREFIX", Type: "string", Optional: true,
				About: "the policy applies to streams whose ids begin with this; * is not a wildcard, and \"\" means all " +
					"streams"},
			{Name: "milliseconds", Token: "MAXAGE", Type: "integer", Optional: true,
				About: "delete events that were stored longer ago than this; at least 1000. A day is 86400000"},
			{Name: "count", Token: "MAXLEN", Type: "integer", Optional: true,
				About: "keep this many of the newest events of each stream; at least 1"},
		},
		Notes: []string{
			"A policy replaces the existing policy with the same prefix. PREFIX without MAXAGE and MAXLEN removes that " +
				"policy. If several policies match a stream, all of them apply. Without arguments, EKEEP lists the policies.",
			"A policy is applied right after the reply, and then every hour, or every tenth of MAXAGE if that is shorter. " +
				"It trims streams as ETRIM does. Events stay readable until the policy is applied; EDELETED waits for its " +
				"first application.",
			"Age is measured from the commit time, not from TIMESTAMP, which clients choose. Events without one count as " +
				"stored when their bucket began to record commit times. MAXAGE is paused while the clock cannot be " +
				"trusted: see " +
				"[deletion-and-retention.md](../guides/deletion-and-retention.md#wrong-clocks).",
			"After TIMEOUT, only some buckets may have the policy: repeat the command.",
		},
		Returns: "OK. The list has a map for each policy, with prefix, max_age and max_length (null if not set), and " +
			"complete, which says whether all buckets have the policy.",
		Examples: []string{"EKEEP PREFIX sensor- MAXAGE 2592000000 MAXLEN 1000", "EKEEP", "EKEEP PREFIX sensor-"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg, NotFound}, recordErrors),
	},
	New: func() Command { return new(ekeep) },
}

type ekeep struct{ deleting }

var ekeepOptions = Keywords{"PREFIX", "MAXAGE", "MAXLEN"}

// ageMin keeps some of those who think in days or seconds from losing everything.
const ageMin = 1000

func (c *ekeep) Parse(a *Args) error {
	c.init(event.ShowRules)
	rule := &c.deletion.Rule
	for a.Option(ekeepOptions) {
		switch a.Keyword {
		case "PREFIX":
			c.deletion.Kind, rule.Prefix = event.SetRule, a.prefix()
		case "MAXAGE":
			w, ok := a.nextArg("milliseconds")
			age, _ := parseUint(w)
			if rule.MaxAge = int64(age); ok && (age < ageMin || age > event.TimestampMax) {
				a.invalid("MAXAGE", "milliseconds, at least 1000: a day has 86400000", w)
			}
		case "MAXLEN":
			if rule.MaxLength = a.number("count", event.NoVersion); rule.MaxLength == 0 {
				a.Fail(Errorf(InvalidArg, "MAXLEN of a rule must be at least 1: ETRIM deletes a stream"))
			}
		}
	}
	if rule.Limits() && c.deletion.Kind != event.SetRule && a.err == nil && !a.More() {
		a.Keyword = ""
		a.badUsage(`missing PREFIX <prefix>, which is "" for all streams`)
	}
	if rule.Limits() && strings.HasSuffix(rule.Prefix, "*") { // else somebody believes that events expire
		a.Fail(errWildcard)
	}
	return a.End()
}

func (c *ekeep) Done(call *Call) {
	switch d := &c.deletion; {
	case call.Failed(c.req.Err):
	case d.Kind == event.ShowRules:
		call.Array(len(d.Rules))
		for _, rule := range d.Rules {
			replyRule(call, rule)
		}
	case !c.req.Found:
		call.Fail(Errorf(NotFound, "there is no rule for the prefix %q to end: a new one needs MAXAGE or MAXLEN",
			d.Rule.Prefix))
	default:
		tell(call, "EKEEP", d.Rule.Prefix, fmt.Sprintf("MAXAGE %d MAXLEN %d", d.Rule.MaxAge, d.Rule.MaxLength))
		call.OK()
	}
	c.deleting = deleting{}
}

func replyRule(call *Call, rule event.ShownRule) {
	limit := func(name string, n uint64) {
		if call.Simple(name); n == 0 {
			call.Null()
		} else {
			call.Uint(n)
		}
	}
	call.Map(4)
	call.Simple("prefix")
	call.BulkString(rule.Prefix)
	limit("max_age", uint64(rule.MaxAge))
	limit("max_length", rule.MaxLength)
	call.Simple("complete")
	call.Bool(rule.Complete)
}
