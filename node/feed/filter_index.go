package feed

import (
	"slices"

	"sierradb/core/event"
)

// filterIndex finds the subscribers whose filters may want an event, without a look at the others.
type filterIndex struct {
	lists   map[filterKey][]*Subscriber
	lengths []prefixLength // of the prefixes in the keys, ascending
	count   int            // of subscribers
	groups  int            // how many of them are groups
	keys    []filterKey    // scratch of keysOf
}

// filterKey is something that an event must have: a prefix of its stream id, and a name or a tag unless term is empty.
type filterKey struct{ prefix, term string }

type prefixLength struct{ bytes, keys int }

// keysMax is how many keys a filter has at most, unless it has more prefixes. Groups are far fewer than subscriptions.
const keysMax, groupKeysMax = 16, 128

// keysOf returns keys of which each event that a subscriber wants has at least one. They are valid until the next call.
func (x *filterIndex) keysOf(sub *Subscriber) []filterKey {
	f, most := sub.awaited(), keysMax
	if sub.isGroup() {
		most = groupKeysMax
	}
	x.keys = x.keys[:0]
	for i := range f.ItemCount() {
		item := f.ItemAt(i)
		terms := item.Names
		if len(item.Tags) > 0 {
			terms = item.Tags[:1]
		}
		if len(terms) == 0 || len(x.keys)+len(terms)*f.PrefixCount() > most {
			x.keys = appendKeys(x.keys[:0], f, "")
			break
		}
		for _, term := range terms {
			x.keys = appendKeys(x.keys, f, term)
		}
	}
	return x.keys
}

func appendKeys(dst []filterKey, f *event.Filter, term string) []filterKey {
	for i := range f.PrefixCount() {
		dst = append(dst, filterKey{f.PrefixAt(i), term})
	}
	return dst
}

func (x *filterIndex) add(sub *Subscriber) {
	if x.lists == nil {
		x.lists = make(map[filterKey][]*Subscriber)
	}
	x.count++
	if sub.isGroup() {
		x.groups++
	}
	for _, key := range x.keysOf(sub) {
		x.lists[key] = append(x.lists[key], sub)
		x.countLength(len(key.prefix), 1)
	}
}

func (x *filterIndex) remove(sub *Subscriber) {
	x.count--
	if sub.isGroup() {
		x.groups--
	}
	for _, key := range x.keysOf(sub) {
		list := x.lists[key]
		list[slices.Index(list, sub)] = list[0]
		list[0] = nil
		if len(list) == 1 {
			delete(x.lists, key)
		} else {
			x.lists[key] = list[1:]
		}
		x.countLength(len(key.prefix), -1)
	}
}

func (x *filterIndex) countLength(bytes, keys int) {
	i, found := slices.BinarySearchFunc(x.lengths, bytes, func(l prefixLength, n int) int { return l.bytes - n })
	if !found {
		x.lengths = slices.Insert(x.lengths, i, prefixLength{bytes: bytes})
	}
	x.lengths[i].keys += keys
	if x.lengths[i].keys == 0 {
		x.lengths = slices.Delete(x.lengths, i, i+1)
	}
}

// candidates appends to dst the subscribers that may want an event, some perhaps twice.
func (x *filterIndex) candidates(dst []*Subscriber, ev *event.Event) []*Subscriber {
	for _, l := range x.lengths {
		if l.bytes > len(ev.Stream) {
			break
		}
		prefix := ev.Stream[:l.bytes]
		dst = append(dst, x.lists[filterKey{prefix, ""}]...)
		dst = append(dst, x.lists[filterKey{prefix, ev.Name}]...)
		for tag := range ev.Tags.All() {
			dst = append(dst, x.lists[filterKey{prefix, tag}]...)
		}
	}
	return dst
}
