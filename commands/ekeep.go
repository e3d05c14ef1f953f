package commands

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/internal/link"
	"sierradb/core/event"
)

// EKeep is the EKEEP module: it sets, tries, removes and lists retention policies.
var EKeep = Module{
	Spec: Spec{
		Name: "EKEEP",
		Usage: "[LIST | (PREFIX <prefix> | STREAM <stream_id>) [MAXAGE <milliseconds>] [MAXLEN <count>] [FORCE] " +
			"[STRICT] [DRYRUN]]",
		Summary: "Set, try, remove or list retention policies.",
		Group:   "deletion",
		Since:   "0.2.0",
		Flags:   Write,
		Right:   NeedsDelete,
		Args: []Arg{
			{Name: "list", Token: "LIST", Type: "pure-token", Optional: true, About: "list all policies; the default"},
			{Name: "prefix", Token: "PREFIX", Type: "string", Optional: true,
				About: "the policy applies to streams whose ids begin with this; * is not a wildcard, and \"\" means all " +
					"streams"},
			{Name: "stream_id", Token: "STREAM", Type: "string", Optional: true,
				About: "the policy applies to exactly this stream id, under any partition key"},
			{Name: "milliseconds", Token: "MAXAGE", Type: "integer", Optional: true,
				About: "delete events that were stored longer ago than this; at least 1000. A day is 86400000"},
			{Name: "count", Token: "MAXLEN", Type: "integer", Optional: true,
				About: "keep this many of the newest events of each stream; at least 1"},
			{Name: "force", Token: "FORCE", Type: "pure-token", Optional: true,
				About: "set the policy although it would be refused for one of the reasons below"},
			{Name: "strict", Token: "STRICT", Type: "pure-token", Optional: true,
				About: "make the first two checks below even with DRYRUN, or in a store that still has format 7; STREAM " +
					"implies STRICT"},
			{Name: "dryrun", Token: "DRYRUN", Type: "pure-token", Optional: true,
				About: "count what the policy would delete now, and store nothing"},
		},
		Notes: []string{
			"A new policy replaces the one with the same PREFIX or STREAM. To remove a policy, send its PREFIX or STREAM " +
				"without MAXAGE and MAXLEN. After the error TIMEOUT, repeat the command, because only some buckets may have " +
				"the change.",
			"**If several policies match a stream, all of them apply.** So a MAXAGE of a day for `log-` overrules a year " +
				"for `log-audit-`. In general, a wider policy *overrules* a narrower one if its MAXAGE or MAXLEN is lower, " +
				"or if it has one of these limits and the narrower policy does not.",
			"The node refuses a policy that is probably a mistake. Unless you add FORCE, the command fails with INVALIDARG " +
				"in these cases:\n\n" +
				"- The policy overrules another one, or is overruled.\n" +
				"- Its PREFIX is the whole id of a stream, as `cart-1` is, which also matches `cart-10`.\n" +
				"- Its MAXAGE does not exceed the delay (AFTER) of a consumer group for the same streams.\n" +
				"- It applies to streams of a group with AFTER DUE, whose jobs it could cancel. Raising the limits of an " +
				"existing policy is allowed.\n" +
				"- It lacks a MAXAGE or MAXLEN that the policy which it replaces has.\n" +
				"- Its MAXAGE looks like hours or days in seconds, as 3600 and 2592000 do.",
			"You can always repeat a stored policy, or remove one, without FORCE. The checks don't see a policy or group " +
				"that another client sets at the same moment.",
			"MAXAGE also deletes a [snapshot](../guides/aggregates.md#snapshots) of an aggregate, once all events that the " +
				"aggregate's stream had before that snapshot have expired. DRYRUN does not count snapshots. Trims and MAXLEN " +
				"delete no snapshot, because it may be the only copy of a state. Snapshots expire only from [store " +
				"format 8](../operating/upgrading.md#ecluster-upgrade) on.",
			"To set a policy, the user needs the right to delete in all streams that the policy can match. LIST shows only " +
				"the policies that apply to some stream in which the user may delete.",
			"A policy trims right after the reply, and then every hour, or every tenth of MAXAGE if that is shorter. An " +
				"expired event stays readable until the next of these trims. Its age counts from its [commit " +
				"time](../guides/deletion-and-retention.md#commit-times). MAXAGE deletes nothing while the server [suspects a " +
				"wrong clock](../operating/troubleshooting.md#wrong-clocks).",
		},
		Returns: "OK. LIST: a map for each policy. DRYRUN: a map that says what the policy would delete. " +
			"docs/reference/commands.md has the fields.",
		Examples: []string{
			"EKEEP PREFIX sensor- MAXAGE 2592000000 MAXLEN 1000 DRYRUN",
			"EKEEP PREFIX sensor- MAXAGE 2592000000 MAXLEN 1000", "EKEEP STREAM cart-1 MAXLEN 100", "EKEEP LIST",
			"EKEEP PREFIX sensor-",
		},
		Errors: inTableOrder([]Code{Syntax, InvalidArg, NotFound}, recordErrors),
	},
	New: func() Command { return new(ekeep) },
}

type ekeep struct{ deleting }

var ekeepOptions = Keywords{"PREFIX", "STREAM", "MAXAGE", "MAXLEN", "FORCE", "STRICT", "DRYRUN", "LIST"}

func (c *ekeep) Parse(a *Args) error {
	c.init(event.ShowRules)
	d := &c.deletion
	var options, scopes int
	var dryRun, list bool
	for ; a.Option(ekeepOptions); options++ {
		switch a.Keyword {
		case "PREFIX":
			d.Rule.Prefix = a.prefix()
			scopes++
		case "STREAM":
			d.Rule.Prefix = strings.Clone(a.Stream())
			d.Rule.Exact = true
			scopes++
		case "MAXAGE":
			d.Rule.MaxAge = parseMaxAge(a)
		case "MAXLEN":
			d.Rule.MaxLength = a.number("count", event.NoVersion)
			if d.Rule.MaxLength == 0 {
				a.Fail(Errorf(InvalidArg, "MAXLEN of a rule must be at least 1: ETRIM deletes a stream"))
			}
		case "FORCE":
			d.Force = true
		case "STRICT":
			d.Strict = true
		case "DRYRUN":
			dryRun = true
		case "LIST":
			list = true
		}
	}
	a.Keyword = ""
	switch {
	case options == 0 || a.err != nil:
	case list && options > 1:
		a.badUsage("LIST takes no other option")
	case list:
	case scopes == 0:
		a.badUsage(`missing PREFIX <prefix>, which is "" for all streams, or STREAM <stream_id>`)
	case scopes > 1:
		a.badUsage("a policy has PREFIX or STREAM, not both")
	case dryRun && !d.Rule.Limits(): // else the command would remove the policy
		a.badUsage("DRYRUN needs MAXAGE or MAXLEN")
	case dryRun:
		d.Kind = event.TryRule
	default:
		d.Kind = event.SetRule
	}
	refuseWildcard(a, d.Rule)
	return a.End()
}

func parseMaxAge(a *Args) int64 {
	w, ok := a.nextArg("milliseconds")
	age, _ := parseUint(w)
	if ok && (age < link.AgeMin || age > event.TimestampMax) {
		a.invalid("MAXAGE", "milliseconds, at least 1000: a day has 86400000", w)
	}
	return int64(age)
}

// refuseWildcard refuses a retention policy that ends with a star, whose user would believe that events expire.
func refuseWildcard(a *Args, rule event.Rule) {
	switch {
	case !rule.Limits() || !strings.HasSuffix(rule.Prefix, "*"):
	case rule.Exact:
		a.Fail(Errorf(InvalidArg, "a * is no wildcard in STREAM: for several streams, use PREFIX without the *"))
	default:
		a.Fail(errWildcard)
	}
}

func (c *ekeep) Done(call *Call) {
	switch d := &c.deletion; {
	case call.Failed(c.req.Err):
	case d.Kind == event.ShowRules:
		replyRules(call, d.Rules)
	case d.Kind == event.TryRule:
		replyDryRun(call, d)
	case !c.req.Found:
		call.Fail(noSuchRule(d))
	default:
		logRule(call, d)
		call.OK()
	}
	c.deleting = deleting{}
}

// noSuchRule returns the error for the removal of a retention policy that does not exist.
func noSuchRule(d *event.Deletion) error {
	remedy := "a new one needs MAXAGE or MAXLEN"
	if i := slices.IndexFunc(d.Rules, func(o event.ShownRule) bool { return o.Prefix == d.Rule.Prefix }); i >= 0 {
		remedy = "there is one for " + d.Rules[i].Scope()
	}
	if d.Rule.Exact {
		return Errorf(NotFound, "there is no policy for the stream %q to remove: %s", d.Rule.Prefix, remedy)
	}
	return Errorf(NotFound, "there is no rule for the prefix %q to end: %s", d.Rule.Prefix, remedy)
}

// logRule lets the node's log say which retention policy was set.
func logRule(call *Call, d *event.Deletion) {
	what := fmt.Sprintf("MAXAGE %d MAXLEN %d", d.Rule.MaxAge, d.Rule.MaxLength)
	if !d.Rule.Limits() {
		what += ", which removes the policy"
	}
	if d.Force {
		what += " FORCE"
	}
	if d.Rule.Exact {
		what = "STREAM " + what
	}
	tell(call, d, "EKEEP", d.Rule.Prefix, what)
}
