package guard

import "sierradb/core/event"

// ErrOtherPrefixes is the error for a new filter whose prefixes are not those of its group.
var ErrOtherPrefixes = Invalidf("the prefixes of a group can't change: leave them out of the Filter")

// CheckNewFilter checks a filter that is to replace that of a group. The filter must have the group's prefixes, or
// none. If it has only names, its author has probably forgotten the group's tags, and the group would get events that
// are not meant for it. Tags that are empty but not nil say that the tags are dropped on purpose.
func CheckNewFilter(g *event.Group, f *event.Filter) error {
	isGiven := f.Prefix != "" || len(f.OtherPrefixes) > 0
	if isGiven && !prefixesOf(f).SameFilter(prefixesOf(&g.Filter)) {
		return ErrOtherPrefixes
	}
	if HasTags(&g.Filter) && f.Names != nil && f.Tags == nil && !HasTags(f) {
		return Invalidf("group %q selects by tag, and EVENTS alone would remove its tags: repeat them with TAG (in a "+
			"client, pass a query with names and tags), or send EGROUP UPDATE with EVENTS and DROPTAGS", g.Name)
	}
	return nil
}

// HasTags says whether any item of a filter has a tag.
func HasTags(f *event.Filter) bool {
	for i := range f.ItemCount() {
		if len(f.ItemAt(i).Tags) > 0 {
			return true
		}
	}
	return false
}

// prefixesOf returns a group that selects all events of the streams of a filter.
func prefixesOf(f *event.Filter) *event.Group {
	return &event.Group{Filter: event.Filter{Prefix: f.Prefix, OtherPrefixes: f.OtherPrefixes}}
}
