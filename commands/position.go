package commands

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// pullCommand is the common part of EREAD and EPREAD: FROM a number, LATEST or a position.
type pullCommand struct {
	req      event.Query
	hasCount bool // COUNT was given
	batch    Page

	hasFrom  bool
	numbered bool   // FROM is a version, or a sequence of the only partition
	latest   bool   // FROM LATEST
	position []byte // FROM, if it is neither
	pull     event.Pull
}

func (c *pullCommand) init(s event.Selection) {
	s.To = event.NoVersion
	*c = pullCommand{batch: Page{behind: c.batch.behind}}
	c.req = event.Query{Selection: s, Sink: &c.batch}
}

var latestWord = Keywords{"LATEST"}

// parseFrom reads the value of FROM. unit is "version" or "sequence", want says what it may be.
func (c *pullCommand) parseFrom(a *Args, unit, want string) {
	if c.hasFrom = true; a.Word(latestWord) != "" {
		c.latest = true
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
	if c.req.From, c.numbered = parseUint(w); !c.numbered {
		a.invalid("FROM", want, w)
	}
}

// option reads the value of COUNT or BLOCK.
func (c *pullCommand) option(a *Args) {
	switch a.Keyword {
	case "COUNT":
		c.req.Limit, c.hasCount = a.Count(), true
	case "BLOCK":
		c.req.Timeout = actor.Instant(a.Int("milliseconds", blockMax)) * actor.Millisecond
		c.req.Wait = true
	}
}

// blockMax is the longest BLOCK in milliseconds, about 24 days.
const blockMax = 1<<31 - 1

// requireFrom records an error if FROM is missing.
func (c *pullCommand) requireFrom(a *Args, unit string) {
	if !c.hasFrom && a.err == nil {
		a.Keyword = ""
		a.badUsage("missing FROM <%s>", unit)
	}
}

// run reads from a number on.
func (c *pullCommand) run(call *Call) {
	if c.req.From > event.NoVersion {
		replyEmptyBatch(call) // no event can have such a number
		return
	}
	if !c.hasCount {
		c.req.Limit = call.Options().Count
	}
	c.batch.Begin(call)
	call.Query(&c.req)
}

// runPull reads from LATEST or a position on, or from the beginning.
func (c *pullCommand) runPull(call *Call, sources []event.Source) {
	c.pull = event.Pull{Sources: sources, Latest: c.latest}
	if c.position != nil && !call.position(&c.pull.At, c.position) {
		return
	}
	if !c.hasCount {
		c.req.Limit = call.Options().Count
	}
	c.req.Kind, c.req.Pull = event.PullEvents, &c.pull
	c.batch.BeginPull(call, &c.pull)
	call.Query(&c.req)
}

// position reads what FROM got in place of a number or a word. It returns false if that is no position of this store;
// then the command is answered.
func (c *Call) position(dst *event.Position, text []byte) bool {
	info := c.s.store.Info()
	p, err := event.ParsePosition(text, info.Buckets, c.s.partitions)
	if err != nil && p.Cluster != 0 && info.Cluster != 0 && p.Cluster != info.Cluster {
		c.Fail(fmt.Errorf("%w: it is that of another store, or of this one before it got other buckets: "+
			"begin with FROM 0", event.ErrWrongPosition))
		return false
	}
	if err != nil {
		c.Fail(Errorf(InvalidArg, "FROM must be a number, LATEST or a position that this store has returned, got %s",
			quote(text)))
		return false
	}
	*dst = p
	return true
}

// positionMax returns the most bytes that a position of some sources takes in a reply or push, with its name.
func (s *Session) positionMax(sources []event.Source) int {
	return event.PositionMax(s.store.Info().Buckets, min(len(sources), s.partitions)) +
		len("+position\r\n$1000000\r\n\r\n")
}
