package client

import (
	"log/slog"
	"regexp"
	"slices"
	"sync"
)

// unknownFieldsMax is the number of fields that get a warning, for each name of events.
const unknownFieldsMax = 10

// A key of another form may be data, such as an address.
var fieldName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`)

// unknownFields has the fields that were logged, by the name of their events. An EventType is a plain value, so it
// can't hold them.
var unknownFields = struct {
	sync.Mutex
	logged map[string][]string
}{logged: make(map[string][]string)}

func warnOfUnknown(name, field string) {
	if logged := noteUnknown(name, field); logged != "" {
		slog.Warn("a stored event has a field that its type or upcaster drops, so results may be wrong: read the field, "+
			"change the revisions of its aggregates, and rebuild its read models. If it changes no result, add it to the "+
			"type's Unread", "type", name, "field", logged)
	}
}

// noteUnknown returns a field as the log may show it, or "" if it needs no further warning.
func noteUnknown(name, field string) string {
	unknownFields.Lock()
	defer unknownFields.Unlock()
	logged := unknownFields.logged[name]
	if len(logged) == unknownFieldsMax || slices.Contains(logged, field) {
		return ""
	}
	if !fieldName.MatchString(field) {
		field = "?"
	}
	if slices.Contains(logged, field) {
		return ""
	}
	unknownFields.logged[name] = append(logged, field)
	return field
}
