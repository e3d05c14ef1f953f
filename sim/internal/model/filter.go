package model

import (
	"slices"
	"strings"
)

// Filter is what PREFIX, EVENTS, TAG and OR ask for. A nil filter wants all events.
type Filter struct {
	Prefixes []string     // nil: any
	Items    []FilterItem // at least one
	Opts     [][2]string  // that it was written as; OR has an empty value
}

// FilterItem is one alternative of a filter: the names and the tags that it asks for.
type FilterItem struct {
	Names []string // nil: any
	Tags  []string
}

// LastItem returns the item that further names and tags are added to.
func (f *Filter) LastItem() *FilterItem { return &f.Items[len(f.Items)-1] }

// Takes says whether an event passes the filter.
func (f *Filter) Takes(r *Record) bool {
	if f == nil {
		return true
	}
	lacks := func(tag string) bool { return !slices.Contains(r.Tags.List(), tag) }
	fits := func(item FilterItem) bool {
		return (item.Names == nil || slices.Contains(item.Names, r.Name)) && !slices.ContainsFunc(item.Tags, lacks)
	}
	return f.HasPrefixOf(r) && slices.ContainsFunc(f.Items, fits)
}

// HasPrefixOf says whether the stream of an event passes the filter.
func (f *Filter) HasPrefixOf(r *Record) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(r.Stream, prefix) }
	return f == nil || f.Prefixes == nil || slices.ContainsFunc(f.Prefixes, begins)
}

// Wants says whether a reader has to get a record, whichever of the deletions so far it has seen.
func (f *Filter) Wants(r *Record) bool {
	return !r.Trimmed.Happened() && f.Takes(r) && (!r.Erased.Happened() || f.Takes(r.Tombstone()))
}

// Of returns the records that are wanted.
func (f *Filter) Of(records []*Record) []*Record {
	if f == nil && CountTrimmed(records) == 0 {
		return records
	}
	return slices.DeleteFunc(slices.Clone(records), func(r *Record) bool { return !f.Wants(r) })
}

// Options returns what asks for the filter again.
func (f *Filter) Options() [][2]string {
	if f == nil {
		return nil
	}
	return f.Opts
}

// Condition is what UNLESS asks for.
type Condition struct {
	Filter *Filter
	From   uint64
	Strict bool
	// IsPlain says that it has neither STRICT nor UNCHECKED, so that the format of the store decides about its check.
	IsPlain bool
}

// bytes is at least what a condition, which may be nil, counts in the queue of a replica.
func (c *Condition) bytes() (n int64) {
	if c == nil {
		return 0
	}
	for _, o := range c.Filter.Options() {
		n += int64(48 + len(o[1]) + 16*strings.Count(o[1], ","))
	}
	return 128 + n
}

// SecretTagLength is that of a tag which only one event has, and which a search of the disk can recognize.
const SecretTagLength = 13
