package commands

import (
	"encoding/binary"
	"slices"
	"strconv"

	"sierradb/commands/internal/encode"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// A packed page has a few strings in place of a list of maps, so that a client decodes it with a few calls of its
// runtime. docs/internals/packed-pages.md defines the format.

const (
	// packedVersion is what HELLO reports. Fields can be added to a page without a new version.
	packedVersion = 1
	// packedHeadSize is the size of an event in the string heads.
	packedHeadSize = 44
	// packedFraming is more than the names and lengths of the strings take in a reply.
	packedFraming = 128
)

const usagePacked = "[PACKED [WITHPOSITIONS]]"

var argPacked = Arg{
	Name: "packed", Token: "PACKED", Type: "block", Optional: true,
	About: "return a [packed page](../internals/packed-pages.md), which is faster to decode than a list of maps",
	Args: []Arg{{
		Name: "withpositions", Token: "WITHPOSITIONS", Type: "pure-token", Optional: true,
		About: "a packed page also has the position of each event",
	}},
}

var packedWords = Keywords{"WITHPOSITIONS"}

// The strings of a packed page that follow its data, in the order of the reply.
const (
	columnHeads = iota
	columnTexts
	columnTags
	columnPositions
	columnDues
	columnCount
)

var columnNames = [columnCount]string{"heads", "texts", "tags", "positions", "dues"}

// packing holds the columns of a packed page while the data of its events goes straight into the reply. The columns
// count as part of the reply in all limits, and are dropped when the page ends or begins again.
type packing struct {
	enabled   bool
	positions bool
	columns   [columnCount][]byte
	expected  [columnCount]int // the sizes of the columns in the previous page
	borrowed  []byte           // the buffer in which the columns begin, or nil
}

// size returns the bytes that end will add to the reply.
func (p *packing) size() int {
	if !p.enabled {
		return 0
	}
	n := packedFraming
	for _, column := range p.columns {
		n += len(column)
	}
	return n
}

func (p *packing) isEmpty() bool { return len(p.columns[columnHeads]) == 0 }

// borrowedMin is the size of all columns from which on they use a buffer of the runner. New memory of that size costs
// more, since it has to be cleared and collected, and is in no cache of the processor.
const borrowedMin = 8 << 10

// begin gives each column a little more room than it had in the previous page.
func (p *packing) begin(env *actor.Env) {
	total := 0
	for _, n := range p.expected {
		total += n + n/8
	}
	var memory []byte
	if total < borrowedMin {
		memory = make([]byte, total)
	} else {
		p.borrowed = env.Buffer(total)
		memory = p.borrowed[:total]
	}
	for i, n := range p.expected {
		p.columns[i], memory = memory[:0:n+n/8], memory[n+n/8:]
	}
}

// drop frees the columns.
func (p *packing) drop(env *actor.Env) {
	if p.borrowed != nil {
		env.ReturnBuffer(p.borrowed)
	}
	p.columns, p.borrowed = [columnCount][]byte{}, nil
}

// add adds an event to the columns, and appends its data to b.
func (p *packing) add(b []byte, ev *event.Event) []byte {
	c, le := &p.columns, binary.LittleEndian
	n := len(c[columnHeads])
	c[columnHeads] = slices.Grow(c[columnHeads], packedHeadSize)[:n+packedHeadSize]
	h := (*[packedHeadSize]byte)(c[columnHeads][n:])
	le.PutUint64(h[0:], uint64(ev.Sequence))
	le.PutUint64(h[8:], uint64(ev.Version))
	le.PutUint64(h[16:], uint64(ev.Timestamp))
	le.PutUint32(h[24:], uint32(len(ev.Metadata)))
	le.PutUint32(h[28:], uint32(len(ev.Payload)))
	le.PutUint16(h[32:], uint16(ev.Partition))
	le.PutUint16(h[34:], uint16(ev.Tags.Len()))
	le.PutUint64(h[36:], uint64(ev.CommitTime))

	t := append(encode.AppendUUID(c[columnTexts], ev.ID), 0)
	t = append(encode.AppendUUID(t, ev.Key), 0)
	if ev.Transaction != ev.ID {
		t = encode.AppendUUID(t, ev.Transaction)
	}
	t = append(append(t, 0), ev.Stream...)
	c[columnTexts] = append(append(append(t, 0), ev.Name...), 0)

	for tag := range ev.Tags.All() {
		c[columnTags] = append(append(c[columnTags], tag...), 0)
	}
	if ev.Due != 0 {
		index := len(c[columnHeads])/packedHeadSize - 1
		c[columnDues] = le.AppendUint64(le.AppendUint32(c[columnDues], uint32(index)), uint64(ev.Due))
	}
	return append(append(b, ev.Metadata...), ev.Payload...)
}

// addPosition adds the position of the event that was added last.
func (p *packing) addPosition(text []byte) {
	p.columns[columnPositions] = append(append(p.columns[columnPositions], text...), 0)
}

// isSent reports whether the reply has a column.
func (p *packing) isSent(column int) bool {
	switch column {
	case columnPositions:
		return p.positions
	case columnDues:
		return len(p.columns[columnDues]) > 0
	}
	return true
}

// pairs returns the number of fields that stand in place of events.
func (p *packing) pairs() int {
	pairs := 2
	for column := range p.columns {
		if p.isSent(column) {
			pairs++
		}
	}
	return pairs
}

// end appends to the reply what follows the data, and to its header what precedes the data.
func (p *packing) end(c *Call, header []byte) []byte {
	header = strconv.AppendInt(append(header, "+data\r\n$"...), int64(len(c.state.Buf)-c.state.Start), 10)
	c.state.Buf = resp3.AppendInt(append(c.state.Buf, "\r\n+head_size\r\n"...), packedHeadSize)
	p.expected = [columnCount]int{}
	for i, column := range p.columns {
		if p.isSent(i) {
			c.state.Buf = resp3.AppendBulk(resp3.AppendSimple(c.state.Buf, columnNames[i]), column)
			p.expected[i] = len(column)
		}
	}
	return append(header, "\r\n"...)
}
