package wire

import (
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/core/varint"
)

// A filter is encoded as its prefixes, the count of its items, and the names and the tags of each item. Prefixes, names
// and tags are lists: a count, and each text with its length before it.

func appendFilter(dst []byte, f *event.Filter) []byte {
	dst = varint.Append(dst, uint64(f.PrefixCount()))
	for i := range f.PrefixCount() {
		dst = varint.AppendBytes(dst, f.PrefixAt(i))
	}
	dst = varint.Append(dst, uint64(f.ItemCount()))
	for i := range f.ItemCount() {
		dst = appendTexts(appendTexts(dst, f.ItemAt(i).Names), f.ItemAt(i).Tags)
	}
	return dst
}

func appendTexts(dst []byte, texts []string) []byte {
	dst = varint.Append(dst, uint64(len(texts)))
	for _, text := range texts {
		dst = varint.AppendBytes(dst, text)
	}
	return dst
}

// filter reads a filter, which is as valid as that of a client's command and shares no memory with the message.
func (r *reader) filter() *event.Filter {
	f := new(event.Filter)
	prefixes, items := r.texts(event.FilterPrefixesMax), r.AtMost(event.FilterItemsMax)
	if len(prefixes) == 0 || items == 0 {
		r.Fail()
		return f
	}
	f.Prefix = prefixes[0]
	if len(prefixes) > 1 {
		f.OtherPrefixes = prefixes[1:]
	}
	for i := range items {
		item := event.FilterItem{Names: r.texts(event.NamesMax), Tags: r.texts(event.FilterTermsMax)}
		if i == 0 {
			f.Names, f.Tags = item.Names, item.Tags
		} else {
			f.OtherItems = append(f.OtherItems, item)
		}
		if !slices.IsSorted(item.Names) {
			r.Fail()
		}
	}
	if f.Check() != nil {
		r.Fail()
	}
	return f
}

// texts reads a list, which is nil if it is empty.
func (r *reader) texts(most uint64) (texts []string) {
	for n := r.AtMost(most); n > 0 && !r.Bad; n-- {
		texts = append(texts, strings.Clone(r.text()))
	}
	return texts
}
