package client

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// packedHeadMin is the part of an event's head that this client knows. docs/reference/packed-pages.md has the format.
const packedHeadMin = 36

// unpack returns the events of a packed page. They share the memory of v, and of each other.
func unpack(v Value) ([]Event, error) {
	field := func(name string) Value {
		f, _ := v.Get(name)
		return f
	}
	data := field("data").Str
	heads := field("heads").Str
	size := field("head_size").Int
	if size < packedHeadMin || int64(len(heads))%size != 0 {
		return nil, unexpected("a packed page with whole heads", field("head_size"))
	}
	texts, tags := textReader{rest: field("texts").Text()}, textReader{rest: field("tags").Text()}
	positions := textReader{rest: field("positions").Text()}
	hasPositions := positions.rest != ""
	events, le := make([]Event, int64(len(heads))/size), binary.LittleEndian
	for i := range events {
		e, h := &events[i], heads[int64(i)*size:][:packedHeadMin]
		e.Sequence = le.Uint64(h)
		e.Version = le.Uint64(h[8:])
		e.Time = time.UnixMilli(int64(le.Uint64(h[16:]))).UTC()
		e.Partition = PartitionID(le.Uint16(h[32:]))
		start := uint64(le.Uint32(h[24:]))
		end := start + uint64(le.Uint32(h[28:]))
		if end > uint64(len(data)) {
			return nil, unexpected("a packed page with the data of all its events", field("head_size"))
		}
		e.Metadata = data[:start:start]
		e.Payload = data[start:end:end]
		data = data[end:]
		e.ID = texts.uuid(texts.next())
		e.PartitionKey, e.TransactionID = texts.uuid(texts.next()), e.ID
		if transaction := texts.next(); transaction != "" {
			e.TransactionID = texts.uuid(transaction)
		}
		e.Stream, e.Name = texts.next(), texts.next()
		for n := le.Uint16(h[34:]); n > 0 && !tags.failed; n-- {
			e.Tags = append(e.Tags, tags.next())
		}
		if hasPositions {
			e.Position = positions.next()
		}
	}
	if len(data) > 0 || !texts.isDone() || !tags.isDone() || !positions.isDone() {
		return nil, unexpected("a packed page whose strings match its heads", field("texts"))
	}
	return events, nil
}

// readPacked is the [replyReader] of a packed page whose events get memory of their own.
func (p *Page) readPacked(_ *messageReader, reply []byte) bool {
	page, _, ok := detachedPage(reply)
	if !ok || page.More && len(page.Events) == 0 {
		return false
	}
	*p = page
	return true
}

// detachedPage parses a packed page, and gives each event memory of its own. v is the reply, and shares its memory.
func detachedPage(reply []byte) (_ Page, v Value, ok bool) {
	v, _, err := resp3.Parse(reply)
	if err != nil {
		return Page{}, v, false
	}
	page, err := pageFrom(v)
	for i := range page.Events {
		page.Events[i].detach()
	}
	return page, v, err == nil
}

// A textReader splits a field in which each text ends with a zero byte.
type textReader struct {
	rest   string
	failed bool
}

func (r *textReader) next() string {
	end := strings.IndexByte(r.rest, 0)
	if end < 0 {
		r.failed = true
		return ""
	}
	text := r.rest[:end]
	r.rest = r.rest[end+1:]
	return text
}

func (r *textReader) uuid(text string) uuid.UUID {
	id, err := uuid.Parse(text)
	r.failed = r.failed || err != nil
	return id
}

func (r *textReader) isDone() bool { return !r.failed && r.rest == "" }

// detach gives an event of a packed page memory of its own.
func (e *Event) detach() {
	e.copyData(e.Metadata, e.Payload)
	var texts strings.Builder
	texts.Grow(len(e.Stream) + len(e.Name))
	texts.WriteString(e.Stream)
	texts.WriteString(e.Name)
	e.Stream, e.Name = texts.String()[:len(e.Stream)], texts.String()[len(e.Stream):]
	e.Position = strings.Clone(e.Position)
	for i, tag := range e.Tags {
		e.Tags[i] = strings.Clone(tag)
	}
}
