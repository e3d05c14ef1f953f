// Package guard prepares the requests that Go code makes: those of command modules, and of programs that embed a node.
//
// The store trusts its requests, because the built-in commands put them in order and check them while they parse. The
// Copy functions establish the same order and defaults, and the Check functions refuse the same values with an error
// that wraps [event.ErrInvalid]. No function writes to memory that the caller may share.
package guard

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/event"
)

// CopyFilter returns a copy of a filter, which may be nil, with the names of each item in ascending order and without
// repetitions. The store finds a name by a binary search.
func CopyFilter(f *event.Filter) *event.Filter {
	if f == nil {
		return nil
	}
	c := f.Clone()
	c.Names = sortedSet(c.Names)
	for i := range c.OtherItems {
		c.OtherItems[i].Names = sortedSet(c.OtherItems[i].Names)
	}
	return c
}

func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// CheckFilter checks the filter of a read, which may be nil.
func CheckFilter(f *event.Filter) error {
	if f == nil {
		return nil
	}
	for i := range f.ItemCount() {
		item := f.ItemAt(i)
		if err := checkNames(item.Names); err != nil {
			return err
		}
		if f.ItemCount() > 1 && len(item.Names)+len(item.Tags) == 0 {
			return Invalidf("item %d of the filter has no names and no tags, so it would match every event: "+
				"Filter.Names and Filter.Tags are item 0, and OtherItems has the others", i)
		}
	}
	return f.Check()
}

func checkNames(names []string) error {
	if names != nil && len(names) == 0 { // this node would take it for no name, and another node for any name
		return Invalidf("the list of names in a filter is empty: give at least one name, or nil for any name")
	}
	if len(names) > event.NamesMax {
		return Invalidf("an item of a filter may have %d names, got %d", event.NamesMax, len(names))
	}
	for _, name := range names {
		if err := event.CheckName(name); err != nil {
			return fmt.Errorf("%w, in the names of a filter", err)
		}
	}
	return nil
}

// CheckRuleFilter checks the filter of a condition or a consumer group. In contrast to a read, neither shows it when
// its prefix matches no stream.
func CheckRuleFilter(f *event.Filter) error {
	for i := range f.PrefixCount() {
		if err := CheckPrefix(f.PrefixAt(i)); err != nil {
			return err
		}
	}
	return CheckFilter(f)
}

// CheckPrefix checks the prefix of a condition, a consumer group or a retention policy.
func CheckPrefix(prefix string) error {
	if len(prefix) > event.StreamMax {
		return Invalidf("a prefix must be no longer than a stream id, %d bytes, got %d", event.StreamMax, len(prefix))
	}
	if strings.HasSuffix(prefix, "*") {
		return Invalidf("a * is no wildcard in the prefix %q: leave it out", prefix)
	}
	return nil
}

// Invalidf returns an error that wraps [event.ErrInvalid].
func Invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", event.ErrInvalid, fmt.Sprintf(format, args...))
}
