package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/client/internal/jsondata"
	"sierradb/core/route"
)

// NewEvent is an event to append. [EventType.New] makes one of typed data.
type NewEvent struct {
	Stream string // 1 to 255 bytes of UTF-8 without NUL
	Name   string // 1 to 255 bytes of UTF-8 without NUL
	// PartitionKey determines the partition. Nil: the key derived from Stream. The same stream
	// id with another key is another stream. In a transaction all events share its key, so
	// leave this Nil.
	PartitionKey uuid.UUID
	// ID is the event's id. Nil: the client generates one. Appending the same event again with
	// the same ID appends nothing and returns the result of the first time.
	ID       uuid.UUID
	Expected Expected  // condition on the stream's version; the default is Any
	Time     time.Time // in whole milliseconds; zero: the node's clock
	Payload  []byte
	Metadata []byte
	Tags     []string // what a [Query] finds the event by: up to 32, each 1 to 255 bytes of UTF-8 without NUL
	// Due is when a group with AfterDue delivers the event; zero: at once. All other readers get the event at once.
	// A repeat with the same ID must have the same Due, so compute it from the cause and not from the clock.
	Due time.Time
	// Schema, unless it is zero, is stored as the field schema of the Metadata, which must then be a JSON object or
	// empty, and have no other value there. Schema 1 is stored without that field, so it also allows other metadata.
	Schema int

	// These come from EventType.New.
	of  typeOfEvent
	err error
}

// Err returns the error with which an append would refuse the event's data or its metadata, or nil.
func (e NewEvent) Err() error { return e.storeSchema() }

// StoredMetadata returns the Metadata with the fields that an append adds for the event's type, or nil if the event has
// an error.
func (e NewEvent) StoredMetadata() []byte {
	if e.storeSchema() != nil {
		return nil
	}
	return e.Metadata
}

// storeSchema gives the event the metadata that is to be stored.
func (e *NewEvent) storeSchema() error {
	if e.err != nil {
		return e.err
	}
	var skippable []string
	if e.of != nil {
		skippable = e.of.skippable()
	}
	metadata, err := jsondata.WithType(e.Metadata, e.Schema, skippable)
	if err != nil {
		return invalidArg("the metadata of %s %v", e.Name, err)
	}
	e.Metadata = metadata
	return nil
}

// Appended describes an event that was appended.
type Appended struct {
	ID           uuid.UUID
	Stream       string
	PartitionKey uuid.UUID
	Partition    PartitionID
	Sequence     uint64
	Version      uint64
	Time         time.Time
}

// Append appends an event. If it returns no error, the event is on disk, and every later read
// sees it.
//
// An error that is [ErrUnknown] means that the event may have been appended, or may still be.
// Any other error means that it was not and will not be. After [ErrWrongVersion], read the
// stream again and decide anew.
func (c *Client) Append(ctx context.Context, e NewEvent) (Appended, error) {
	key := e.PartitionKey
	if key == uuid.Nil {
		key = route.HomeOf(e.Stream)
	}
	e.ID = idOr(e.ID, key)
	if err := e.storeSchema(); err != nil {
		return Appended{}, err
	}
	events := []NewEvent{e}
	cmd := newCommand()
	cmd.body = make([]byte, 0, encodedSize(events))
	e.options(cmd.word("EAPPEND").word(e.Stream).word(e.Name).key(e.PartitionKey))
	var latest atomic.Pointer[Appended] // see appendAll
	cmd.read = func(r *messageReader, reply []byte) bool {
		return r.readAppendedEvent(reply, events[0].Stream, &latest)
	}
	v, err := c.append(ctx, key, cmd, events)
	if err != nil {
		return Appended{}, err
	}
	if v.Kind == 0 { // cmd.read has taken the reply
		return *latest.Load(), nil
	}
	a, err := appendedEventFrom(v, e.Stream)
	if err != nil {
		return Appended{}, &UnknownError{IDs: idsOf(events), Attempts: 1, Err: err}
	}
	return a, nil
}

// appendedEventFrom parses the reply to EAPPEND.
func appendedEventFrom(v Value, stream string) (Appended, error) {
	r := fieldReader{v: v}
	a := Appended{
		ID:           r.uuid("event_id"),
		Stream:       stream,
		PartitionKey: r.uuid("partition_key"),
		Partition:    PartitionID(r.count("partition_id")),
		Sequence:     r.count("partition_sequence"),
		Version:      r.count("stream_version"),
		Time:         r.time("timestamp"),
	}
	return a, r.err
}

// AppendAll appends events to streams that live together: either all of them or none, as AppendTransaction does. Their
// ids have the same part in braces, as order-{9} and invoice-{9}, or are equal to that.
func (c *Client) AppendAll(ctx context.Context, events ...NewEvent) ([]Appended, error) {
	key, word := defaultKeyOfFirst(events)
	placed, _, err := c.appendAll(ctx, key, word, newTransaction(events), events)
	return placed, err
}

// defaultKeyOfFirst returns the default partition key of the first event's stream, and how a node is told that all
// streams must live there.
func defaultKeyOfFirst(events []NewEvent) (key uuid.UUID, word string) {
	if len(events) == 0 {
		return uuid.Nil, ""
	}
	return route.HomeOf(events[0].Stream), "{" + events[0].Stream + "}"
}

// keyOfFirst is defaultKeyOfFirst unless the first event has a partition key.
func keyOfFirst(events []NewEvent) (key uuid.UUID, word string) {
	if len(events) > 0 && events[0].PartitionKey != uuid.Nil {
		return events[0].PartitionKey, events[0].PartitionKey.String()
	}
	return defaultKeyOfFirst(events)
}

// Commit is [Client.AppendAll], or [Client.AppendTransaction] if the first event has a PartitionKey. It also returns
// the position behind the last event, for [Reached].
func (c *Client) Commit(ctx context.Context, events ...NewEvent) (_ []Appended, position string, _ error) {
	key, word := keyOfFirst(events)
	return c.appendAll(ctx, key, word, newTransaction(events).word("WITHPOSITION"), events)
}

// AppendTransaction appends events to streams of the partition of key: either all of them or
// none, with consecutive sequences in the order given. An event's expectation takes the earlier
// events of the transaction into account: after an event that expects its stream to be empty,
// the stream is at version 0. Errors are those of [Client.Append].
func (c *Client) AppendTransaction(ctx context.Context, key uuid.UUID, events ...NewEvent) ([]Appended, error) {
	if key == uuid.Nil {
		return nil, &Error{
			Code: "INVALIDARG",
			Text: "a transaction with the nil UUID as partition key: expected one that the events' streams have in common",
		}
	}
	placed, _, err := c.appendAll(ctx, key, key.String(), newTransaction(events), events)
	return placed, err
}

// newTransaction begins the command that appends events. Without tags it is EMAPPEND, which also takes a stream with
// the id TAG in any place.
func newTransaction(events []NewEvent) *command {
	cmd := newCommand()
	cmd.takesTags = slices.ContainsFunc(events, func(e NewEvent) bool { return len(e.Tags) > 0 })
	if cmd.takesTags {
		return cmd.word("ETAPPEND")
	}
	return cmd.word("EMAPPEND")
}

// appendAll appends events under a key, which word names. cmd has the words before the key.
func (c *Client) appendAll(
	ctx context.Context, key uuid.UUID, word string, cmd *command, events []NewEvent,
) (_ []Appended, position string, _ error) {
	if err := cmd.setEvents(key, word, events); err != nil {
		return nil, "", err
	}
	// The reply to an attempt that was given up may come at any time, so each reply gets memory of its own.
	var latest atomic.Pointer[appendedReply]
	cmd.read = func(r *messageReader, reply []byte) bool { return r.readAppended(reply, len(events), &latest) }
	v, err := c.append(ctx, key, cmd, cmd.events)
	if err != nil {
		return nil, "", err
	}
	if a := latest.Load(); v.Kind == 0 { // cmd.read has taken the reply
		return a.placed, a.position, nil
	}
	placed, err := appendedFrom(v, key, cmd.events)
	if err != nil {
		return nil, "", &UnknownError{IDs: idsOf(cmd.events), Attempts: 1, Err: err}
	}
	behind, _ := v.Get("position")
	return placed, behind.Text(), nil
}

// setEvents checks the events of a transaction, and gives them to the command with their ids and final metadata. The
// connection that sends the command encodes them, since the form depends on its node.
func (c *command) setEvents(key uuid.UUID, word string, events []NewEvent) error {
	if len(events) == 0 {
		return &Error{Code: "INVALIDARG", Text: "a transaction without events"}
	}
	if slices.ContainsFunc(events, func(e NewEvent) bool { return e.ID == uuid.Nil || e.Schema != 0 || e.err != nil }) {
		events = slices.Clone(events)
	}
	c.keyWord, c.events = word, events
	for i := range events {
		e := &events[i]
		if e.PartitionKey != uuid.Nil && e.PartitionKey != key {
			return &Error{
				Code: "INVALIDARG", Text: fmt.Sprintf("event %d has a partition key of its own, %s", i, e.PartitionKey),
			}
		}
		if i > 0 && (isAppendOption(e.Stream) || e.looksLikeDue() || c.takesTags && strings.EqualFold(e.Stream, "TAG")) {
			return &Error{
				Code: "INVALIDARG", Text: fmt.Sprintf("stream %q can only be that of a transaction's first event", e.Stream),
			}
		}
		if e.ID == uuid.Nil {
			e.ID = idOr(e.ID, key)
		}
		if e.Schema == 0 && e.err == nil { // the events may be the caller's, which must not be written to
			continue
		}
		if err := e.storeSchema(); err != nil {
			return err
		}
	}
	return nil
}

// encodedSize estimates the bytes that events take in a command, so that its buffer does not have to grow in steps.
func encodedSize(events []NewEvent) (size int) {
	const perEvent, perTag = 160, 16 // for the id, keywords and lengths
	for i := range events {
		e := &events[i]
		size += perEvent + len(e.Stream) + len(e.Name) + len(e.Payload) + len(e.Metadata)
		for _, tag := range e.Tags {
			size += perTag + len(tag)
		}
	}
	return size
}

// readAppendedEvent is the replyReader of EAPPEND. Like readAppended, it stores only a whole result.
func (r *messageReader) readAppendedEvent(reply []byte, stream string, into *atomic.Pointer[Appended]) bool {
	r.b, r.failed = reply, false
	a := &Appended{Stream: stream}
	a.ID = r.uuid("%6\r\n+event_id\r\n+")
	a.PartitionKey = r.uuid("+partition_key\r\n+")
	a.Partition = PartitionID(r.number("+partition_id\r\n:"))
	a.Sequence = r.number("+partition_sequence\r\n:")
	a.Version = r.number("+stream_version\r\n:")
	a.Time = time.UnixMilli(int64(r.number("+timestamp\r\n:"))).UTC()
	if r.failed || len(r.b) > 0 {
		return false
	}
	into.Store(a)
	return true
}

// An appendedReply is the reply to a transaction.
type appendedReply struct {
	placed   []Appended
	position string
}

// readAppended is the replyReader of the plain reply to a transaction of count events. It stores only a whole result,
// and never writes to it again.
func (r *messageReader) readAppended(reply []byte, count int, into *atomic.Pointer[appendedReply]) bool {
	r.b, r.failed = reply, false
	fields, key := r.number("%"), r.uuid("+partition_key\r\n+")
	partition, first := r.number("+partition_id\r\n:"), r.number("+first_partition_sequence\r\n:")
	r.number("+last_partition_sequence\r\n:")
	listed := r.number("+events\r\n*")
	placed := make([]Appended, count)
	for i := range placed {
		a := &placed[i]
		a.ID, a.Stream = r.uuid("%4\r\n+event_id\r\n+"), string(r.bulk("+stream_id\r\n$"))
		a.Version, a.Time = r.number("+stream_version\r\n:"), time.UnixMilli(int64(r.number("+timestamp\r\n:"))).UTC()
		a.PartitionKey, a.Partition, a.Sequence = key, PartitionID(partition), first+uint64(i)
	}
	position, fields := r.position(fields)
	if r.failed || fields != 5 || listed != uint64(count) || len(r.b) > 0 {
		return false
	}
	into.Store(&appendedReply{placed, position})
	return true
}

// appendedFrom parses the reply to a transaction, in either form.
func appendedFrom(v Value, key uuid.UUID, events []NewEvent) ([]Appended, error) {
	r := fieldReader{v: v}
	partition := r.count("partition_id")
	first := r.count("first_partition_sequence")
	list := r.get("events")
	isPacked := len(list.Str) == packedResultSize*len(events)
	if !isPacked && len(list.Elems) != len(events) {
		r.fail("an entry for each event")
	}
	if r.err != nil {
		return nil, r.err
	}
	placed := make([]Appended, len(events))
	for i := range placed {
		a := &placed[i]
		*a = Appended{
			ID:           events[i].ID,
			Stream:       events[i].Stream,
			PartitionKey: key,
			Partition:    PartitionID(partition),
			Sequence:     first + uint64(i),
		}
		if isPacked {
			row := list.Str[packedResultSize*i:]
			a.Version = binary.LittleEndian.Uint64(row)
			a.Time = time.UnixMilli(int64(binary.LittleEndian.Uint64(row[8:]))).UTC()
			continue
		}
		of := fieldReader{v: list.Elems[i]}
		a.ID, a.Version, a.Time = of.uuid("event_id"), of.count("stream_version"), of.time("timestamp")
		if of.err != nil {
			return nil, of.err
		}
	}
	return placed, nil
}

// appendOptions can't be the names of streams, except in the first event of a transaction: the
// node would read them as options of the event before.
var appendOptions = []string{"EVENT_ID", "PARTITION_KEY", "EXPECTED_VERSION", "TIMESTAMP", "PAYLOAD", "METADATA"}

func isAppendOption(word string) bool {
	return slices.ContainsFunc(appendOptions, func(o string) bool { return strings.EqualFold(o, word) })
}

// options adds the arguments after an event's stream and name.
func (e *NewEvent) options(cmd *command) {
	cmd.word("EVENT_ID").word(e.ID.String())
	if e.Expected != Any {
		cmd.word("EXPECTED_VERSION").word(e.Expected.String())
	}
	if !e.Time.IsZero() {
		cmd.word("TIMESTAMP").word(strconv.FormatInt(e.Time.UnixMilli(), 10))
	}
	if len(e.Payload) > 0 {
		cmd.word("PAYLOAD").bytes(e.Payload)
	}
	if len(e.Metadata) > 0 {
		cmd.word("METADATA").bytes(e.Metadata)
	}
	for _, tag := range e.Tags {
		cmd.word("TAG").word(tag)
	}
	if !e.Due.IsZero() {
		cmd.word("DUE").word(strconv.FormatInt(e.dueMillis(), 10))
	}
}

// append sends an append. It returns an [*UnknownError] if the outcome is unknown.
func (c *Client) append(ctx context.Context, key uuid.UUID, cmd *command, events []NewEvent) (_ Value, err error) {
	ctx, span := c.startCall(ctx, "append", firstStreamOf(events))
	defer span.end(&err)
	if err := c.checkEvents(events); err != nil {
		return Value{}, err
	}
	cmd.late = 0
	cmd.kind = appendCall
	cmd.takesTick = true
	atLeader, stored := c.appendAtLeader(ctx, key, cmd)
	if stored {
		return atLeader.v, nil
	}
	v, a, err := c.run(ctx, retryAppend, cmd)
	if atLeader.sent {
		a.n++
		a.uncertain = true
	}
	if err == nil || !a.uncertain || provesNotAppended(err, cmd, events) {
		return v, err
	}
	return v, &UnknownError{IDs: idsOf(events), Attempts: a.n, Err: err}
}

func idsOf(events []NewEvent) []uuid.UUID {
	ids := make([]uuid.UUID, len(events))
	for i := range events {
		ids[i] = events[i].ID
	}
	return ids
}

// provesNotAppended reports whether the error of the last attempt proves that the earlier
// attempts failed too, and will not succeed later. That is so because a node checks for known
// event ids first, versions only grow, and the event that matches a condition refuses every later attempt too.
func provesNotAppended(err error, cmd *command, events []NewEvent) bool {
	switch codeOf(err) {
	case "INVALIDARG", "IDCONFLICT", "MATCHED":
		return true
	case "TOOLARGE":
		return !cmd.conditional // the work of a condition depends on the state of the leader's index
	}
	var wrong *VersionError
	if !errors.As(err, &wrong) || wrong.Empty {
		return false
	}
	for i := range events {
		if x := events[i].Expected; x.kind == exists || x.kind == exact && x.version >= wrong.Version {
			return false
		}
	}
	return true
}

// idOr returns id or, if that is Nil, a new one, made like those of a node: a version 7 UUID
// (RFC 9562) whose 16 bits after the variant are the hash of the partition key, so that the
// event can be found by its id alone.
func idOr(id, key uuid.UUID) uuid.UUID {
	if id != uuid.Nil {
		return id
	}
	id = uuid.Must(uuid.NewV7())
	low := binary.BigEndian.Uint64(id[8:])
	low = low&(1<<46-1) | uint64(route.HashOf(key))<<46 | 1<<63
	binary.BigEndian.PutUint64(id[8:], low)
	return id
}
