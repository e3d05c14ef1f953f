package main

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/sim/linear"
)

// chained is a round without servers. Through node 0, a cause of two events was appended to one partition, and after
// the reply an effect to another one.
type chained struct {
	*round
	cause, effect *operation
	names         map[rune]string // a and b are the cause, c is the effect
	final         contents
}

func newChained() *chained {
	c := &chained{names: make(map[rune]string), final: make(contents, 2)}
	c.round = &round{history: newHistory(partitionsMin)}
	add := func(partition int, letters string, call uint64) *operation {
		op := attempt(c.history.newAppend(uuid.Nil, make([]event.NewEvent, len(letters))))
		c.history.begin(op)
		for i, letter := range letters {
			c.names[letter] = op.append.Events[i].Name
			op.Events = append(op.Events, linear.Event{Name: c.names[letter]})
		}
		op.life, op.Call, op.Return, op.Outcome = 1, call, call+10, linear.Done
		c.final[partition] = op.Events
		return op
	}
	c.cause, c.effect = add(0, "ab", 10), add(1, "c", 30)
	return c
}

// reading makes a reading of letters. At a space the reader resumes from sequences.
func (c *chained) reading(letters string) (g reading) {
	for part, word := range strings.Fields(letters) {
		for _, letter := range word {
			g.events = append(g.events, arrival{c.names[letter], uint64(part)})
		}
	}
	return g
}

func TestJudgeMerge(t *testing.T) {
	f := func(name, live string, change func(c *chained), want string) {
		t.Helper()
		c := newChained()
		c.liveReadings = []reading{c.reading(live)}
		change(c)
		c.judgeMerge(c.final)
		if got := strings.Join(c.violations, "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	nothing := func(*chained) {}
	atOnce := func(c *chained) { c.effect.Call = c.cause.Call }
	f("as it should be", "abc", nothing, "")
	f("an event is missing", "ab", nothing, "does not get")
	f("an event is repeated", "abcc", nothing, "twice")
	f("the effect comes first", "cab", nothing, "before its cause")
	f("both were under way at once", "cab", atOnce, "")
	f("the node was restarted in between", "cab", func(c *chained) { c.effect.life++ }, "")
	f("through two nodes during faults", "cab", func(c *chained) { c.effect.node++ }, "")
	f("through two nodes in the calm", "cab", func(c *chained) { c.effect.node, c.calm = 1, span{10, 40} },
		"before its cause")
	f("the cause was read at the node of the effect", "cab", func(c *chained) {
		read := scanPartition(0, 0, 10)
		c.history.begin(read)
		read.node, read.life, read.Call, read.Return = 1, 1, 21, 29
		read.Events, read.Outcome, c.effect.node = c.final[0], linear.Done, 1
	}, "before its cause")
	f("the effect was sent twice", "cab", func(c *chained) { c.history.begin(attempt(c.effect.append)) }, "")
	f("a transaction is split", "acb", atOnce, "in the middle of a transaction")
	f("it is split where a subscription has ended", "a cb", atOnce, "")
	f("a subscriber gets the effect first", "abc", func(c *chained) {
		c.subscribers = []*subscriber{{pushes: []push{{name: c.names['c']}, {name: c.names['a']}}}}
	}, "before its cause")
	f("later readings agree, but not with the live one", "cab", func(c *chained) {
		atOnce(c)
		c.lateReadings = []reading{c.reading("abc"), c.reading("abc")}
	}, "")
	f("later readings differ", "abc", func(c *chained) {
		atOnce(c)
		c.lateReadings = []reading{c.reading("abc"), c.reading("cab")}
	}, "unlike")
}
