package commands

import (
	"bytes"
	"fmt"
	"math"
	"unsafe"

	"github.com/google/uuid"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
	"sierradb/core/route"
)

// Stream reads a stream id.
func (a *Args) Stream() string { return a.checked("stream id", event.CheckStream) }

// Name reads an event name.
func (a *Args) Name() string { return a.checked("event name", event.CheckName) }

func (a *Args) checked(name string, check func(string) error) string {
	w, ok := a.nextArg(name)
	if !ok {
		return ""
	}
	s := unsafeString(w)
	if err := check(s); err != nil {
		e := Coded(err)
		a.Fail(Errorf(InvalidArg, "%s: %s", e.Text, clienttext.Quote(w)))
		return ""
	}
	return s
}

// Bytes reads any bytes, possibly none.
func (a *Args) Bytes(name string) []byte {
	w, _ := a.nextArg(name)
	return w
}

// Str reads any bytes as a string, possibly an empty one.
func (a *Args) Str(name string) string { return unsafeString(a.Bytes(name)) }

// unsafeString converts b to a string without a copy. That is safe for arguments, which are
// never written to, and saves copying every stream id and event name.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// UUID reads a UUID in any of the usual forms: with hyphens, as 32 digits, in braces or as a
// URN. Case and surrounding spaces are ignored.
func (a *Args) UUID(name string) uuid.UUID {
	w, ok := a.nextArg(name)
	if !ok {
		return uuid.Nil
	}
	if a.hasBinaryIDs && len(w) == len(uuid.Nil) {
		return uuid.UUID(w)
	}
	id, ok := parseUUID(w)
	if !ok {
		a.invalid(name, "a UUID", w)
	}
	return id
}

// PartitionKey reads a partition key: a UUID or {name}, which stands for the key of the stream of that name if nobody
// gives it another one.
func (a *Args) PartitionKey() uuid.UUID {
	const name = "partition key"
	w, ok := a.nextArg(name)
	if !ok {
		return uuid.Nil
	}
	a.keyOwner, _ = inBraces(w)
	if owner := unsafeString(a.keyOwner); a.keyOwner != nil && event.CheckStream(owner) == nil {
		return a.defaultKeyOf(owner)
	}
	key, ok := parseKey(w)
	if !ok {
		a.invalid(name, "a UUID or a stream id in braces, as in {order-9}", w)
	}
	return key
}

// StreamKey reads the id of a stream into s, and with it the partition key that the stream has if nobody gives it
// another one.
func (a *Args) StreamKey(s *event.Selection) {
	s.Stream.ID = a.Stream()
	s.Stream.Key, s.Home = a.defaultKeyOf(s.Stream.ID), true
}

// defaultKeyOf is [route.HomeOf]. The commands of a connection often name one stream in a row, which then costs one
// lookup in recentKeys.
func (a *Args) defaultKeyOf(stream string) uuid.UUID {
	if tag := route.TagOf(stream); tag != string(a.lastTag) || tag == "" {
		a.lastTag = append(a.lastTag[:0], tag...)
		a.lastKey = recentKeys.keyOf(a.lastTag)
	}
	return a.lastKey
}

// OtherKey reads the value of PARTITION_KEY into s, in place of the key that StreamKey has found.
func (a *Args) OtherKey(s *event.Selection) { s.Stream.Key, s.Home = a.PartitionKey(), false }

// LivesThere checks a stream against a partition key that was written as {another-stream}: it fails the arguments
// unless both streams have the same default partition key.
func (a *Args) LivesThere(stream string) {
	if a.keyOwner != nil && a.err == nil && route.TagOf(stream) != string(route.TagOf(a.keyOwner)) {
		tag := route.TagOf(a.keyOwner)
		a.Fail(Errorf(InvalidArg, "stream %s does not live with {%s}: its id must be %s, or contain {%s}",
			clienttext.Quote([]byte(stream)), a.keyOwner, clienttext.Quote(tag), tag))
	}
}

func parseKey(w []byte) (uuid.UUID, bool) {
	if stream, ok := inBraces(w); ok {
		return route.HomeOf(stream), event.CheckStream(unsafeString(stream)) == nil
	}
	return parseUUID(w)
}

// inBraces returns what stands between the braces around w, or false if there are none.
func inBraces(w []byte) ([]byte, bool) {
	if len(w) < 2 || w[0] != '{' || w[len(w)-1] != '}' {
		return nil, false
	}
	return w[1 : len(w)-1], true
}

func parseUUID(w []byte) (uuid.UUID, bool) {
	w = bytes.TrimSpace(w)
	switch len(w) {
	case 32, 36, 36 + len("urn:uuid:"):
	case 36 + len("{}"):
		// The uuid package doesn't check the braces.
		if w[0] != '{' || w[37] != '}' {
			return uuid.Nil, false
		}
	default:
		return uuid.Nil, false
	}
	id, err := uuid.ParseBytes(w)
	return id, err == nil
}

// Uint reads a number from 0 to 2^64-1. A leading + and leading zeros are allowed.
func (a *Args) Uint(name string) uint64 { return a.number(name, math.MaxUint64) }

// Int reads a number from 0 to limit.
func (a *Args) Int(name string, limit int) int {
	return int(a.number(name, uint64(limit)))
}

// Millis reads a time in milliseconds since 1970.
func (a *Args) Millis() int64 {
	const name = "timestamp"
	w, ok := a.nextArg(name)
	if !ok {
		return 0
	}
	n, ok := parseUint(w)
	if !ok || n > event.TimestampMax {
		a.Fail(Errorf(InvalidArg, "%s must be milliseconds since 1970, a number from 0 to %d, got %s%s",
			name, int64(event.TimestampMax), clienttext.Quote(w), unitHint(n)))
		return 0
	}
	return int64(n)
}

// startTime reads the value of FROM TIME. It refuses what would be a time from 2001 to 2286 in seconds, because as
// milliseconds that is early in 1970, from where a reader gets all events.
func (a *Args) startTime() int64 {
	millis := a.Millis()
	if millis >= 1e9 && millis < 1e10 {
		a.Fail(Errorf(InvalidArg, "FROM TIME takes milliseconds since 1970, got %d, which looks like seconds: multiply "+
			"it by 1000", millis))
	}
	return millis
}

// unitHint names the unit that was probably meant by a timestamp that is too large: one in
// which n is a date after 2001.
func unitHint(n uint64) string {
	switch {
	case n >= 1e18:
		return ", which looks like nanoseconds"
	case n >= 1e15 && n < 1e17:
		return ", which looks like microseconds"
	}
	return ""
}

// number reads a number from 0 to limit.
func (a *Args) number(name string, limit uint64) uint64 {
	w, ok := a.nextArg(name)
	if !ok {
		return 0
	}
	n, ok := parseUint(w)
	if !ok || n > limit {
		a.invalid(name, fmt.Sprintf("a number from 0 to %d", limit), w)
		return 0
	}
	return n
}

func parseUint(w []byte) (uint64, bool) {
	if len(w) > 0 && w[0] == '+' {
		w = w[1:]
	}
	var n uint64
	for _, c := range w {
		if c < '0' || c > '9' || n > math.MaxUint64/10 {
			return 0, false
		}
		d := uint64(c - '0')
		n = n * 10
		if n > math.MaxUint64-d {
			return 0, false
		}
		n += d
	}
	return n, len(w) > 0
}

// Expected reads the value of EXPECTED_VERSION.
func (a *Args) Expected() event.Expected {
	const name = "expected version"
	w, ok := a.nextArg(name)
	if !ok {
		return event.Expected{}
	}
	switch {
	case clienttext.IsWord(w, "ANY"):
		return event.Expected{Kind: event.Any}
	case clienttext.IsWord(w, "EXISTS"):
		return event.Expected{Kind: event.Exists}
	case clienttext.IsWord(w, "EMPTY"):
		return event.Expected{Kind: event.Empty}
	}
	n, ok := parseUint(w)
	if !ok || n > event.NoVersion {
		a.invalid(name, fmt.Sprintf("any, exists, empty or a number from 0 to %d", uint64(event.NoVersion)), w)
	}
	return event.At(event.Version(n))
}

// Count reads the value of COUNT, which has no upper limit.
func (a *Args) Count() int {
	return int(min(a.Uint("count"), math.MaxInt))
}

// Bounds reads the two ends of a range into s, both inclusive. unit is "version" or "sequence".
// A range that begins with '+' or ends with '-' is read backwards. One of two numbers never is:
// it is empty if the first is above the second, which ends the loops of clients that read page
// by page up to a number.
func (a *Args) Bounds(unit string, s *event.Selection) {
	from, fromOpen := a.bound("start " + unit)
	to, toOpen := a.bound("end " + unit)
	if fromOpen != 0 && fromOpen == toOpen {
		a.Fail(Errorf(InvalidArg, "start and end %s cannot both be '%c'", unit, toOpen))
	}
	s.Reverse = fromOpen == '+' || toOpen == '-'
	if s.Reverse {
		from, to = to, from
	}
	// No event has a number above NoVersion, but clients may ask for up to 2^64-1.
	s.From, s.To = from, min(to, event.NoVersion)
}

// bound reads one end of a range: a number, or the character open, '-' for the first event and
// '+' for the last one.
func (a *Args) bound(name string) (n uint64, open byte) {
	w, ok := a.nextArg(name)
	if !ok {
		return 0, 0
	}
	if len(w) == 1 {
		switch w[0] {
		case '-':
			return 0, '-'
		case '+':
			return event.NoVersion, '+'
		}
	}
	if n, ok = parseUint(w); !ok {
		a.invalid(name, fmt.Sprintf("'-', '+' or a number from 0 to %d", uint64(math.MaxUint64)), w)
	}
	return n, 0
}

// Partition reads a partition id, or a partition key, which stands for the partition of that
// key.
func (a *Args) Partition() event.PartitionID {
	w, ok := a.nextArg("partition")
	if !ok {
		return 0
	}
	a.notAStream(w)
	return a.partitionID("partition", w)
}

// partitionID parses a partition id or a partition key.
func (a *Args) partitionID(name string, w []byte) event.PartitionID {
	if a.err != nil {
		return 0
	}
	if key, ok := parseKey(w); ok {
		return route.PartitionOf(key, a.partitions)
	}
	n, ok := parseUint(w)
	switch {
	case !ok || n > math.MaxUint16:
		a.invalid(name, fmt.Sprintf("an id from 0 to %d, a UUID or a stream id in braces", a.partitions-1), w)
		return 0
	case n >= uint64(a.partitions):
		a.Fail(Errorf(InvalidArg, "partition %d is out of range 0..%d", n, a.partitions-1))
		return 0
	}
	return event.PartitionID(n)
}
