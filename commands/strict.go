package commands

import (
	"slices"
	"strings"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/guard"
)

// CheckCondition returns an INVALIDARG error if the condition of a transaction would not see the events that break its
// rule: those of other partitions, or those of the same kind as the new ones. A transaction without a condition or
// without events passes. From store format 8 on, each append gets this check, unless its condition is Unchecked.
func (c *Call) CheckCondition(t *event.Transaction) error {
	if t.Unless == nil || len(t.Events) == 0 {
		return nil
	}
	if c.state.Guarded { // the check must see what the store gets, such as names in order
		copied := guard.CopyTransaction(*t)
		t = &copied
	}
	if err := checkCondition(t, c.Partitions()); err != nil {
		return Coded(err)
	}
	return nil
}

// CheckConditionByDefault is [Call.CheckCondition] as a node applies it to each transaction. The error wraps
// [event.ErrInvalid]. Before format 8, hooks get a warning about the caller in its place. This function is for the node
// itself, and no module needs it.
func CheckConditionByDefault(
	t *event.Transaction, partitions int, format event.StoreFormat, hooks interface{ Observe(any) }, caller string,
) error {
	if t.Unless == nil || t.Unless.Unchecked || len(t.Events) == 0 {
		return nil
	}
	err := checkCondition(t, partitions)
	if err != nil && format < event.Format8 {
		hooks.Observe(&guard.Warning{Caller: caller, Cause: "a condition can't see the events of its own rule, and " +
			"will be refused after ECLUSTER UPGRADE: correct it, or mark it as UNCHECKED"})
		return nil
	}
	return err
}

// checkCondition returns a message that begins with "STRICT: " and the cause, which has no words of the user and ends
// at the first semicolon. Programs may rely on that.
func checkCondition(t *event.Transaction, partitions int) error {
	if err := checkKeyIsHashTag(t); err != nil {
		return err
	}
	if partitions > 1 {
		if err := checkPrefixes(&t.Unless.Filter, route.TagOf(t.Events[0].Stream)); err != nil {
			return err
		}
	}
	return checkSeesOwnEvents(&t.Unless.Filter, t.Events)
}

// unlessMeant ends each refusal of a condition.
const unlessMeant = "or, if the condition is meant so, write UNLESS UNCHECKED, or turn strict off for the call in " +
	"a client of 0.12.0 or later"

// checkKeyIsHashTag refuses a key that puts the events into another partition than their stream ids would.
func checkKeyIsHashTag(t *event.Transaction) error {
	checked := ""
	for i := range t.Events {
		stream := t.Events[i].Stream
		hashTag := route.TagOf(stream)
		if hashTag != checked && route.KeyOf(hashTag) != t.Key {
			return guard.Invalidf("STRICT: the partition key is not the streams' key in braces, so the condition "+
				"misses events that are appended without this key; give the key in braces, which is %s for stream %s, %s",
				clienttext.Quote([]byte("{"+hashTag+"}")), clienttext.Quote([]byte(stream)), unlessMeant)
		}
		checked = hashTag
	}
	return nil
}

// checkPrefixes refuses a filter that also matches streams of other partitions, where a condition does not search.
func checkPrefixes(f *event.Filter, hashTag string) error {
	const remedy = "give all streams of the rule one key in braces, as in {users}user-1, and use it in the key and in " +
		"each PREFIX, " + unlessMeant
	for i := range f.PrefixCount() {
		prefix := f.PrefixAt(i)
		if prefix == "" {
			return guard.Invalidf("STRICT: the condition has no PREFIX, and it sees only the partition of its key; %s",
				remedy)
		}
		own := route.TagOf(prefix)
		if hasBraces := own != prefix; !hasBraces || own != hashTag {
			return guard.Invalidf("STRICT: a PREFIX lacks the key in braces, and the condition sees only the "+
				"partition of its key; PREFIX %s does not contain %s: %s", clienttext.Quote([]byte(prefix)),
				clienttext.Quote([]byte("{"+hashTag+"}")), remedy)
		}
	}
	return nil
}

// checkSeesOwnEvents refuses a filter that no new event matches: a rival's equal append would not fail the condition.
func checkSeesOwnEvents(f *event.Filter, events []event.NewEvent) error {
	if slices.ContainsFunc(events, func(ev event.NewEvent) bool { return f.Matches(ev.Stream, ev.Name, ev.Tags) }) {
		return nil
	}
	prefixes := event.Filter{Prefix: f.Prefix, OtherPrefixes: f.OtherPrefixes}
	inside := false
	for i := range events {
		ev := &events[i]
		if !prefixes.Matches(ev.Stream, ev.Name, ev.Tags) {
			continue
		}
		inside = true
		if tag, found := missingTag(f, ev); found {
			return guard.Invalidf("STRICT: no new event has the tags of the condition, so the same append would "+
				"succeed twice; give event %s the tag %s, in the same case, %s", clienttext.Quote([]byte(ev.Name)),
				clienttext.Quote([]byte(tag)),
				unlessMeant)
		}
	}
	if !inside {
		return guard.Invalidf("STRICT: no new event is in a stream with a PREFIX of the condition, so the same "+
			"append would succeed twice; add a PREFIX with which stream %s begins, %s",
			clienttext.Quote([]byte(events[0].Stream)),
			unlessMeant)
	}
	return guard.Invalidf("STRICT: no new event has a name of the condition, so the same append would succeed "+
		"twice; compare EVENTS %s with the name %s, %s", clienttext.Quote([]byte(strings.Join(f.Names, ","))),
		clienttext.Quote([]byte(events[0].Name)), unlessMeant)
}

// missingTag returns a tag that an event lacks, from the first item of a filter that accepts the event's name.
func missingTag(f *event.Filter, ev *event.NewEvent) (string, bool) {
	for i := range f.ItemCount() {
		item := f.ItemAt(i)
		if item.Names != nil && !slices.Contains(item.Names, ev.Name) {
			continue
		}
		for _, tag := range item.Tags {
			if !ev.Tags.Has(tag) {
				return tag, true
			}
		}
	}
	return "", false
}
