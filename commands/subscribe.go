package commands

import (
	"bytes"
	"fmt"
	"slices"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
)

// What ESUB and EPSUB have in common: their options, and opening a subscription.

// startPosition is the value of FROM: where a subscription starts.
type startPosition struct {
	kind       startKind
	at         uint64      // for startAt
	pairs      []startPair // for startMap
	position   []byte      // for startBehind; nil: the beginning, unless one of the next two is set
	atEnd      bool
	since      int64
	defaultAt  uint64 // for startMap: DEFAULT, for sources without a pair
	hasDefault bool
}

type startKind uint8

const (
	startLatest startKind = iota
	startAt
	startMap
	startBehind
)

// startPair is a pair of FROM MAP. The name is not parsed yet.
type startPair struct {
	name []byte
	at   uint64
}

// subscribeCommand is the common part of ESUB and EPSUB.
type subscribeCommand struct {
	from   startPosition
	window uint64
	filter *event.Filter
	single bool // the subscription is for one stream or one partition
	req    event.Query
}

var (
	subscribeOptions = Keywords{"FROM", "WINDOW"}
	fromKeywords     = Keywords{"LATEST", "MAP", "TIME"}
)

// option reads the value of FROM or WINDOW. unit is "version" or "sequence".
func (c *subscribeCommand) option(a *Args, unit string) {
	switch a.Keyword {
	case "FROM":
		c.parseFrom(a, unit)
	case "WINDOW":
		w, ok := a.nextArg("window")
		if !ok {
			return
		}
		n, ok := parseUint(w)
		if !ok || n == 0 || n > event.NoVersion {
			a.invalid("window", fmt.Sprintf("a number from 1 to %d", uint64(event.NoVersion)), w)
		}
		c.window = n
	}
}

func (c *subscribeCommand) parseFrom(a *Args, unit string) {
	switch a.Word(fromKeywords) {
	case "LATEST":
		return
	case "TIME":
		c.from.kind, c.from.since = startBehind, a.startTime()
		return
	case "MAP":
		c.from.kind = startMap
		c.parseMap(a, unit)
		return
	}
	w, ok := a.nextArg(unit)
	if !ok {
		return
	}
	n, ok := parseUint(w)
	switch {
	case !ok && len(w) > 0 && w[0] == event.PositionBegins:
		c.from.kind, c.from.position = startBehind, w
		return
	case !ok || n > event.NoVersion:
		a.invalid("FROM", fmt.Sprintf("LATEST, TIME, MAP, a %s from 0 to %d or a position", unit,
			uint64(event.NoVersion)), w)
	}
	c.from.kind, c.from.at = startAt, n
}

// parseMap reads the pairs of FROM MAP and, for partitions, DEFAULT.
func (c *subscribeCommand) parseMap(a *Args, unit string) {
	partitions := unit == "sequence"
	for first := true; a.More(); first = false {
		w := a.words[a.next]
		is := func(word string) bool { return clienttext.IsWord(w, word) }
		if is("WINDOW") || is("FROM") || partitions && slices.ContainsFunc(filterWords, is) {
			break
		}
		if partitions && !first && clienttext.IsWord(w, "DEFAULT") {
			a.next++
			a.Keyword = "DEFAULT"
			c.from.defaultAt, c.from.hasDefault = a.number("sequence", event.NoVersion), true
			return
		}
		a.next++
		cut := bytes.LastIndexByte(w, '=')
		if cut < 1 {
			a.invalid("pair of FROM MAP", "<name>=<"+unit+">", w)
			return
		}
		n, ok := parseUint(w[cut+1:])
		if !ok || n > event.NoVersion {
			a.invalid(unit+" of a pair of FROM MAP", fmt.Sprintf("a number from 0 to %d", uint64(event.NoVersion)), w)
			return
		}
		c.from.pairs = append(c.from.pairs, startPair{w[:cut], n})
	}
	if a.err == nil && len(c.from.pairs) == 0 {
		a.badUsage("missing <name>=<%s> after MAP", unit)
	}
}

// asPosition makes positions of the beginning and the end.
func (b *startPosition) asPosition() {
	if b.kind == startLatest || b.kind == startAt && b.at == 0 {
		b.kind, b.atEnd = startBehind, b.kind == startLatest
	}
}

// fallback is where a source without a pair starts.
func (b *startPosition) fallback() uint64 {
	switch {
	case b.kind == startAt:
		return b.at
	case b.kind == startMap && b.hasDefault:
		return b.defaultAt
	}
	return event.Latest
}

// run asks the store to open the subscription.
func (c *subscribeCommand) run(call *Call, sources []event.Source, next []uint64) {
	var behind *event.Position
	if c.from.kind == startBehind {
		behind = new(event.Position)
		if c.from.position != nil && !call.position(behind, c.from.position) {
			return
		}
	}
	conn := call.Conn()
	// The original's client ignores the push closed, and would wait for ever.
	waits := conn.keepsSubscriptions || conn.LibName == originalLibrary
	request := event.Subscription{Sources: sources, Next: next, Behind: behind, Waits: waits}
	opened, err := call.session.OpenSubscription(request, c.window, c.single)
	if call.Failed(err) {
		return
	}
	c.req = event.Query{
		Selection: event.Selection{Kind: event.Subscribe}, Subscription: opened, Filter: c.filter,
		AtEnd: c.from.atEnd, Since: c.from.since,
	}
	call.Query(&c.req)
}

// reply replies with the id of the subscription, which the session starts after that.
func (c *subscribeCommand) reply(call *Call) {
	if call.Failed(c.req.Err) {
		call.session.DropSubscription(c.req.Subscription)
	} else {
		call.UUID(call.session.StartSubscription(c.req.Subscription))
	}
	c.filter = nil
	c.req = event.Query{}
}

// reset clears the command and drops references to the client's input.
func (c *subscribeCommand) reset() {
	clear(c.from.pairs)
	*c = subscribeCommand{from: startPosition{pairs: c.from.pairs[:0]}}
}
