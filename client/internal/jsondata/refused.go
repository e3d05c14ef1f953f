package jsondata

import (
	"encoding/json"
	"maps"
	"reflect"
	"regexp"
	"slices"
)

// The error of DisallowUnknownFields has no type, and does not say which object has the field.
var unknownFieldText = regexp.MustCompile(`unknown field "([^"]*)"`)

// refusedField returns the name that the error of a decoder calls unknown, or "".
func refusedField(err error) string {
	if err == nil {
		return ""
	}
	if match := unknownFieldText.FindStringSubmatch(err.Error()); match != nil {
		return match[1]
	}
	return ""
}

// A member is a field of one object in a tree of JSON.
type member struct {
	owner map[string]any
	name  string
	value any
}

// members are those of one place.
type members []member

func (all members) remove() {
	for _, m := range all {
		delete(m.owner, m.name)
	}
}

func (all members) restore() {
	for _, m := range all {
		m.owner[m.name] = m.value
	}
}

// withoutRefused returns a payload without the fields that a decoder in a type refuses as unknown, and the names of
// those that are not null. It first removes such a name everywhere, and then restores it wherever the type takes it.
func withoutRefused(t reflect.Type, payload []byte) (known []byte, refused []string) {
	tree := treeOf(payload)
	nextRefused := func() string {
		known, _ = json.Marshal(tree) // it has come from JSON
		return refusedField(json.Unmarshal(known, reflect.New(t).Interface()))
	}
	var removed []members
	for name := nextRefused(); name != ""; name = nextRefused() {
		byPlace := map[string]members{}
		findMembers(tree, name, "", byPlace)
		if len(byPlace) == 0 {
			return payload, nil
		}
		for _, place := range slices.Sorted(maps.Keys(byPlace)) {
			byPlace[place].remove()
			removed = append(removed, byPlace[place])
		}
	}
	for _, some := range slices.Backward(removed) { // an earlier one may be inside a later one
		some.restore()
		if nextRefused() == "" {
			continue
		}
		some.remove()
		if slices.ContainsFunc(some, func(m member) bool { return m.value != nil }) {
			refused = append(refused, some[0].name)
		}
	}
	known, _ = json.Marshal(tree)
	return known, refused
}

func findMembers(tree any, name, place string, byPlace map[string]members) {
	switch tree := tree.(type) {
	case []any:
		for _, element := range tree {
			findMembers(element, name, place+"[]", byPlace)
		}
	case map[string]any:
		placeOf := placesIn(tree, place)
		for key, value := range tree {
			if key == name {
				byPlace[placeOf(key)] = append(byPlace[placeOf(key)], member{tree, key, value})
			}
			findMembers(value, name, placeOf(key), byPlace)
		}
	}
}
