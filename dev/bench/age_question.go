package main

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/dev/bench/internal/bulk"

	"github.com/google/uuid"
)

// pageEvents is how many streams a page has.
const pageEvents = 100

// A question is a command and what checks the reply to it.
type question struct {
	command []byte
	check   func(resp3.Value) error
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

// unknown returns the id of a stream that does not exist. It may stand anywhere among the others.
func (s *subject) unknown() string { return fmt.Sprintf("order-%016x", s.chance.Uint64()) }

// newID returns an id as clients make them.
func (s *subject) newID() string { return event.NewTransactionID(s.chance).String() }

// kept returns a stream that has not expired.
func (s *subject) kept() int {
	_, expired := s.contents.Prefixed(expiredPrefix)
	return expired + s.chance.Intn(s.contents.Streams()-expired)
}

// get asks for a loaded event, which may be deleted.
func (s *subject) get() question {
	want := new(bulk.Event)
	s.contents.Event(s.chance.Intn(s.contents.Events()), want)
	mayBeDeleted := s.contents.First(want.Stream) > 0 || strings.HasPrefix(want.StreamID, expiredPrefix)
	return question{resp3.AppendCommand(nil, "EGET", want.ID.String()), func(v resp3.Value) error {
		if v.Kind == resp3.KindNull && mayBeDeleted {
			return nil
		}
		id, err := uuid.ParseBytes(field(v, "event_id").Str)
		if err != nil || id != want.ID || string(field(v, "stream_id").Str) != want.StreamID ||
			!bytes.Equal(field(v, "payload").Str, want.Payload[:]) {
			return fmt.Errorf("event %s is not as it was stored", want.ID)
		}
		return nil
	}}
}

// scan asks for the events of a stream, which are scattered over the whole log.
func (s *subject) scan(stream int) question {
	name, first := s.contents.Stream(stream), s.contents.First(stream)
	return question{resp3.AppendCommand(nil, "ESCAN", name, "-", "+"), func(v resp3.Value) error {
		events := field(v, "events").Elems
		for i, ev := range events {
			if string(field(ev, "stream_id").Str) != name || field(ev, "stream_version").Int != int64(first+i) {
				return fmt.Errorf("event %d of %s is version %d of %s",
					i, name, field(ev, "stream_version").Int, field(ev, "stream_id").Str)
			}
		}
		if want := int(s.next[stream]) - first; len(events) != want {
			return fmt.Errorf("%d events of %s, expected %d", len(events), name, want)
		}
		return nil
	}}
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
