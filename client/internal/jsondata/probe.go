package jsondata

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// otherValue fits no declared type: neither a scalar or a struct, nor a list of either.
var otherValue = []any{[]any{}, map[string]any{}}

const (
	// probesMax is how many values of one place are changed. Each change costs a decoding of the whole tree.
	probesMax = 8
	// fieldsMax is the most keys that are taken for the fields of a type. A larger object is a map.
	fieldsMax = 256
)

// A prober changes one part of a stored tree at a time, and asks whether the decoder notices that.
type prober struct {
	*checker
	isNoticed func() bool
	answers   map[string][]bool // by place
}

// A part is a value in a tree of JSON.
type part struct {
	stored  any
	written any    // what the type writes in its place
	field   string // the name of the innermost field that has it
	place   string // the same for the elements of a list
	replace func(any)
}

// placesIn returns a function that names the place of each key of an object. Objects with other keys may be of another
// type, so they have other places.
func placesIn(object map[string]any, place string) func(key string) string {
	if len(object) > fieldsMax {
		return func(string) string { return place + ".*" }
	}
	owner := fmt.Sprintf("%s%q.", place, slices.Sorted(maps.Keys(object)))
	return func(key string) string { return owner + key }
}

// ask runs a probe, unless its place has had enough of them.
func (p *prober) ask(place string, isRead func() bool) bool {
	if earlier := p.answers[place]; len(earlier) == probesMax {
		return !slices.Contains(earlier, false)
	}
	answer := isRead()
	p.answers[place] = append(p.answers[place], answer)
	return answer
}

func (p *prober) noticesChange(of part, value any) bool {
	of.replace(value)
	defer of.replace(of.stored)
	return p.isNoticed()
}

func (p *prober) findUnread(in part) {
	switch stored := in.stored.(type) {
	case []any:
		written, _ := in.written.([]any)
		if len(stored) > max(len(written), 1) && !p.ask(in.place+" ends", func() bool { return p.readsEnds(in) }) {
			p.noteUnknown([]byte(in.field))
		}
		written = append(written, make([]any, len(stored))...)
		for i, element := range stored {
			p.findUnread(part{element, written[i], in.field, in.place + "[]", func(v any) { stored[i] = v }})
		}
	case map[string]any:
		written, _ := in.written.(map[string]any)
		placeOf := placesIn(stored, in.place)
		for _, name := range slices.Sorted(maps.Keys(stored)) {
			if comesBack(stored[name], written[name]) {
				continue
			}
			field := part{stored[name], written[name], name, placeOf(name), func(v any) { stored[name] = v }}
			if p.ask(field.place, func() bool { return p.noticesChange(field, otherValue) }) {
				p.findUnread(field)
			} else {
				p.noteUnknown([]byte(name))
			}
		}
	}
}

// readsEnds is false if the first or the last element of a list has no effect, but would have one at the other end. So
// it is true for a maximum, and for a set with an element twice.
func (p *prober) readsEnds(list part) bool {
	all := list.stored.([]any)
	isDropped := func(end, otherEnd int) bool {
		rest := slices.Delete(slices.Clone(all), end, end+1)
		isRepeated := slices.ContainsFunc(rest, func(other any) bool { return reflect.DeepEqual(other, all[end]) })
		replaced := slices.Insert(slices.Clone(rest), end, all[otherEnd]) // a missing element may have a default
		moved := slices.Insert(slices.Clone(rest), otherEnd, all[end])
		return all[end] != nil && !isRepeated && !p.noticesChange(list, rest) && !p.noticesChange(list, replaced) &&
			p.noticesChange(list, moved)
	}
	return !isDropped(len(all)-1, 0) && !isDropped(0, len(all)-1)
}
