package client

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/core/route"
)

// The functions of this file describe a probable mistake for [Client.suspect], or return "".

// mistakeInPrefixes describes prefixes that are a pattern, or a list in one string.
func mistakeInPrefixes(prefixes ...string) string {
	for _, prefix := range prefixes {
		if strings.HasSuffix(prefix, "*") {
			return fmt.Sprintf("a * is no wildcard in a prefix; leave it out of %q", prefix)
		}
	}
	if len(prefixes) != 1 {
		return ""
	}
	prefix := prefixes[0]
	withoutHashTag := strings.Replace(prefix, "{"+route.TagOf(prefix)+"}", "", 1)
	if strings.Contains(withoutHashTag, ",") {
		return fmt.Sprintf("a comma does not separate prefixes; %q is one prefix: give each prefix by itself", prefix)
	}
	return ""
}

// whitespaceIn describes a tag that begins or ends with white space, such as a part of "a, b". A correlation id may be
// any text, and its handler could not correct it.
func whitespaceIn(tags []string) string {
	for _, tag := range tags {
		if strings.TrimSpace(tag) != tag && !strings.HasPrefix(tag, correlationPrefix) {
			return fmt.Sprintf("a tag begins or ends with white space, which makes it another tag; remove that from %q", tag)
		}
	}
	return ""
}

// missingUnit describes the mistake of a duration that was written as a number of seconds or milliseconds.
func missingUnit(name string, d time.Duration) string {
	if d <= 0 || d >= time.Millisecond {
		return ""
	}
	return unitAdvice(name, d)
}

func unitAdvice(name string, d time.Duration) string {
	return fmt.Sprintf("%s seems to lack its unit; %d is %s: multiply it by a unit such as time.Second", name, d, d)
}

// mistakeInStream describes the id of a stream to read that is a pattern, or a line of a file.
func mistakeInStream(id string) string {
	if strings.HasSuffix(id, "*") {
		return fmt.Sprintf("a * is no wildcard in a stream id; in place of %q, follow a prefix, or list its streams", id)
	}
	return lineBreakIn(id)
}

func lineBreakIn(id string) string {
	if strings.HasSuffix(id, "\r") || strings.HasSuffix(id, "\n") {
		return fmt.Sprintf("a stream id ends with a line break; remove it from %q", id)
	}
	return ""
}

// mistakeInEvents describes a new event whose stream id is a line of a file, whose tag has white space around it, or
// whose time was made of seconds as if they were milliseconds. Tests count their times from 0, so the first day of 1970
// is no mistake.
func mistakeInEvents(events []NewEvent) string {
	const day = 24 * 60 * 60
	for i := range events {
		e := &events[i]
		if seconds := e.Time.Unix(); seconds >= day && seconds < 365*day {
			return fmt.Sprintf("the time of an event is in 1970; if %d counts seconds, use time.Unix", e.Time.UnixMilli())
		}
		if mistake := cmp.Or(lineBreakIn(e.Stream), whitespaceIn(e.Tags)); mistake != "" {
			return mistake
		}
	}
	return ""
}

// mistakeInNames describes event names to select that are a pattern, or a list in one string.
func mistakeInNames(names []string) string {
	if slices.Contains(names, "*") {
		return "a * is no wildcard for event names; to select all names, give none"
	}
	if len(names) == 1 && strings.Contains(names[0], ",") {
		return fmt.Sprintf("a comma does not separate event names; %q is one name: give each name by itself", names[0])
	}
	return ""
}

// mistake describes a query with a pattern, with a list in one string, or with white space around a tag.
func (q Query) mistake() string {
	mistake := mistakeInPrefixes(q.Prefixes...)
	for _, item := range q.Items {
		mistake = cmp.Or(mistake, mistakeInNames(item.Names), whitespaceIn(item.Tags))
		for _, tag := range item.Tags {
			if mistake == "" && strings.HasSuffix(tag, "*") {
				mistake = fmt.Sprintf("a * is no wildcard in a tag; in place of %q, give the events a tag that they share", tag)
			}
		}
	}
	return mistake
}

// mistakeInScope describes a prefix that does not go with a key in braces, so that a search finds nothing.
func mistakeInScope(key string, prefixes []string) string {
	name, inBraces := strings.CutPrefix(key, "{")
	if !inBraces {
		return ""
	}
	keyTag := route.TagOf(strings.TrimSuffix(name, "}"))
	for _, prefix := range prefixes {
		if prefix == keyTag {
			return fmt.Sprintf("a prefix lacks the braces of the key; in place of %q, write %q", prefix,
				"{"+keyTag+"}")
		}
		if tag := route.TagOf(prefix); tag != prefix && tag != keyTag {
			return fmt.Sprintf("a prefix has another key in braces than the call, and only one partition is read; "+
				"correct the key %q or the prefix %q", key, prefix)
		}
	}
	return ""
}

// mistakeInPartitions describes a prefix whose key in braces gives none of the keys that name the partitions to read.
// The check needs keys that stream ids give, which are UUIDs of version 5: any other key may hold streams with any id,
// and a number may come from a loop over all partitions.
func mistakeInPartitions(partitions []Partition, prefixes ...string) string {
	mayHoldAnyID := func(p Partition) bool {
		key, isKey := p.(PartitionKey)
		return !isKey || uuid.UUID(key).Version() != 5
	}
	if len(partitions) == 0 || slices.ContainsFunc(partitions, mayHoldAnyID) {
		return ""
	}
	for _, prefix := range prefixes {
		var defaultKey Partition = PartitionKey(route.HomeOf(prefix))
		if route.TagOf(prefix) != prefix && !slices.Contains(partitions, defaultKey) {
			return fmt.Sprintf("a prefix has another key in braces than the call, and only one partition is read; "+
				"correct the partition or the prefix %q", prefix)
		}
	}
	return ""
}

// missingWords are what the languages of the clients print for a missing value.
var missingWords = []string{"undefined", "null", "None", "<nil>"}

// missingValueIn describes a stream id, a key or a tag that has such a word as its key in braces or as its last part.
// The word may come from a user, so this is only for [Client.warn].
func missingValueIn(texts ...string) string {
	for _, text := range texts {
		hashTag := route.TagOf(text)
		for _, word := range missingWords {
			rest, isLast := strings.CutSuffix(text, word)
			if hashTag == word && text != word || isLast && rest != "" && strings.ContainsAny(rest[len(rest)-1:], "-:=") {
				return fmt.Sprintf("a stream id, a key or a tag seems to be built from a missing value; check %q, or use "+
					"WithStrict(false)", text)
			}
		}
	}
	return ""
}

// missingValue is missingValueIn for the tags of a query.
func (q Query) missingValue() (text string) {
	for _, item := range q.Items {
		text = cmp.Or(text, missingValueIn(item.Tags...))
	}
	return text
}

// unguardedIn describes an event of a decision that neither matches its query nor is of a stream with an expected
// version. Two writers could decide on the same state, and both append such an event.
func unguardedIn(decision []NewEvent, matches func(NewEvent) bool) string {
	hasVersion := make(map[string]bool)
	for i := range decision {
		if kind := decision[i].Expected.kind; kind == empty || kind == exact {
			hasVersion[decision[i].Stream] = true
		}
	}
	for _, e := range decision {
		if !hasVersion[e.Stream] && !matches(e) {
			return fmt.Sprintf("a decision has an event that its condition does not guard; give %q of the stream %q an "+
				"expected version or, in Decide, the names and tags of the query. If no rule depends on that event, use "+
				"WithStrict(false)", e.Name, e.Stream)
		}
	}
	return ""
}

// droppedNames describes the event names that a group would skip after a change of its filter.
func droppedNames(g *Group, wanted []string) string {
	before := g.selectedNames()
	dropped := "all names but " + strings.Join(wanted, ", ")
	if before != nil {
		isWanted := func(name string) bool { return slices.Contains(wanted, name) }
		dropped = strings.Join(slices.DeleteFunc(slices.Clone(before), isWanted), ", ")
	}
	if dropped == "" {
		return ""
	}
	return fmt.Sprintf("UpdateGroupFilter would drop names from a filter; the group %q would skip %s. Repeat the names "+
		"that should stay, or use WithStrict(false)", g.Name, dropped)
}
