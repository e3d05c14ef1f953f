package client

import (
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"

	"sierradb/client/internal/jsondata"
)

const (
	typeWarningsMax = 10   // for each name of events, and each text
	checkedReadsMax = 1000 // for each name, since the keys of a map may give each payload other names

	sampledFirst = 100
	sampledEvery = 256
)

const (
	droppedField = "a stored event has a field that its type or upcaster drops, so results may be wrong: read the " +
		"field, change the revisions of its aggregates, and rebuild its read models. If it changes no result, add it " +
		"to the type's Unread"
	changedData = "the data of a new event does not come back from JSON as it is: unless you intend that, correct the " +
		"field's type, or give it a name of its own. To end this warning, give it the value that is stored"
	varyingData = "a stored event seems to get a new value at each read, so loads and rebuilds differ: give the " +
		"field a constant default, or derive it from the stored fields"
	ignoredValue = "a stored event has a field that its type writes, but does not read, so results may be wrong: let " +
		"UnmarshalJSON read it under that name. If it changes no result, add it to the type's Unread"
	lostSchema = "the metadata of a new event loses its own field schema; event types keep their schema there, so " +
		"give the field another name"
)

// A key of another form may be data, such as an address.
var fieldName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`)

// notesByName has the *typeNotes for each name of events. An EventType is a plain value, so it can't hold them.
var notesByName sync.Map

// typeNotes has what was logged and checked.
type typeNotes struct {
	made, read sample

	mu      sync.Mutex          // guards the fields below
	logged  map[string][]string // fields, by text
	checked map[checkedRead]bool
}

func notesOf(name string) *typeNotes {
	notes, ok := notesByName.Load(name)
	if !ok {
		notes, _ = notesByName.LoadOrStore(name, &typeNotes{logged: map[string][]string{}, checked: map[checkedRead]bool{}})
	}
	return notes.(*typeNotes)
}

// A sample chooses the events for a comparison that can only warn, so that a type in use costs almost nothing.
type sample struct{ count atomic.Uint64 }

func (s *sample) takesNext() bool {
	count := s.count.Add(1)
	return count <= sampledFirst || count%sampledEvery == 0
}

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
	notes := notesOf(name)
	notes.mu.Lock()
	logged := notes.logged[text]
	isNew := len(logged) < typeWarningsMax && !slices.Contains(logged, field)
	if isNew {
		notes.logged[text] = append(logged, field)
	}
	notes.mu.Unlock()
	if isNew {
		slog.Warn(text, "type", name, "field", field)
	}
}

// checkRead warns of values that an upcaster or a decoder of the program makes up. That takes further reads, so it is
// done for the first payload with some fields, and for the sample.
func (t *EventType[T]) checkRead(codec jsondata.Codec[T], schema int, payload []byte, data T) {
	notes := notesOf(t.Name)
	if !notes.isNewRead(checkedRead{codec, schema, jsondata.KeysOf(payload)}) && !notes.read.takesNext() {
		return
	}
	defer func() { _ = recover() }() // the program's methods may not expect data that lacks a field
	var again T
	var err error
	if schema == t.schema() {
		again, _, err = codec.Decode(payload, nil)
	} else {
		again, _, err = t.Upcasters[schema](payload)
	}
	if path := jsondata.Difference(data, again); path != "" && err == nil {
		warnOfType(t.Name, path, varyingData)
	}
	if schema == t.schema() && len(payload) > 0 {
		if field := codec.Ignored(payload, data, t.Unread); field != "" {
			warnOfType(t.Name, shownField(field), ignoredValue)
		}
	}
}

func (n *typeNotes) isNewRead(read checkedRead) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.checked[read] || len(n.checked) == checkedReadsMax {
		return false
	}
	n.checked[read] = true
	return true
}
