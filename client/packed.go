package client

import (
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// docs/internals/packed-pages.md has the format of an event's head.
const (
	packedHeadMin   = 36
	packedHeadTimed = packedHeadMin + 8 // with the commit time
)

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
	allTags := make([]string, strings.Count(tags.rest, "\x00"))
	hasPositions := positions.rest != ""
	events, le := make([]Event, int64(len(heads))/size), binary.LittleEndian
	for i := range events {
		e, h := &events[i], heads[int64(i)*size:][:size]
		e.Sequence = le.Uint64(h)
		e.Version = le.Uint64(h[8:])
		e.Time = time.UnixMilli(int64(le.Uint64(h[16:]))).UTC()
		e.Partition = PartitionID(le.Uint16(h[32:]))
		if size >= packedHeadTimed {
			if millis := le.Uint64(h[packedHeadMin:]); millis > 0 {
				e.CommitTime = time.UnixMilli(int64(millis)).UTC()
			}
		}
		start := uint64(le.Uint32(h[24:]))
		end := start + uint64(le.Uint32(h[28:]))
		if end > uint64(len(data)) {
			return nil, unexpected("a packed page with the data of all its events", field("head_size"))
		}
		e.Metadata = data[:start:start]
		e.Payload = data[start:end:end]
		data = data[end:]
		texts.uuid(&e.ID)
		texts.uuid(&e.PartitionKey)
		if rest, isSame := strings.CutPrefix(texts.rest, "\x00"); isSame {
			e.TransactionID, texts.rest = e.ID, rest
		} else {
			texts.uuid(&e.TransactionID)
		}
		e.Stream, e.Name = texts.next(), texts.next()
		if n := int(le.Uint16(h[34:])); n > len(allTags) {
			tags.failed = true
		} else if n > 0 {
			e.Tags, allTags = allTags[:n:n], allTags[n:]
			for j := range e.Tags {
				e.Tags[j] = tags.next()
			}
		}
		if hasPositions {
			e.Position = positions.next()
		}
	}
	if len(data) > 0 || !texts.isDone() || !tags.isDone() || !positions.isDone() {
		return nil, unexpected("a packed page whose strings match its heads", field("texts"))
	}
	return events, unpackDueTimes(events, field("dues"))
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

// uuid reads a UUID with hyphens. Each event has two, and uuid.Parse would take a fifth of a reader's time.
func (r *textReader) uuid(id *uuid.UUID) {
	const size = 36
	s := r.rest
	if len(s) <= size || s[size] != 0 || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		r.failed = true
		return
	}
	r.rest = s[size+1:]
	le := binary.LittleEndian
	halves := func(low, high int) uint64 {
		return uint64(le.Uint32([]byte(s[low:low+4]))) | uint64(le.Uint32([]byte(s[high:high+4])))<<32
	}
	var wrong uint64
	for i, digits := range [...]uint64{halves(0, 4), halves(9, 14), halves(19, 24), halves(28, 32)} {
		four, flaws := fromHex(digits)
		le.PutUint32(id[4*i:], four)
		wrong |= flaws
	}
	r.failed = r.failed || wrong != 0
}

// fromHex returns the four bytes that eight digits in lower case stand for. In both numbers the first byte is the
// lowest. flaws is not 0 if a digit is none.
func fromHex(digits uint64) (four uint32, flaws uint64) {
	const each = 0x0101010101010101
	x := (digits&(0x0f*each) + 9*(digits>>6&each)) & (0x0f * each)
	letters := (x + 6*each) >> 4 & each
	flaws = digits ^ (x + '0'*each + letters*('a'-'9'-1))
	x = (x<<4 | x>>8) & 0x00ff00ff00ff00ff
	x = (x | x>>8) & 0x0000ffff0000ffff
	return uint32(x | x>>16), flaws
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
	e.Tags = slices.Clone(e.Tags)
	for i, tag := range e.Tags {
		e.Tags[i] = strings.Clone(tag)
	}
}
