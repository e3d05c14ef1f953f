package client

import (
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// Event is a stored event. It owns its memory, unless it comes from [Client.Pages].
type Event struct {
	ID            uuid.UUID
	TransactionID uuid.UUID // shared by all events of a transaction
	PartitionKey  uuid.UUID
	Partition     PartitionID
	Sequence      uint64 // in the partition, from 0
	Stream        string
	Version       uint64    // in the stream, from 0
	Time          time.Time // given by the client or taken from the node's clock; in whole milliseconds
	Name          string
	Metadata      []byte
	Payload       []byte
	Tags          []string  // in the order in which they were given; nil if the event has none
	Due           time.Time // see [NewEvent]; zero if the event has none
	// CommitTime is when the store took the event, by its own clocks; zero if the event has none. Unlike Time, it never
	// descends in a stream.
	CommitTime time.Time
	Position   string // behind the event, if [Client.Follow] or a strict [Client.Pages] has returned it
	// More says in a loop over [Client.Follow] that others follow at once, so what you store with Position can wait for
	// them.
	More bool
}

// Page is the result of one request for events.
type Page struct {
	Events []Event
	More   bool // the range contains more events after these, unless all of them are trimmed
	// FirstVersion is the first one of the stream that was not trimmed. It is 0 for a partition.
	FirstVersion uint64
	// Position is behind the page, for [Client.Pages] and [Client.Follow]. Only the pages of Pages have one.
	Position string

	trimmed string // a stream of which a read with WITHTRIMMED has passed over a trimmed event
}

// eventFrom parses the map of an event.
func eventFrom(v Value) (Event, error) {
	var e Event
	if v.Kind != resp3.KindMap {
		return e, unexpected("an event", v)
	}
	seen := 0
	var metadata, payload []byte
	for i := 0; i+1 < len(v.Elems); i += 2 {
		field := &v.Elems[i+1]
		ok := true
		switch string(v.Elems[i].Str) {
		case "event_id":
			e.ID, ok = uuidFrom(field)
		case "partition_key":
			e.PartitionKey, ok = uuidFrom(field)
		case "transaction_id":
			e.TransactionID, ok = uuidFrom(field)
		case "partition_id":
			ok = field.Kind == resp3.KindInt && field.Int >= 0 && field.Int <= 1<<16-1
			e.Partition = PartitionID(field.Int)
		case "partition_sequence":
			e.Sequence, ok = countFrom(field)
		case "stream_version":
			e.Version, ok = countFrom(field)
		case "timestamp":
			ok = field.Kind == resp3.KindInt
			e.Time = time.UnixMilli(field.Int).UTC()
		case "stream_id":
			e.Stream, ok = string(field.Str), isText(field)
		case "event_name":
			e.Name, ok = string(field.Str), isText(field)
		case "metadata":
			metadata, ok = field.Str, isText(field)
		case "payload":
			payload, ok = field.Str, isText(field)
		case "tags":
			if e.Tags, ok = textsFrom(field); ok {
				continue // only an event with tags has the field
			}
		case "due":
			e.Due = time.UnixMilli(field.Int).UTC()
			continue
		case "commit_time":
			e.CommitTime = time.UnixMilli(field.Int).UTC()
			continue
		case "position":
			e.Position = field.Text()
			continue
		default:
			continue // a field of a newer version
		}
		if !ok {
			return e, unexpected("an event with a sound "+string(v.Elems[i].Str), v)
		}
		seen++
	}
	if seen != 11 {
		return e, unexpected("an event of 11 fields", v)
	}
	e.copyData(metadata, payload)
	return e, nil
}

// eventsFrom parses a list of events.
func eventsFrom(v Value) ([]Event, error) {
	if v.Kind != resp3.KindArray {
		return nil, unexpected("a list of events", v)
	}
	events := make([]Event, 0, len(v.Elems))
	for _, elem := range v.Elems {
		e, err := eventFrom(elem)
		if err != nil {
			return nil, err
		}
		events = append(events, e)
	}
	return events, nil
}

// pageFrom parses the reply to a request for events. A page with a position may be empty although there are more: the
// node has passed over events that are trimmed or that a filter does not want.
func pageFrom(v Value) (Page, error) {
	p, err := pageHeadFrom(v)
	if _, isPacked := v.Get("heads"); isPacked && err == nil {
		p.Events, err = unpack(v)
		return p, err
	}
	list, ok := v.Get("events")
	if err != nil || !ok {
		return Page{}, unexpected("has_more and events", v)
	}
	if p.Events, err = eventsFrom(list); err != nil {
		return Page{}, err
	}
	return p, nil
}

// pageHeadFrom parses all of a page but its events.
func pageHeadFrom(v Value) (Page, error) {
	more, _ := v.Get("has_more")
	flag, valid := more.Bool()
	if !valid {
		return Page{}, unexpected("has_more", v)
	}
	first, _ := v.Get("first_version")
	position, _ := v.Get("position")
	trimmed, _ := v.Get("trimmed")
	page := Page{More: flag, FirstVersion: uint64(first.Int), Position: string(position.Str), trimmed: string(trimmed.Str)}
	return page, nil
}

func uuidFrom(v *Value) (uuid.UUID, bool) {
	id, err := uuid.ParseBytes(v.Str)
	return id, err == nil
}

func countFrom(v *Value) (uint64, bool) {
	return uint64(v.Int), v.Kind == resp3.KindInt && v.Int >= 0
}

func textsFrom(v *Value) (texts []string, ok bool) {
	for i := range v.Elems {
		if !isText(&v.Elems[i]) {
			return nil, false
		}
		texts = append(texts, v.Elems[i].Text())
	}
	return texts, v.Kind == resp3.KindArray
}

func isText(v *Value) bool {
	return v.Kind == resp3.KindBulk && v.Str != nil || v.Kind == resp3.KindSimple
}
