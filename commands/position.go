package commands

import (
	"math"

	"sierradb/commands/internal/clienttext"
	"sierradb/commands/internal/link"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/split"
)

// pullCommand is the common part of EREAD and EPREAD: FROM a number, LATEST, a time or a position.
type pullCommand struct {
	req      event.Query
	hasCount bool // COUNT was given
	batch    Page

	hasFrom  bool
	numbered bool   // FROM is a version, or a sequence of the only partition
	latest   bool   // FROM LATEST
	since    int64  // FROM TIME
	position []byte // FROM, if it is none of these
	resume   bool   // RESUME was given
	refilter bool   // REFILTER was given
	pull     event.Pull
}

func (c *pullCommand) init(s event.Selection) {
	s.To = event.NoVersion
	*c = pullCommand{batch: Page{packed: packing{expected: c.batch.packed.expected}}}
	c.req = event.Query{Selection: s, Sink: &c.batch}
}

var argResume = Arg{
	Name: "resume", Token: "RESUME", Type: "pure-token", Optional: true,
	About: "read on even if a restore or ECLUSTER RECOVER has lost events before the position, and report the loss in " +
		"the field `lost`",
}

var argRefilter = Arg{
	Name: "refilter", Token: "REFILTER", Type: "pure-token", Optional: true,
	About: "accept a position that was returned for another filter",
}

var startWords = Keywords{"LATEST", "TIME"}

// parseFrom reads the value of FROM. unit is "version" or "sequence", want says what it may be.
func (c *pullCommand) parseFrom(a *Args, unit, want string) {
	c.hasFrom = true
	switch a.Word(startWords) {
	case "LATEST":
		c.latest = true
		return
	case "TIME":
		c.since = a.startTime()
		return
	}
	w, ok := a.nextArg(unit)
	if !ok {
		return
	}
	if len(w) > 0 && w[0] == event.PositionBegins {
		c.position = w
		return
	}
	c.req.From, c.numbered = parseUint(w)
	if !c.numbered {
		a.invalid("FROM", want, w)
	}
}

// option reads what follows COUNT, BLOCK, PACKED, RESUME or REFILTER.
func (c *pullCommand) option(a *Args) {
	switch a.Keyword {
	case "COUNT":
		c.req.Limit, c.hasCount = a.Count(), true
	case "BLOCK":
		c.req.Timeout = actor.Instant(a.Int("milliseconds", link.BlockMax)) * actor.Millisecond
		c.req.Wait = true
	case "PACKED":
		c.batch.packed.enabled, c.batch.packed.positions = true, a.Word(packedWords) != ""
	case "RESUME":
		c.resume = true
	case "REFILTER":
		c.refilter = true
	}
}

// requireFrom records an error if FROM is missing.
func (c *pullCommand) requireFrom(a *Args, unit string) {
	if !c.hasFrom && a.err == nil {
		a.Keyword = ""
		a.badUsage("missing FROM <%s>", unit)
	}
}

// run reads from a number on.
func (c *pullCommand) run(call *Call) {
	if c.resume {
		call.Fail(Errorf(InvalidArg, "RESUME needs a position after FROM, because a version or a sequence does not show "+
			"whether its events are lost: leave out RESUME, or give a position, such as that of EPREAD * FROM 0 COUNT 0"))
		return
	}
	c.batch.packed.positions = false
	if c.req.Filter != nil {
		c.req.From, c.batch.position = min(c.req.From, event.NoVersion), nextSequenceMax
	}
	if c.req.From > event.NoVersion { // no event can have such a number
		c.batch.Begin(call)
		c.batch.End(&c.req)
		return
	}
	if !c.hasCount {
		c.req.Limit = call.Options().Count
	}
	c.batch.Begin(call)
	call.Query(&c.req)
}

// runPull reads from LATEST, a time or a position on, or from the beginning.
func (c *pullCommand) runPull(call *Call, sources []event.Source) {
	c.pull = event.Pull{Sources: sources, Latest: c.latest, Since: c.since, Resume: c.resume}
	if !c.readPosition(call, &c.pull.At) {
		return
	}
	if !c.hasCount {
		c.req.Limit = call.Options().Count
	}
	c.req.Kind, c.req.Pull = event.PullEvents, &c.pull
	c.batch.BeginPull(call, &c.pull)
	call.Query(&c.req)
}

// readPosition sets dst to the position that FROM has got, if any. It returns false if it has answered the command.
func (c *pullCommand) readPosition(call *Call, dst *event.Position) bool {
	if c.position != nil && !call.position(dst, c.position) {
		return false
	}
	if c.refilter {
		dst.Streams = 0
	}
	return true
}

// position reads what FROM got in place of a number or a word. It returns false if that is no position of this store;
// then the command is answered.
func (c *Call) position(dst *event.Position, text []byte) bool {
	info := c.link.node.Info()
	p, err := split.ParsePosition(text, info.Cluster, info.Buckets, c.link.partitions)
	if err != nil && p.Cluster != 0 && info.Cluster != 0 && p.Cluster != info.Cluster {
		c.Fail(split.ErrOtherStore)
		return false
	}
	if err != nil {
		c.Fail(Errorf(InvalidArg, "FROM must be a number, LATEST or a position that this store has returned, got %s",
			clienttext.Quote(text)))
		return false
	}
	*dst = p
	return true
}

// replyFields says which optional fields the reply to an append has.
type replyFields struct{ position, tick bool }

// read takes an option of an append, if it is one that asks for a field.
func (f *replyFields) read(a *Args, keyword string) {
	switch keyword {
	case "WITHPOSITION":
		f.position = true
	case "AFTER_TICK":
		f.tick = true
		a.readAfterTick()
	}
}

// appendedMap begins the reply to an append, which has so many pairs before the optional ones.
func (c *Call) appendedMap(pairs int, optional replyFields) {
	if optional.position {
		pairs++
	}
	if optional.tick {
		pairs++
	}
	c.Map(pairs)
}

// endAppended adds the optional fields to the reply to an append.
func (c *Call) endAppended(a *event.Append, optional replyFields) {
	if optional.tick {
		c.tickField()
	}
	if optional.position {
		c.appended(a)
	}
}

// appended adds the position behind the events of an append to its reply.
func (c *Call) appended(a *event.Append) {
	c.Simple("position")
	if a.Place.Segment == 0 {
		c.Null()
		return
	}
	var room [56]byte
	c.Bulk(event.AppendPosition(room[:0], c.link.cluster, a.Transaction.Partition, a.Place))
}

// readAfterTick reads the value of AFTER_TICK.
func (a *Args) readAfterTick() { a.afterTick = int64(a.number("tick", math.MaxInt64)) }
