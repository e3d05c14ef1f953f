package client

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/client/internal/jsondata"
)

// An EventType gives the events of one name the data T, which encoding/json stores. Declare it once, and use it to
// make events, and in the cases of [NewEvolver], [NewHandler] and [NewProjection].
//
// A reader refuses an event that lacks a field, unless that is a pointer or has the option omitempty or omitzero. So a
// new optional field needs no new schema, whereas a new required field or a new name does. A stored field that T lacks
// gets one warning in [log/slog.Default].
// T may have neither unexported fields nor interfaces, since their values would not come back.
type EventType[T any] struct {
	Name string
	// Schema is the one that the program writes; zero: 1. From 2 on, the metadata has it, as {"schema":2}.
	Schema int
	// Upcasters read the other schemas. One for the next schema lets a release read it before any release writes it.
	Upcasters map[int]Upcaster[T]
	// Tags, if not nil, returns those of a new event. Stored events keep the tags that they have.
	Tags func(T) []string
	// Unread names the stored fields, at any depth, that T or an upcaster leaves out on purpose, without a warning.
	Unread []string
}

// Forgotten is the type of the notice that [Client.Forget] appends.
var Forgotten = EventType[struct{}]{Name: ForgottenName}

// ErrUnreadable is returned for an event that a reader does not understand: its name has no case, its schema has no
// upcaster, or its data does not fit. The error's text quotes no data, because a group stores it beyond the event's
// erasure. errors.Unwrap returns the error of the decoder or the upcaster.
var ErrUnreadable = errors.New("client: unreadable event")

// An Upcaster reads the payload of another schema. It also returns the stored fields that it does not know, which get a
// warning. [Upcast] makes one. It must have no effects, because a second call checks that it gives the same result.
type Upcaster[T any] func(payload []byte) (data T, unknown []string, err error)

// Upcast returns the Upcaster for a schema whose data is Old. It panics if Old can't be the data of an event type.
func Upcast[Old, T any](upcast func(Old) T) Upcaster[T] {
	codec, err := jsondata.For[Old]()
	if err != nil {
		panic(fmt.Errorf("client: an upcaster can't read its data: %w", err))
	}
	return func(payload []byte) (data T, unknown []string, _ error) {
		old, fields, err := codec.Decode(payload, nil)
		if err != nil {
			return data, nil, err
		}
		for _, field := range fields {
			unknown = append(unknown, string(field))
		}
		return upcast(old), unknown, nil
	}
}

// New returns an event to append, whose other fields may then be set. If a reader could not decode the data, the append
// fails with [ErrInvalidArg], and stores nothing. Data that comes back changed is stored, and gets one warning: such as
// a hidden field of an embedded struct, a field with the tag "-", or a value that its own encoder rounds or masks. That
// comparison looks at the first 100 events of the type, and then at one in 256.
func (t EventType[T]) New(stream string, data T) NewEvent {
	codec, err := t.codec()
	e := NewEvent{Stream: stream, Name: t.Name, Schema: t.schema(), err: err}
	if t.Tags != nil {
		e.Tags = t.Tags(data)
	}
	if e.err != nil {
		return e
	}
	payload, changed, err := codec.Encode(data, notesOf(t.Name).made.takesNext())
	if changed != "" {
		warnOfType(t.Name, changed, changedData)
	}
	if err != nil {
		refusal := invalidArg("the data of %s would not come back from JSON: look for nil, NaN, a text that is not "+
			"UTF-8, two fields of one name, or a type that can't decode what it encodes", t.Name)
		e.err = &dataError{kind: refusal, text: refusal.Error(), cause: err}
	}
	e.Payload = payload
	return e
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
	schema := jsondata.SchemaOf(e.Metadata)
	switch {
	case e.Name != t.Name:
		return data, unreadable(e, "is no "+t.Name, nil)
	case schema == 0:
		return data, unreadable(e, "has a field schema in its metadata that is no positive whole number", nil)
	case schema == t.schema():
		var unknown [][]byte
		data, unknown, err = codec.Decode(e.Payload, t.Unread)
		for _, field := range unknown {
			warnOfUnknown(t.Name, string(field))
		}
	case t.Upcasters[schema] != nil:
		var unknown []string
		data, unknown, err = t.Upcasters[schema](e.Payload)
		for _, field := range unknown {
			if !slices.Contains(t.Unread, field) {
				warnOfUnknown(t.Name, field)
			}
		}
	default:
		return data, unreadable(e, fmt.Sprintf("has the unknown schema %d: add an upcaster", schema), nil)
	}
	if err == nil {
		if schema != t.schema() || codec.HasDecoder() {
			t.checkRead(codec, schema, e.Payload, data)
		}
		return data, nil
	}
	why := "has data that does not fit its type"
	if missing, ok := errors.AsType[*jsondata.MissingError](err); ok {
		why += ": " + missing.Error()
	}
	remedy := "correct the type, or raise its Schema and add an upcaster, which must keep a new field where stored " +
		"events already have it"
	if schema != t.schema() {
		remedy = fmt.Sprintf("correct the upcaster of schema %d", schema)
	}
	return data, unreadable(e, why+"; "+remedy, err)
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
	case err != nil:
		err = invalidArg("the event type %s can't store its data: %v", t.Name, err)
	}
	return codec, err
}

// A dataError keeps the text of its cause out of its own, since that may quote an event's data.
type dataError struct {
	kind  error // what errors.Is and errors.As find besides the cause
	text  string
	cause error
}

func (e *dataError) Error() string        { return e.text }
func (e *dataError) Is(target error) bool { return errors.Is(e.kind, target) }
func (e *dataError) As(target any) bool   { return errors.As(e.kind, target) }
func (e *dataError) Unwrap() error        { return e.cause }

func unreadable(e *Event, why string, cause error) error {
	text := fmt.Sprintf("%v: %s with version %d of the stream %q %s", ErrUnreadable, e.Name, e.Version, e.Stream, why)
	return &dataError{kind: ErrUnreadable, text: text, cause: cause}
}
