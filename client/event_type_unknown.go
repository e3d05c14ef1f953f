package client

import (
	"encoding/json"
	"log/slog"
	"regexp"
	"slices"
	"sync"

	"sierradb/client/internal/jsondata"
)

const (
	typeWarningsMax = 10   // for each name of events, and each text
	checkedReadsMax = 1000 // for each name, since the keys of a map may give each payload other names
)

const (
	droppedField = "a stored event has a field that its type or upcaster drops, so results may be wrong: read the " +
		"field, change the revisions of its aggregates, and rebuild its read models. If it changes no result, add it " +
		"to the type's Unread"
	changedData = "the data of a new event does not come back from JSON as it is: correct the field's type, or give " +
		"it the value that is stored"
	varyingData = "a stored event seems to get a new value at each read, so loads and rebuilds differ: give the " +
		"field a constant default, or derive it from the stored fields"
	madeUpField = "a stored event lacks a field that its own UnmarshalJSON leaves zero: let that method fail, and " +
		"add an upcaster. If zero is right, add the field to the type's Unread"
	lostSchema = "the metadata of a new event loses its own field schema; event types keep their schema there, so " +
		"give the field another name"
)

// A key of another form may be data, such as an address.
var fieldName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`)

// typeNotes has what was logged and checked, by the name of the events. An EventType is a plain value, so it can't hold
// that.
var typeNotes = struct {
	sync.Mutex
	logged  map[[2]string][]string // fields, by name and text
	checked map[string]map[checkedRead]bool
}{logged: make(map[[2]string][]string), checked: make(map[string]map[checkedRead]bool)}

type checkedRead struct {
	codec  any
	schema int
	keys   uint64
}

func warnOfUnknown(name, field string) { warnOfType(name, shownField(field), droppedField) }

func shownField(field string) string {
	if !fieldName.MatchString(field) {
		return "?"
	}
	return field
}

// warnOfType logs a text once for each field.
func warnOfType(name, field, text string) {
	typeNotes.Lock()
	logged := typeNotes.logged[[2]string{name, text}]
	isNew := len(logged) < typeWarningsMax && !slices.Contains(logged, field)
	if isNew {
		typeNotes.logged[[2]string{name, text}] = append(logged, field)
	}
	typeNotes.Unlock()
	if isNew {
		slog.Warn(text, "type", name, "field", field)
	}
}

// checkRead warns of values that an upcaster or a decoder of the program makes up. That takes a second read, so it is
// done once for all payloads with the same fields.
func (t *EventType[T]) checkRead(codec jsondata.Codec[T], schema int, payload []byte, data T) {
	if !isNewRead(t.Name, checkedRead{codec, schema, jsondata.KeysOf(payload)}) {
		return
	}
	stored := payload
	if !json.Valid(payload) { // it is empty, or an upcaster reads another format
		stored = []byte("{}")
	}
	var again T
	var err error
	if schema == t.schema() {
		again, _, err = codec.Decode(payload, nil)
		if field := jsondata.MadeUp(stored, data, t.Unread); field != "" {
			warnOfType(t.Name, shownField(field), madeUpField)
		}
	} else {
		again, _, err = t.Upcasters[schema](payload)
	}
	if path, varies := jsondata.Varying(stored, data, again); varies && err == nil {
		warnOfType(t.Name, "data"+path, varyingData)
	}
}

func isNewRead(name string, read checkedRead) bool {
	typeNotes.Lock()
	defer typeNotes.Unlock()
	if typeNotes.checked[name] == nil {
		typeNotes.checked[name] = make(map[checkedRead]bool)
	}
	checked := typeNotes.checked[name]
	if checked[read] || len(checked) == checkedReadsMax {
		return false
	}
	checked[read] = true
	return true
}
