package client

import (
	"fmt"
	"slices"
	"strings"
)

// A Query selects events by stream, name and tags. An event matches if its stream id begins with one of the Prefixes
// and it matches one of the Items. A list that is empty excludes nothing, so the zero Query matches every event.
type Query struct {
	Prefixes []string
	Items    []QueryItem
}

// A QueryItem matches the events that have one of its Names and all of its Tags. One of the lists may be empty.
type QueryItem struct {
	Names []string
	Tags  []string
}

// hasPrefixOf reports whether the prefixes of the query include a stream.
func (q Query) hasPrefixOf(stream string) bool {
	isPrefix := func(prefix string) bool { return strings.HasPrefix(stream, prefix) }
	return len(q.Prefixes) == 0 || slices.ContainsFunc(q.Prefixes, isPrefix)
}

// matches reports whether the query would find an event in its partition.
func (q Query) matches(e NewEvent) bool {
	isMissing := func(tag string) bool { return !slices.Contains(e.Tags, tag) }
	fits := func(item QueryItem) bool {
		return (len(item.Names) == 0 || slices.Contains(item.Names, e.Name)) && !slices.ContainsFunc(item.Tags, isMissing)
	}
	return q.hasPrefixOf(e.Stream) && (len(q.Items) == 0 || slices.ContainsFunc(q.Items, fits))
}

// names returns the event names that the query selects, or nil if it may select any.
func (q Query) names() (names []string) {
	for _, item := range q.Items {
		if len(item.Names) == 0 {
			return nil
		}
		names = append(names, item.Names...)
	}
	return names
}

// words returns the query as the filter of a command.
func (q Query) words() ([]string, error) {
	var words []string
	for _, prefix := range q.Prefixes {
		words = append(words, "PREFIX", prefix)
	}
	for i, item := range q.Items {
		if len(item.Names)+len(item.Tags) == 0 {
			return nil, &Error{Code: "SYNTAX", Text: fmt.Sprintf("query item %d has neither names nor tags", i)}
		}
		if i > 0 {
			words = append(words, "OR")
		}
		if len(item.Names) > 0 {
			list, err := nameList(item.Names)
			if err != nil {
				return nil, err
			}
			words = append(words, "EVENTS", list)
		}
		for _, tag := range item.Tags {
			words = append(words, "TAG", tag)
		}
	}
	return words, nil
}

// nameList returns the argument of EVENTS.
func nameList(names []string) (string, error) {
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return name == "" || name[0] == ',' }) {
		return "", &Error{Code: "INVALIDARG", Text: "no event name, or one that is empty or begins with a comma"}
	}
	escaped := make([]string, len(names))
	for i, name := range names {
		escaped[i] = strings.ReplaceAll(name, ",", ",,")
	}
	return strings.Join(escaped, ","), nil
}
