package commands

import "sierradb/core/event"

// overrulingMax is how many retention policies are named that overrule a given policy. Nested prefixes could else make
// a list of 1,000 policies tens of megabytes long.
const overrulingMax = 10

// overrulingRules returns the first of the listed retention policies that overrule a given policy.
func overrulingRules(rule event.Rule, listed []event.ShownRule) (wider []event.Rule) {
	for _, other := range listed {
		if len(wider) < overrulingMax && other.Overrules(rule) {
			wider = append(wider, other.Rule)
		}
	}
	return wider
}

// overruledRules returns the listed retention policies that a given policy overrules.
func overruledRules(rule event.Rule, listed []event.ShownRule) (narrower []event.Rule) {
	for _, other := range listed {
		if rule.Overrules(other.Rule) {
			narrower = append(narrower, other.Rule)
		}
	}
	return narrower
}

// replyRules writes the reply of EKEEP LIST.
func replyRules(call *Call, rules []event.ShownRule) {
	call.Array(len(rules))
	for _, rule := range rules {
		call.Map(6)
		replyScope(call, "prefix", rule.Prefix, !rule.Exact)
		replyScope(call, "stream", rule.Prefix, rule.Exact)
		call.Simple("max_age")
		call.intOrNull(rule.MaxAge, rule.MaxAge > 0)
		call.Simple("max_length")
		call.intOrNull(int64(rule.MaxLength), rule.MaxLength > 0)
		call.Simple("complete")
		call.Bool(rule.Complete)
		replyPrefixes(call, "overruled_by", overrulingRules(rule.Rule, rules))
	}
}

func replyScope(call *Call, name, scope string, isSet bool) {
	call.Simple(name)
	if isSet {
		call.BulkString(scope)
	} else {
		call.Null()
	}
}

func replyPrefixes(call *Call, name string, rules []event.Rule) {
	call.Simple(name)
	call.Array(len(rules))
	for _, rule := range rules {
		call.BulkString(rule.Prefix)
	}
}

func replyDryRun(call *Call, d *event.Deletion) {
	run := &d.DryRun
	call.Map(8)
	call.count("streams", run.Streams)
	call.count("events", run.Events)
	call.count("matched", run.Matched)
	call.Simple("examples")
	call.Array(len(run.Examples))
	for _, id := range run.Examples {
		call.BulkString(id)
	}
	replyPrefixes(call, "overrules", overruledRules(d.Rule, d.Rules))
	replyPrefixes(call, "overruled_by", overrulingRules(d.Rule, d.Rules))
	call.Simple("complete")
	call.Bool(run.Complete)
	call.Simple("missed_by")
	call.Array(len(d.MissedBy))
	for _, g := range d.MissedBy {
		call.BulkString(g.Name)
	}
}
