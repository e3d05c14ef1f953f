package commands

import (
	"cmp"
	"fmt"

	"sierradb/commands/internal/encode"
	"sierradb/commands/internal/link"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// groupCommand is the common part of the commands for groups. It is the sink of those that return events.
type groupCommand struct {
	query event.Query
	req   event.GroupRequest
	page  Page
}

func (c *groupCommand) init(op event.GroupOp) {
	*c = groupCommand{req: event.GroupRequest{Op: op}}
	c.query.Kind, c.query.Group = event.UseGroup, &c.req
}

func (a *Args) groupName(what string) string {
	return a.checked(what, func(name string) error { return event.CheckGroupName(what, name) })
}

// positive reads a number from 1 to limit.
func (a *Args) positive(name string, limit int) int {
	w, ok := a.nextArg(name)
	n, isNumber := parseUint(w)
	if ok && (!isNumber || n < 1 || n > uint64(limit)) {
		a.invalid(name, fmt.Sprintf("a number from 1 to %d", limit), w)
	}
	return int(n)
}

func (a *Args) dealCount() int { return min(a.positive("count", link.BlockMax), event.DealMax) }

// beginPage begins a reply with events: as many as COUNT has said, or else count.
func (c *groupCommand) beginPage(call *Call, count int) {
	c.query.Limit = cmp.Or(c.query.Limit, count)
	c.query.Sink = c
	c.req.Bytes = call.Options().ReplyMax
	c.page = Page{dealt: &c.req.Dealt, position: dealtMax}
	if c.req.Op == event.ListPending {
		c.page.position += pendingMax
	}
	c.page.Begin(call)
}

// dealtMax is what a receipt, tries and a cause add to an event, in bytes and without the text of a reason. It is more
// than next adds to the header. A suspect event has no cause, so its mark fits, too, and so does the
// field run without its text.
const dealtMax = len("+receipt\r\n$32\r\n\r\n+tries\r\n:2147483647\r\n") + event.ReceiptLen +
	len("+cause\r\n$12\r\ndisconnected\r\n+reason\r\n$1024\r\n\r\n")

// pendingMax is what a pending event has beyond that.
const pendingMax = len("+state\r\n$7\r\ndelayed\r\n+consumer\r\n$128\r\n\r\n+due_ms\r\n:9223372036854775807\r\n") +
	event.GroupNameMax

// Event adds an event to the reply.
func (c *groupCommand) Event(ev *event.Event) bool {
	taken := c.page.Event(ev)
	c.req.Again = !taken && c.page.c.session.LacksMemory()
	return taken
}

// appendDealt appends an event with its receipt and its tries, and what a list says of it if it is listed.
func appendDealt(b []byte, f encode.Form, ev *event.Event, d *event.Dealt) []byte {
	p := f.Proto
	pairs := encode.EventPairs(f, ev) + 2
	if d.Lease == 0 {
		pairs += 2
	}
	if d.Pending {
		pairs += 3
	}
	if d.Suspect {
		pairs++
	}
	if d.Run != "" {
		pairs++
	}
	var room [event.ReceiptLen]byte
	b = resp3.AppendBulk(append(resp3.AppendMap(b, p, pairs), "+receipt\r\n"...), d.Receipt.Append(room[:0]))
	b = resp3.AppendInt(append(b, "+tries\r\n"...), int64(d.Tries))
	if d.Suspect {
		b = resp3.AppendBool(append(b, "+suspect\r\n"...), p, true)
	}
	if d.Run != "" {
		b = resp3.AppendBulkString(append(b, "+run\r\n"...), d.Run)
	}
	if d.Pending {
		state := "leased"
		if d.Consumer == "" {
			state = "delayed"
		}
		b = resp3.AppendBulkString(append(b, "+state\r\n"...), state)
		b = appendTextOrNull(append(b, "+consumer\r\n"...), p, d.Consumer)
		b = resp3.AppendInt(append(b, "+due_ms\r\n"...), int64(d.Due/actor.Millisecond))
	}
	if d.Lease == 0 {
		b = appendTextOrNull(append(b, "+cause\r\n"...), p, d.Cause.String())
		b = appendTextOrNull(append(b, "+reason\r\n"...), p, d.Reason)
	}
	return encode.AppendEventPairs(b, f, ev)
}

func appendTextOrNull(b []byte, p resp3.Proto, text string) []byte {
	if text == "" {
		return resp3.AppendNull(b, p)
	}
	return resp3.AppendBulk(b, []byte(text))
}

// endPage completes that reply.
func (c *groupCommand) endPage(call *Call) {
	if call.Failed(c.query.Err) {
		return
	}
	var room [headRoom + dealtMax]byte
	head := resp3.AppendMap(room[:0], call.state.Proto, 1)
	if c.req.Op != event.ReadGroup {
		head = resp3.AppendSimple(resp3.AppendMap(room[:0], call.state.Proto, 3), "has_more")
		head = resp3.AppendBool(head, call.state.Proto, c.query.More)
		head = resp3.AppendUint(resp3.AppendSimple(head, "next"), c.query.Next)
	}
	head = resp3.AppendArray(resp3.AppendSimple(head, "events"), c.page.events)
	call.state.Start = headRoom + c.page.position - len(head)
	copy(call.state.Buf[call.state.Start:], head)
}
