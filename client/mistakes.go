package client

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/core/route"
)

// The functions of this file describe a probable mistake for [Client.suspect], or return "".

// wildcardIn describes the mistake of a prefix that ends with *.
func wildcardIn(prefixes ...string) string {
	for _, prefix := range prefixes {
		if strings.HasSuffix(prefix, "*") {
			return fmt.Sprintf("a * is no wildcard in a prefix; leave it out of %q", prefix)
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

// mistakeInEvents describes a new event whose stream id is a line of a file, or whose time was made of seconds as if
// they were milliseconds. Tests count their times from 0, so the first day of 1970 is no mistake.
func mistakeInEvents(events []NewEvent) string {
	const day = 24 * 60 * 60
	for i := range events {
		e := &events[i]
		if seconds := e.Time.Unix(); seconds >= day && seconds < 365*day {
			return fmt.Sprintf("the time of an event is in 1970; if %d counts seconds, use time.Unix", e.Time.UnixMilli())
		}
		if mistake := lineBreakIn(e.Stream); mistake != "" {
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

// mistake describes a query with a pattern, or with a list in one string.
func (q Query) mistake() string {
	mistake := wildcardIn(q.Prefixes...)
	for _, item := range q.Items {
		mistake = cmp.Or(mistake, mistakeInNames(item.Names))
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
	home := route.TagOf(strings.TrimSuffix(name, "}"))
	for _, prefix := range prefixes {
		if prefix == home {
			return fmt.Sprintf("a prefix lacks the braces of the key's hash tag; in place of %q, write %q", prefix, "{"+home+"}")
		}
		if tag := route.TagOf(prefix); tag != prefix && tag != home {
			return fmt.Sprintf("a prefix has another hash tag than the key, and only the partition of the key is read; "+
				"correct the key %q or the prefix %q", key, prefix)
		}
	}
	return ""
}
