package client

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// A command is an encoded request: an array of bulk strings.
type command struct {
	n       int         // number of strings
	longest int         // bytes of the longest string
	body    []byte      // the strings, encoded
	read    replyReader // nil: the reply becomes a Value
	late    int         // for an append, how often the client has left a node that did not answer; otherwise -1
	kind    callKind

	newWordStart, newWordEnd int // in body: see newWord

	// Of a transaction, whose body ends before the key: see withEvents.
	keyWord     string
	events      []NewEvent
	isPipelined bool

	takesTags   bool // the command is ETAPPEND
	conditional bool // the command has UNLESS
	takesTick   bool // the command gets AFTER_TICK on a connection that uses ticks
	hasTick     bool // a tick comes with the reply, or right behind it
}

// A replyReader parses a reply in the exact form in which nodes write it, which is faster than making a [Value] first.
// It returns false for any other reply. It runs on the goroutine of the connection, and must not keep the bytes.
type replyReader func(r *messageReader, reply []byte) bool

func newCommand(words ...string) *command {
	return (&command{late: -1, kind: kindOf(words)}).words(words)
}

func (c *command) word(s string) *command {
	c.n++
	c.longest = max(c.longest, len(s))
	c.body = resp3.AppendBulkString(c.body, s)
	return c
}

func (c *command) words(words []string) *command {
	for _, w := range words {
		c.word(w)
	}
	return c
}

func (c *command) bytes(p []byte) *command {
	c.n++
	c.longest = max(c.longest, len(p))
	c.body = resp3.AppendBulk(c.body, p)
	return c
}

func (c *command) number(n uint64) *command { return c.word(strconv.FormatUint(n, 10)) }

// key adds PARTITION_KEY unless the key is Nil.
func (c *command) key(key uuid.UUID) *command {
	if key != uuid.Nil {
		c.word("PARTITION_KEY").word(key.String())
	}
	return c
}

// afterTick returns a copy that has AFTER_TICK. EAPPEND takes that option at its end, other commands after their name.
func (c *command) afterTick(tick uint64) *command {
	option := newCommand("AFTER_TICK").number(tick)
	name, size, _ := resp3.Parse(c.body)
	if name.Text() == "EAPPEND" {
		size = len(c.body)
	}
	other := *c
	other.body = slices.Concat(c.body[:size], option.body, c.body[size:])
	other.n += option.n
	other.takesTick = false
	other.hasTick = true
	other.read = nil // the tick is taken from a Value
	return &other
}

// arrayHeaderMax is more than the bytes that precede the body of a command.
const arrayHeaderMax = 16

// fits returns an error if the node would close the connection because of the command's size.
func (c *command) fits(n *Node) error {
	if n.ArgumentMax > 0 && c.longest > n.ArgumentMax {
		return &Error{
			Code: "TOOLARGE", Text: fmt.Sprintf("an argument has %d bytes, the node takes %d (limits.bulk_bytes)",
				c.longest, n.ArgumentMax),
		}
	}
	if size := len(c.body) + arrayHeaderMax; n.CommandMax > 0 && size > n.CommandMax {
		return &Error{
			Code: "TOOLARGE", Text: fmt.Sprintf("the command has %d bytes, the node takes %d (limits.command_bytes)",
				size, n.CommandMax),
		}
	}
	return nil
}

// The words that a server of 0.11.0 lacks. It checks only a condition with STRICT, and reports no trimmed events.
const (
	uncheckedWord   = "UNCHECKED"
	withTrimmedWord = "WITHTRIMMED"
)

// newWord adds a word that is left out for a server of 0.11.0. A command has at most one.
func (c *command) newWord(s string) *command {
	c.newWordStart = len(c.body)
	c.newWordEnd = len(c.word(s).body)
	return c
}

// sendOn is [conn.do], with the words that the node's release knows.
func (c *command) sendOn(ctx context.Context, n *conn) (v Value, sent bool, err error) {
	if c.newWordEnd > 0 && strings.HasPrefix(n.node.Version, "0.11.") {
		return n.do(ctx, c.withoutNewWord())
	}
	return n.do(ctx, c)
}

func (c *command) withoutNewWord() *command {
	older := *c
	older.body = slices.Concat(c.body[:c.newWordStart], c.body[c.newWordEnd:])
	older.n--
	return &older
}

// appendTo appends the encoded request to b.
func (c *command) appendTo(b []byte) []byte {
	return append(resp3.AppendArray(b, c.n), c.body...)
}
