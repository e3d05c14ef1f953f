package client

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"sierradb/client/internal/jsondata"
)

// An EventType gives the events of one name the data T, which encoding/json stores. Declare it once, and use it to
// make events, and in the cases of [NewEvolver], [NewHandler] and [NewProjection].
//
// A reader refuses an event that lacks a field, unless that is a pointer or has the option omitempty or omitzero. So a
// new optional field needs no new schema, whereas a new required field or a new name does. A reader also refuses an
// event with a field that it does not read, unless the field is null, Unread, or Skippable for the event's writer.
//
// If a part of T has its own methods for JSON, it reads the fields that it writes back unchanged, and those for which
// its decoder notices another value. A default that differs between two reads makes an event unreadable.
//
// T may have neither unexported fields nor interfaces, since their values would not come back.
//
// The client's checks miss these losses: a default that changes slowly, like today's date, or only when the program
// starts; a field that an upcaster's old type declares, and that the upcaster ignores; and a part that a value's own
// method Equal does not compare. If your own decoder drops a field in only some elements of a list, the client tries
// the first eight elements whose field does not come back, and misses a loss in a later one. The client also can't tell
// whether your own codec reads a number as the enum or the time that the writer has meant, so store an enum as its
// name, and a time as text.
type EventType[T any] struct {
	Name string
	// Schema is the one that the program writes; zero: 1. From 2 on, the metadata has it, as {"schema":2}.
	Schema int
	// Upcasters read the other schemas. One for the next schema lets a release read it before any release writes it.
	Upcasters map[int]Upcaster[T]
	// Tags, if not nil, returns those of a new event. Stored events keep the tags that they have.
	Tags func(T) []string
	// Unread names the stored fields, at any depth, that T or an upcaster leaves out on purpose. With "*", the reader
	// wants only the fields that it declares.
	Unread []string
	// Skippable names the stored fields, at any depth, that change no result. The metadata of a new event lists them, so
	// that readers which don't know them pass over them.
	Skippable []string
	// Unstored names the struct fields, at any depth, that JSON leaves out or changes on purpose, such as a masked token.
	Unstored []string
}

// Forgotten is the type of the notice that [Client.Forget] appends.
var Forgotten = EventType[struct{}]{Name: ForgottenName}

// ErrUnreadable is returned for an event that a reader does not understand: its name has no case, its schema has no
// upcaster, or its data does not fit. The error's text quotes no data, because a group stores it beyond the event's
// erasure. errors.Unwrap returns the error of the decoder or the upcaster.
var ErrUnreadable = errors.New("client: unreadable event")

// An Upcaster reads the payload of another schema. It also returns the stored fields that it does not know. [Upcast]
// makes one. It must have no effects, because a second call checks that it gives the same result.
type Upcaster[T any] func(payload []byte) (data T, unknown []string, err error)

// Upcast returns the Upcaster for a schema whose data is Old. It panics if Old can't be the data of an event type.
func Upcast[Old, T any](upcast func(Old) T) Upcaster[T] {
	codec, err := jsondata.For[Old]()
	if err != nil {
		panic(fmt.Errorf("client: an upcaster can't read its data: %w", err))
	}
	return func(payload []byte) (data T, unknown []string, _ error) {
		old, unknown, err := codec.Decode(payload, nil)
		if err != nil {
			return data, nil, err
		}
		return upcast(old), unknown, nil
	}
}

// New returns an event to append, whose other fields may then be set. If a reader would not get all of the data back,
// the append fails with [ErrInvalidArg], and stores nothing. That includes a hidden field of an embedded struct, a
// field with the tag "-", and a value that its own encoder rounds or masks, unless the field is Unstored.
func (t EventType[T]) New(stream string, data T) NewEvent {
	codec, err := t.codec()
	e := NewEvent{Stream: stream, Name: t.Name, Schema: t.schema(), err: err}
	if t.Tags != nil {
		e.Tags = slices.Clone(t.Tags(data))
	}
	if e.err == nil {
		e.err = t.checkSkippable(codec)
	}
	if e.err == nil {
		e.Payload, e.err = t.encode(codec, data)
	}
	t.Tags = nil // reflect.DeepEqual, with which tests compare events, takes no two functions for equal
	e.of = &t
	return e
}

func (t *EventType[T]) encode(codec jsondata.Codec[T], data T) ([]byte, error) {
	payload, unknown, err := codec.Encode(data, t.Unstored, t.Unread)
	unknown = without(unknown, t.Skippable)
	if err == nil && len(unknown) == 0 {
		return payload, nil
	}
	why := "would not come back from JSON: look for nil, NaN, a text that is not UTF-8, two fields of one name, or a " +
		"type that can't decode what it encodes"
	switch err := err.(type) {
	case nil:
		why = "would be unreadable, because it " + unknownField(unknown[0])
	case *jsondata.VaryingError:
		why = "would be unreadable, because " + err.Error()
	case *jsondata.ChangedError:
		why = "would not be stored whole, because " + err.Error() + ": correct the field's type or its name in JSON. If " +
			"you intend the change, add the field to the type's option Unstored"
	}
	return nil, withCause(invalidArg("the data of %s %s", t.Name, why), err)
}

// Read returns the data of a stored event in the present schema, or [ErrUnreadable].
func (t EventType[T]) Read(e Event) (data T, _ error) {
	codec, err := t.codec()
	if err != nil {
		return data, err
	}
	return t.read(codec, &e)
}

func (t *EventType[T]) read(codec jsondata.Codec[T], e *Event) (data T, err error) {
	var unknown []string
	schema := jsondata.SchemaOf(e.Metadata)
	switch {
	case e.Name != t.Name:
		return data, unreadable(e, "is no "+t.Name, nil)
	case schema == 0:
		return data, unreadable(e, "has a field schema in its metadata that is no positive whole number", nil)
	case schema == t.schema():
		data, unknown, err = codec.Decode(e.Payload, t.Unread)
	case t.Upcasters[schema] != nil:
		data, unknown, err = t.upcast(schema, e.Payload)
	default:
		return data, unreadable(e, fmt.Sprintf("has the unknown schema %d: add an upcaster", schema), nil)
	}
	if len(unknown) > 0 {
		unknown = without(unknown, jsondata.SkippableOf(e.Metadata))
	}
	var zero T
	switch {
	case err != nil:
		return zero, unreadable(e, t.misfit(schema, err), err)
	case len(unknown) > 0:
		return zero, unreadable(e, unknownField(unknown[0]), nil)
	}
	return data, nil
}

// upcast reads a payload twice, because no declaration tells whether an upcaster generates a value.
func (t *EventType[T]) upcast(schema int, payload []byte) (data T, unknown []string, _ error) {
	data, unknown, err := t.Upcasters[schema](payload)
	if err != nil {
		return data, nil, err
	}
	again, _, err := t.Upcasters[schema](payload)
	if path := jsondata.Difference(data, again); path != "" && err == nil {
		err = &jsondata.VaryingError{Part: path}
	}
	isUnread := func(name string) bool { return jsondata.IsUnread(name, t.Unread) }
	return data, slices.DeleteFunc(slices.Clone(unknown), isUnread), err
}

// misfit says why an event is unreadable after the error of a decoder or an upcaster.
func (t *EventType[T]) misfit(schema int, err error) string {
	if varying, ok := errors.AsType[*jsondata.VaryingError](err); ok {
		return "would give different results, because " + varying.Error()
	}
	if rounded, ok := errors.AsType[*jsondata.RoundedError](err); ok {
		return "would be rounded, because " + rounded.Error()
	}
	why := "has data that does not fit its type"
	if missing, ok := errors.AsType[*jsondata.MissingError](err); ok {
		why += ": " + missing.Error()
	}
	if schema != t.schema() {
		return fmt.Sprintf("%s; correct the upcaster of schema %d", why, schema)
	}
	return why + "; correct the type, or raise its Schema and add an upcaster, which must keep a new field where " +
		"stored events already have it"
}

// A key of another form may be data, such as an address.
var fieldName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`)

func unknownField(name string) string {
	if !fieldName.MatchString(name) {
		name = "?"
	}
	return "has the field " + name + ", which its type does not read: read the field, or add it to the type's option " +
		"Unread. A writer marks a new field that changes no result as Skippable"
}

// A typeOfEvent is the [EventType] that has made a new event.
type typeOfEvent interface {
	skippable() []string
	// hasSameData reports whether a stored event has the data of a new one, perhaps in the form of another release.
	hasSameData(stored, made Event) bool
}

// checkSkippable refuses the name of a struct field in place of its stored name. Otherwise only the readers of an older
// release would notice it, in events that are already stored.
func (t *EventType[T]) checkSkippable(codec jsondata.Codec[T]) error {
	for _, field := range t.Skippable {
		if stored := codec.StoredName(field); !slices.Contains(t.Skippable, stored) {
			return invalidArg("the event type %s stores the field %s as %q: list that name in Skippable", t.Name, field, stored)
		}
	}
	return nil
}

func (t *EventType[T]) skippable() []string {
	if len(t.Skippable) == 0 {
		return nil
	}
	return sortedSet(t.Skippable)
}

// hasSameData compares the JSON, because an Equal may leave out a part. Only the data tells whether an order counts.
func (t *EventType[T]) hasSameData(stored, made Event) bool {
	if jsondata.SchemaOf(stored.Metadata) == t.schema() && bytes.Equal(stored.Payload, made.Payload) {
		return true
	}
	data, err := t.Read(stored)
	if err != nil {
		return false
	}
	codec, _ := t.codec() // Read has checked it
	payload, err := t.encode(codec, data)
	if err != nil || !jsondata.HasSameParts(payload, made.Payload) {
		return false
	}
	other, err := t.Read(made)
	return jsondata.IsSameJSON(payload, made.Payload) || err == nil && jsondata.Difference(data, other) == ""
}

func (t *EventType[T]) schema() int { return max(t.Schema, 1) }

func (t EventType[T]) eventName() string { return t.Name }

// codec returns an error for an invalid declaration.
func (t *EventType[T]) codec() (jsondata.Codec[T], error) {
	codec, err := jsondata.For[T]()
	switch {
	case t.Name == "":
		err = invalidArg("an event type has no Name")
	case t.Schema < 0 || t.Upcasters[0] != nil:
		err = invalidArg("the event type %s has a schema below 1, which is the first one", t.Name)
	case t.Upcasters[t.schema()] != nil:
		err = invalidArg("the event type %s has an upcaster for its own schema %d: raise Schema", t.Name, t.schema())
	case slices.Contains(t.Skippable, "*"):
		err = invalidArg("the event type %s has * as Skippable: name each field that changes no result", t.Name)
	case err != nil:
		err = invalidArg("the event type %s can't store its data: %v", t.Name, err)
	}
	return codec, err
}

func unreadable(e *Event, why string, cause error) error {
	err := fmt.Errorf("%w: %s with version %d of the stream %q %s", ErrUnreadable, e.Name, e.Version, e.Stream, why)
	return withCause(err, cause)
}
