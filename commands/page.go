package commands

import (
	"github.com/google/uuid"

	"sierradb/commands/internal/encode"
	"sierradb/commands/internal/link"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Page builds the reply of a scan, the map {has_more, events}, {has_more, position, events} or {has_more, streams},
// while the store finds the events. It is the [event.Sink] of the scan's query.
//
// The header of the reply contains the number of events, so it is written last, into space that
// was left free in front of the first event.
type Page struct {
	c           *Call
	streams     bool // the reply names streams, not events
	events      int
	first       uuid.UUID // the id of the first event
	cutByBytes  bool      // an event did not fit
	pull        *event.Pull
	position    int          // the most bytes that a position takes, or the field in its place
	dealt       *event.Dealt // of a consumer group: the receipt that goes with the next event
	packed      packing
	withTrimmed bool // the reply may have the field trimmed
	nextMax     int  // the most bytes that the field next takes, which only a list of deleted events has

	hooks actor.Hooks // those of the session, which would cost a call for each event
}

// headRoom is the size of the longest header: "%2\r\n+has_more\r\n#t\r\n+events\r\n*", a
// length, and first_version.
const headRoom = 96

// nextSequenceMax and nextStartMax are what next_sequence and next_start add to the header.
const (
	nextSequenceMax = len("+next_sequence\r\n:9223372036854775807\r\n")
	nextStartMax    = len("+next_start\r\n:9223372036854775807\r\n")
)

// Begin starts an empty reply to c.
func (b *Page) Begin(c *Call) {
	*b = Page{
		c: c, streams: b.streams, pull: b.pull, position: b.position, dealt: b.dealt, packed: b.packed,
		withTrimmed: b.withTrimmed, nextMax: b.nextMax, hooks: c.Env().Hooks,
	}
	b.packed.drop(c.Env())
	var room [headRoom]byte
	c.state.Buf = append(append(c.state.Buf[:0], room[:]...), make([]byte, b.position)...)
	c.state.Start = len(c.state.Buf)
	c.page = b
}

// BeginPull is Begin for a reply with positions.
func (b *Page) BeginPull(c *Call, p *event.Pull) {
	b.pull, b.position = p, c.session.PositionMax(p.Sources)
	c.session.NotePageRequest(p)
	b.Begin(c)
}

// Event adds an event unless the reply would then exceed Options.ReplyMax. The first event
// always fits.
func (b *Page) Event(ev *event.Event) bool {
	c := b.c
	if c.state.IsDisconnected {
		b.events++ // there is no client any more: accept the one event that always fits
		return b.events == 1
	}
	if b.events >= link.AbandonedPageMax && c.session.HasGivenUp() {
		b.cutByBytes = true
		return false
	}
	if b.events == 0 {
		c.session.GrowReply()
	}
	tail := b.tailSize()
	n := len(c.state.Buf) + b.packed.size() + encode.EventSize(ev) + b.position + tail
	if b.dealt != nil {
		n += len(b.dealt.Reason) + len(b.dealt.Run)
	}
	if b.packed.enabled && b.events > 0 && n > c.link.options.ReplyMax { // its columns can't take an event back
		b.cutByBytes = true
		c.Env().Hooks.Sometimes("commands/page-cut-by-bytes")
		return false
	}
	if n > c.state.Reserved {
		if b.events == 0 && !c.session.Reserve(n) {
			return false
		}
		if b.events > 0 && !c.session.ReservePage(n) {
			b.cutByBytes = true
			return false
		}
	}
	was := len(c.state.Buf)
	if b.events > 0 && b.hooks.Buggify("commands/cut-page") {
		b.cutByBytes = true
		return false
	}
	switch {
	case b.packed.enabled:
		if b.packed.isEmpty() {
			b.packed.begin(c.Env())
		}
		c.state.Buf = b.packed.add(c.state.Buf, ev)
		if b.packed.positions {
			b.packed.addPosition(c.session.PositionText(&b.pull.Next))
		}
	case b.streams:
		c.stream(ev, b.nextMax > 0 && ev.Name == event.ErasedName)
	case b.dealt != nil:
		c.state.Buf = appendDealt(c.state.Buf, c.state.Form, ev, b.dealt)
	case b.pull != nil:
		c.state.Buf = encode.AppendEvent(c.state.Buf, c.state.Form, ev, c.session.PositionText(&b.pull.Next))
	default:
		c.Event(ev)
	}
	if b.events > 0 && len(c.state.Buf)+tail > c.link.options.ReplyMax {
		c.state.Buf = c.state.Buf[:was]
		b.cutByBytes = true
		c.Env().Hooks.Sometimes("commands/page-cut-by-bytes")
		return false
	}
	if b.events == 0 {
		b.first = ev.ID
	}
	b.events++
	return true
}

// End completes the reply once the store has answered the scan.
func (b *Page) End(q *event.Query) {
	c := b.c
	b.c = nil
	defer b.packed.drop(c.Env())
	if c.Failed(q.Err) {
		return
	}
	var room [2 * headRoom]byte
	pairs := 2
	if q.Pull != nil || q.Filter != nil {
		pairs++
	}
	if q.First > 0 {
		pairs++
	}
	searchesBackward := q.Filter != nil && q.Reverse && q.Pull == nil
	if searchesBackward && q.More {
		pairs++
	}
	if b.packed.enabled {
		pairs += b.packed.pairs() - 1
	}
	resumes := q.Pull != nil && q.Pull.Resume
	if resumes {
		pairs++
	}
	if q.Trimmed != "" {
		pairs++
	}
	hasNext := q.Deleted != nil && q.More
	if hasNext {
		pairs++
	}
	if q.Pull != nil && q.Limit > 0 {
		c.session.NotePage(q.Pull, b.events, b.first, q.More || b.cutByBytes)
	}
	head := resp3.AppendMap(room[:0], c.state.Proto, pairs)
	head = resp3.AppendSimple(head, "has_more")
	head = resp3.AppendBool(head, c.state.Proto, q.More || b.cutByBytes)
	if q.First > 0 {
		head = resp3.AppendUint(resp3.AppendSimple(head, "first_version"), q.First)
	}
	if q.Pull != nil {
		head = resp3.AppendSimple(head, "position")
		head = resp3.AppendBulkString(head, q.Pull.Next.String())
	} else if searchesBackward {
		head = appendSearched(head, q)
	} else if q.Filter != nil {
		head = resp3.AppendUint(resp3.AppendSimple(head, "next_sequence"), q.Next)
	}
	switch {
	case b.packed.enabled:
		head = b.packed.end(c, head)
	case b.streams:
		head = resp3.AppendArray(resp3.AppendSimple(head, "streams"), b.events)
	default:
		head = resp3.AppendArray(resp3.AppendSimple(head, "events"), b.events)
	}
	c.state.Start = headRoom + b.position - len(head)
	copy(c.state.Buf[c.state.Start:], head)
	if q.Trimmed != "" {
		c.state.Buf = resp3.AppendBulkString(resp3.AppendSimple(c.state.Buf, "trimmed"), q.Trimmed)
	}
	if hasNext {
		c.state.Buf = resp3.AppendBulkString(resp3.AppendSimple(c.state.Buf, "next"), nextPageText(q.Deleted))
	}
	if resumes {
		c.state.Buf = appendLost(c.state.Buf, c.state.Proto, q.Pull.Lost)
	}
}

// appendSearched appends the fields that say which sequences a backward scan with a filter has searched.
func appendSearched(dst []byte, q *event.Query) []byte {
	var end uint64
	if q.Found {
		end = q.Last + 1
	}
	dst = resp3.AppendUint(resp3.AppendSimple(dst, "next_sequence"), end)
	if q.More {
		dst = resp3.AppendUint(resp3.AppendSimple(dst, "next_start"), q.Next)
	}
	return dst
}

// tailSize returns the most bytes that the fields take which follow the events.
func (b *Page) tailSize() int {
	if b.withTrimmed {
		return len("+trimmed\r\n$255\r\n\r\n") + event.StreamMax + b.lostSize()
	}
	return b.lostSize() + b.nextMax
}

// lostSize returns the most bytes that the field lost takes in the reply.
func (b *Page) lostSize() int {
	if b.pull == nil || !b.pull.Resume {
		return 0
	}
	const each = len("%2\r\n+partition_id\r\n:65535\r\n+sequence\r\n:9223372036854775807\r\n")
	return len("+lost\r\n*65535\r\n") + each*len(b.pull.Lost)
}

// appendLost appends the field lost. It comes last in the reply, because its size is unknown when the page begins.
func appendLost(dst []byte, proto resp3.Proto, lost []event.LostFrom) []byte {
	dst = resp3.AppendArray(resp3.AppendSimple(dst, "lost"), len(lost))
	for _, l := range lost {
		dst = resp3.AppendMap(dst, proto, 2)
		dst = resp3.AppendUint(resp3.AppendSimple(dst, "partition_id"), uint64(l.Partition))
		dst = resp3.AppendUint(resp3.AppendSimple(dst, "sequence"), uint64(l.Sequence))
	}
	return dst
}

// replyEmptyBatch replies to a scan of an empty range.
func replyEmptyBatch(c *Call) {
	c.Map(2)
	c.Simple("has_more")
	c.Bool(false)
	c.Simple("events")
	c.Array(0)
}
