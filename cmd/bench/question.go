package main

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"sierradb/cmd/bench/bulk"
	"sierradb/commands/resp3"
	"sierradb/core/event"

	"github.com/google/uuid"
)

// pageEvents is how many events or streams a page has.
const pageEvents = 100

// A question is a command and what checks the reply to it.
type question struct {
	command []byte
	check   func(resp3.Value) error
}

// A topic is a kind of question.
type topic struct {
	name string
	next func(s *subject) question
}

// topics are measured in this order. Those that make streams come last, because lists of streams
// are compared with what was loaded.
var topics = []topic{
	{"ESVER of a hot stream", func(s *subject) question { return s.lastVersion(s.hot()) }},
	{"ESVER of a cold stream", func(s *subject) question { return s.lastVersion(s.cold()) }},
	{"ESVER of an unknown stream", func(s *subject) question {
		return question{resp3.AppendCommand(nil, "ESVER", s.unknown()), checkNull}
	}},
	{"EGET, id made by the server", func(s *subject) question { return s.get(false) }},
	{"EGET, id made by a client", func(s *subject) question { return s.get(true) }},
	{"EGET of an unknown id", func(s *subject) question {
		return question{resp3.AppendCommand(nil, "EGET", s.newID()), checkNull}
	}},
	{"ESCAN of 100 events that are far apart", (*subject).scan},
	{"ESTREAMS, first page", func(s *subject) question {
		return question{resp3.AppendCommand(nil, "ESTREAMS"), s.checkStreams(0, s.contents.Streams())}
	}},
	{"ESTREAMS AFTER any stream", func(s *subject) question {
		stream := s.chance.Intn(s.contents.Streams())
		return question{
			resp3.AppendCommand(nil, "ESTREAMS", "AFTER", s.contents.Stream(stream)),
			s.checkStreams(stream+1, s.contents.Streams()),
		}
	}},
	{"ESTREAMS PREFIX", (*subject).prefixed},
	{"EAPPEND to a hot stream", func(s *subject) question { return s.append(s.hot()) }},
	{"EAPPEND to a hot stream with a new EVENT_ID", func(s *subject) question {
		return s.append(s.hot(), "EVENT_ID", s.newID())
	}},
	{"EAPPEND to a cold stream", func(s *subject) question { return s.append(s.cold()) }},
	{"EAPPEND to a new stream", func(s *subject) question {
		return question{appendCommand(s.unknown(), "empty"), checkVersion(0)}
	}},
}

// append returns an append that expects the stream's version.
func (s *subject) append(stream int, options ...string) question {
	version := s.next[stream]
	return question{appendCommand(s.contents.Stream(stream), strconv.FormatUint(uint64(version)-1, 10), options...),
		func(v resp3.Value) error {
			s.next[stream]++
			return checkVersion(version)(v)
		}}
}

var payload = string(newPayload(0))

func appendCommand(stream, version string, options ...string) []byte {
	args := append([]string{"EAPPEND", stream, bulk.EventName, "EXPECTED_VERSION", version, "PAYLOAD", payload},
		options...)
	return resp3.AppendCommand(nil, args...)
}

func checkVersion(want uint32) func(resp3.Value) error {
	return func(v resp3.Value) error {
		if got := field(v, "stream_version"); got.Kind != resp3.KindInt || got.Int != int64(want) {
			return fmt.Errorf("an event was appended as version %d, expected %d", got.Int, want)
		}
		return nil
	}
}

func (s *subject) lastVersion(stream int) question {
	name, want := s.contents.Stream(stream), int64(s.next[stream])-1
	return question{resp3.AppendCommand(nil, "ESVER", name), func(v resp3.Value) error {
		if v.Kind != resp3.KindInt || v.Int != want {
			return fmt.Errorf("the last version of %s is %d (type %q), expected %d", name, v.Int, v.Kind, want)
		}
		return nil
	}}
}

func checkNull(v resp3.Value) error {
	if v.Kind != resp3.KindNull {
		return fmt.Errorf("a reply of type %q, expected null: nothing like that was stored", v.Kind)
	}
	return nil
}

// unknown returns the id of a stream that does not exist. It may stand anywhere among the others.
func (s *subject) unknown() string { return fmt.Sprintf("order-%016x", s.chance.Uint64()) }

// newID returns an id as clients make them.
func (s *subject) newID() string { return event.NewTransactionID(s.chance).String() }

// get asks for a loaded event whose id was made by a client or by a server.
func (s *subject) get(ownID bool) question {
	i := s.chance.Intn(s.contents.Events())
	for bulk.OwnID(i) != ownID {
		i = s.chance.Intn(s.contents.Events())
	}
	want := new(bulk.Event)
	s.contents.Event(i, want)
	return question{resp3.AppendCommand(nil, "EGET", want.ID.String()), func(v resp3.Value) error {
		id, err := uuid.ParseBytes(field(v, "event_id").Str)
		if err != nil || id != want.ID || string(field(v, "stream_id").Str) != want.StreamID ||
			!bytes.Equal(field(v, "payload").Str, want.Payload[:]) {
			return fmt.Errorf("event %s is not as it was stored", want.ID)
		}
		return nil
	}}
}

// scan asks for the first events of a stream, which are scattered over the whole log.
func (s *subject) scan() question {
	name := s.contents.Stream(s.spread[s.chance.Intn(len(s.spread))])
	return question{resp3.AppendCommand(nil, "ESCAN", name, "-", "+", "COUNT", strconv.Itoa(pageEvents)),
		func(v resp3.Value) error {
			events := field(v, "events").Elems
			for i, ev := range events {
				if string(field(ev, "stream_id").Str) != name || field(ev, "stream_version").Int != int64(i) {
					return fmt.Errorf("event %d of %s is version %d of %s",
						i, name, field(ev, "stream_version").Int, field(ev, "stream_id").Str)
				}
			}
			if len(events) != pageEvents {
				return fmt.Errorf("%d events of %s, expected %d", len(events), name, pageEvents)
			}
			return nil
		}}
}

// prefixed asks for streams by a prefix that more than a page of them have.
func (s *subject) prefixed() question {
	name := s.contents.Stream(s.chance.Intn(s.contents.Streams()))
	digits := int(math.Log(float64(s.contents.Streams())/pageEvents) / math.Log(16))
	prefix := name[:bulk.StreamBytes-16+max(digits, 0)]
	first, end := s.contents.Prefixed(prefix)
	return question{resp3.AppendCommand(nil, "ESTREAMS", "PREFIX", prefix), s.checkStreams(first, end)}
}

// checkStreams checks a page of those streams from first to end-1 that exist since the store was
// loaded.
func (s *subject) checkStreams(first, end int) func(resp3.Value) error {
	want := min(end-first, pageEvents)
	return func(v resp3.Value) error {
		streams := field(v, "streams").Elems
		if more := field(v, "has_more").Int == 1; len(streams) != want || more != (end-first > want) {
			return fmt.Errorf("a list of %d streams, and more: %t; expected %d of %d", len(streams), more, want, end-first)
		}
		for i, stream := range streams {
			id, version := s.contents.Stream(first+i), int64(s.next[first+i])-1
			if string(field(stream, "stream_id").Str) != id || field(stream, "stream_version").Int != version {
				return fmt.Errorf("stream %s at version %d, expected %s at %d",
					field(stream, "stream_id").Str, field(stream, "stream_version").Int, id, version)
			}
		}
		return nil
	}
}
