package deletion

import (
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/varint"
)

// A reason is the text with which a consumer has given up an event. It may quote the event, so it is deleted with it,
// and needs no record of its own: it is an event of the own partition whose metadata names its [Subject]. Its stream is
// named after the segment of the subject, so that a deletion in that segment finds the segments with the reasons.

const reasonPrefix = "reasons/"

// Subject is the event that a reason is about, with all that decides its fate.
type Subject struct {
	Numbered
	Stream  event.StreamKey
	Version event.Version
	At      Mark
}

// ReasonStream returns the stream of the reasons whose subjects stand in a segment.
func ReasonStream(segment uint64) event.StreamKey {
	id := reasonPrefix + strconv.FormatUint(segment, 10)
	return event.StreamKey{Key: route.HomeOf(id), ID: id}
}

// IsReason says whether a stream of the own partition has reasons.
func IsReason(stream string) bool { return strings.HasPrefix(stream, reasonPrefix) }

// SubjectSegment is the reverse of [ReasonStream]. It returns 0 for any other stream.
func SubjectSegment(stream string) (segment uint64) {
	if digits, ok := strings.CutPrefix(stream, reasonPrefix); ok {
		segment, _ = strconv.ParseUint(digits, 10, 64)
	}
	return segment
}

// Append appends the subject as the metadata of a reason has it.
func (s *Subject) Append(b []byte) []byte {
	return varint.Append(appendFirst(b, &First{s.Partition, s.Stream, s.Version}), uint64(s.Sequence), uint64(s.At))
}

// DecodeSubject is the reverse of [Subject.Append]. It returns false if the metadata is cut short.
func DecodeSubject(metadata []byte) (s Subject, ok bool) {
	r := reader{varint.Reader{Rest: metadata}}
	first := r.first()
	s.Partition = first.Partition
	s.Stream = first.Stream
	s.Version = first.Version
	s.Sequence, s.At = event.Sequence(r.Uint()), Mark(r.Uint())
	return s, !r.Bad
}

// event returns what decides the fate of the subject.
func (s *Subject) event() (*event.Event, event.Place) {
	return &event.Event{
		Partition: s.Partition, Sequence: s.Sequence, Key: s.Stream.Key, Stream: s.Stream.ID, Version: s.Version,
	}, s.At.Place(0)
}

// IsDeletedIn says whether the subject is erased or trimmed, by a [Set] or a [Current].
func (s *Subject) IsDeletedIn(fateOf func(*event.Event, event.Place) (event.Fate, error)) (bool, error) {
	fate, err := fateOf(s.event())
	return fate != event.Kept, err
}

// isDeletedReason says whether an event is a reason whose subject is deleted.
func (s *State) isDeletedReason(ev *event.Event) bool {
	if !event.IsOwn(ev.Partition, s.partitions) || !IsReason(ev.Stream) {
		return false
	}
	subject, ok := DecodeSubject(ev.Metadata)
	return ok && s.Fate(subject.event()) != event.Kept
}
