package guard

import (
	"slices"

	"sierradb/core/event"
)

// CheckNewFilter checks a filter whose items are to replace those of a group. If it has only names, its author has
// probably forgotten the group's tags, and the group would get events that are not meant for it. Tags that are empty
// but not nil say that the tags are dropped on purpose.
func CheckNewFilter(g *event.Group, f *event.Filter) error {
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

// HasPrefixes says whether the filter of an update has prefixes. The empty prefix counts only among OtherPrefixes.
func HasPrefixes(f *event.Filter) bool { return f.Prefix != "" || len(f.OtherPrefixes) > 0 }

// WithPrefixes returns a group's filter with the prefixes of an update, if that has any.
func WithPrefixes(f event.Filter, update *event.Filter) event.Filter {
	if HasPrefixes(update) {
		f.Prefix, f.OtherPrefixes = update.Prefix, nil
	}
	if update.Prefix != "" { // the empty prefix includes all others
		f.OtherPrefixes = update.OtherPrefixes
	}
	return f
}

// Covers says whether a filter selects every event that another one selects.
func Covers(f, other *event.Filter) bool {
	for i := range other.PrefixCount() {
		if !f.HasPrefixOf(other.PrefixAt(i)) {
			return false
		}
	}
	for i := range other.ItemCount() {
		if !coversItem(f, other.ItemAt(i)) {
			return false
		}
	}
	return true
}

func coversItem(f *event.Filter, item event.FilterItem) bool {
	lacks := func(tag string) bool { return !slices.Contains(item.Tags, tag) }
	var names []string
	for i := range f.ItemCount() {
		switch own := f.ItemAt(i); {
		case slices.ContainsFunc(own.Tags, lacks):
		case own.Names == nil:
			return true
		default:
			names = append(names, own.Names...)
		}
	}
	slices.Sort(names)
	return item.Names != nil && !slices.ContainsFunc(item.Names, func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return !found
	})
}
