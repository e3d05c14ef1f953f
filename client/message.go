package client

import (
	"bytes"
	"encoding/hex"
	"slices"
	"time"

	"github.com/google/uuid"
)

// A message is the push of an event. It is parsed directly, without making a [Value] first,
// since a subscription that catches up receives hundreds of thousands a second. The parser
// knows only the exact form in which nodes write it. Anything else, including an incomplete
// message, is left to the decoder, which also decides what is an error.
type message struct {
	id       []byte // of the subscription; a slice of the input
	delivery delivery
	size     int // bytes of metadata and payload
}

// A messageReader parses messages. It keeps the last stream id and event name, to save
// allocations when they repeat.
type messageReader struct {
	b      []byte // the remaining input
	failed bool   // the input is not a complete message
	stream string
	name   string
}

// read parses the message that b starts with. It returns its length, or 0 if b does not start
// with a complete message.
func (r *messageReader) read(b []byte) (m message, n int) {
	r.b, r.failed = b, false
	e := &m.delivery.event
	r.skip(">5\r\n+message\r\n+")
	m.id = r.fixed(len("5e0e8400-e29b-41d4-a716-446655440000"))
	m.delivery.cursor = r.number("\r\n:")
	r.event(e)
	e.Position = string(r.bulk("$"))
	if r.failed || bytes.IndexByte(m.id, '\r') >= 0 || bytes.IndexByte(m.id, '\n') >= 0 {
		return message{}, 0
	}
	m.size = len(e.Metadata) + len(e.Payload)
	return m, len(b) - len(r.b)
}

// readPage parses a reply that is a page of events, in the exact form in which nodes write it. It returns false for any
// other.
func (r *messageReader) readPage(reply []byte, p *Page) bool {
	r.b, r.failed = reply, false
	fields, first := r.number("%"), uint64(0)
	r.skip("+has_more\r\n#")
	more := string(r.fixed(1))
	r.skip("\r\n")
	if r.has("+first_version") {
		first, fields = r.number("+first_version\r\n:"), fields-1
	}
	position, fields := r.position(fields)
	n := r.number("+events\r\n*")
	if r.failed || fields != 2 || more != "t" && more != "f" || more == "t" && n == 0 || n > uint64(len(reply)/eventMin) {
		return false
	}
	events := make([]Event, n)
	for i := range events {
		r.event(&events[i])
		if r.failed {
			return false
		}
	}
	if len(r.b) > 0 {
		return false
	}
	*p = Page{Events: events, More: more == "t", FirstVersion: first, Position: position}
	return true
}

// read is the replyReader of a page.
func (p *Page) read(r *messageReader, reply []byte) bool { return r.readPage(reply, p) }

// eventMin is less than the bytes that any event takes in a reply.
const eventMin = 256

// event consumes the map of an event.
func (r *messageReader) event(e *Event) {
	var fields uint64
	e.Position, fields = r.position(r.number("%"))
	e.ID = r.uuid("+event_id\r\n+")
	e.PartitionKey = r.uuid("+partition_key\r\n+")
	partition := r.number("+partition_id\r\n:")
	e.TransactionID = r.uuid("+transaction_id\r\n+")
	e.Sequence = r.number("+partition_sequence\r\n:")
	e.Version = r.number("+stream_version\r\n:")
	millis := r.number("+timestamp\r\n:")
	stream := r.bulk("+stream_id\r\n$")
	name := r.bulk("+event_name\r\n$")
	metadata := r.bulk("+metadata\r\n$")
	payload := r.bulk("+payload\r\n$")
	if fields > 11 && r.has("+commit_time") {
		e.CommitTime = time.UnixMilli(int64(r.number("+commit_time\r\n:"))).UTC()
		fields--
	}
	if fields > 11 && r.has("+tags") {
		e.Tags = r.tags()
		fields--
	}
	if fields > 11 {
		e.Due = time.UnixMilli(int64(r.number("+due\r\n:"))).UTC()
		fields--
	}
	r.failed = r.failed || fields != 11 || partition > 1<<16-1
	if r.failed {
		return
	}
	if r.stream != string(stream) {
		r.stream = string(stream)
	}
	if r.name != string(name) {
		r.name = string(name)
	}
	e.Partition = PartitionID(partition)
	e.Time = time.UnixMilli(int64(millis)).UTC()
	e.Stream = r.stream
	e.Name = r.name
	e.copyData(metadata, payload)
}

// position consumes the field of that name if it comes next, and subtracts it from the number of a map's fields.
func (r *messageReader) position(fields uint64) (position string, others uint64) {
	if !r.has("+position") {
		return "", fields
	}
	return string(r.bulk("+position\r\n$")), fields - 1
}

// has reports whether text comes next.
func (r *messageReader) has(text string) bool {
	return len(r.b) >= len(text) && string(r.b[:len(text)]) == text
}

// tags consumes the field of that name.
func (r *messageReader) tags() (tags []string) {
	n := r.number("+tags\r\n*")
	for tags = slices.Grow(tags, int(min(n, 32))); n > 0 && !r.failed; n-- { // no event has more
		tags = append(tags, string(r.bulk("$")))
	}
	return tags
}

// skip consumes text.
func (r *messageReader) skip(text string) {
	if !r.has(text) {
		r.failed, r.b = true, nil
		return
	}
	r.b = r.b[len(text):]
}

// fixed consumes n bytes and returns them.
func (r *messageReader) fixed(n int) []byte {
	if len(r.b) < n {
		r.failed, r.b = true, nil
		return nil
	}
	taken := r.b[:n]
	r.b = r.b[n:]
	return taken
}

// number consumes text, a number and a CRLF. The number has no sign and at most 18 digits,
// which always fit.
func (r *messageReader) number(text string) uint64 {
	r.skip(text)
	var n uint64
	for i, c := range r.b {
		if d := c - '0'; d <= 9 && i < 18 {
			n = n*10 + uint64(d)
			continue
		}
		if i > 0 {
			r.b = r.b[i:]
			r.skip("\r\n")
			return n
		}
		break
	}
	r.failed, r.b = true, nil
	return 0
}

// bulk consumes text, a length, and a string of that length with its CRLF.
func (r *messageReader) bulk(text string) []byte {
	n := r.number(text)
	if n > uint64(len(r.b)) {
		r.failed, r.b = true, nil
		return nil
	}
	body := r.fixed(int(n))
	r.skip("\r\n")
	return body
}

// uuid consumes text, a UUID and a CRLF.
func (r *messageReader) uuid(text string) (id uuid.UUID) {
	r.skip(text)
	s := r.fixed(36)
	r.skip("\r\n")
	if r.failed || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		r.failed = true
		return id
	}
	for _, part := range [...]struct{ to, digits []byte }{
		{id[:4], s[:8]}, {id[4:6], s[9:13]}, {id[6:8], s[14:18]}, {id[8:10], s[19:23]}, {id[10:], s[24:]},
	} {
		if _, err := hex.Decode(part.to, part.digits); err != nil {
			r.failed = true
		}
	}
	return id
}

// copyData sets the event's data to copies in one allocation, so that the event doesn't keep
// the input buffer in memory.
func (e *Event) copyData(metadata, payload []byte) {
	both := make([]byte, len(metadata)+len(payload))
	n := copy(both, metadata)
	copy(both[n:], payload)
	e.Metadata, e.Payload = both[:n:n], both[n:]
}
