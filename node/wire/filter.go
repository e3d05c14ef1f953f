package wire

import (
	"slices"

	"sierradb/core/event"
	"sierradb/internal/base/codec"
)

// filter is the prefixes and the items of a filter, which is as valid as that of a client's command.
func filter(c *codec.Coder, f *event.Filter) {
	text := func(text *string) { codec.Texts(c, text) }
	item := func(names, tags *[]string) {
		codec.ListUpTo(c, event.NamesMax, names, 1, text)
		codec.ListUpTo(c, event.FilterTermsMax, tags, 1, text)
		c.Require(slices.IsSorted(*names))
	}
	prefixes, items := f.PrefixCount(), f.ItemCount()
	codec.UpTo(c, event.FilterPrefixesMax, &prefixes)
	text(&f.Prefix)
	for i := range prefixes - 1 {
		text(codec.Item(c, &f.OtherPrefixes, i))
	}
	codec.UpTo(c, event.FilterItemsMax, &items)
	item(&f.Names, &f.Tags)
	for i := range items - 1 {
		other := codec.Item(c, &f.OtherItems, i)
		item(&other.Names, &other.Tags)
	}
	c.Require(c.Writes || prefixes > 0 && items > 0 && f.Check() == nil)
}
