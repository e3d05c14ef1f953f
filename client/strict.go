package client

import (
	"bytes"
	"strings"
)

// strictness says what a client does about a call that is valid, but probably a mistake.
type strictness uint8

const (
	warnOfMistakes strictness = iota
	refuseMistakes
	ignoreMistakes
)

// WithStrict returns a client that overrides [Options.Strict]. With false, it neither refuses nor logs what looks like
// a mistake, such as a condition that is meant to match none of the new events:
//
//	db.WithStrict(false).AppendUnless(ctx, key, cancelled, 0, shipped)
//
// The two clients share their connections, so the call is cheap, and closing one of them closes both.
func (c *Client) WithStrict(strict bool) *Client {
	if strict {
		return &Client{shared: c.shared, strictness: refuseMistakes}
	}
	return &Client{shared: c.shared, strictness: ignoreMistakes}
}

// verdictMark begins the text of an INVALIDARG that only a strict call gets.
const verdictMark = "STRICT: "

// suspect reports a probable mistake: a strict client returns an error, and another one logs a warning. The text has
// the form of a node's verdict: a cause without user data, a semicolon, and the remedy.
func (c *Client) suspect(text string) error {
	switch {
	case text == "":
	case c.strictness == refuseMistakes:
		return &Error{Code: "INVALIDARG", Text: verdictMark + text}
	case c.strictness == warnOfMistakes:
		c.warnOnce(text)
	}
	return nil
}

// checkStream reports the probable mistakes in the id of a stream to read.
func (c *Client) checkStream(id string) error {
	c.warn(missingValueIn(id))
	return c.suspect(mistakeInStream(id))
}

// checkEvents reports the probable mistakes in events to append.
func (c *Client) checkEvents(events []NewEvent) error {
	for i := range events {
		c.warn(missingValueIn(events[i].Stream))
		c.warn(missingValueIn(events[i].Tags...))
	}
	return c.suspect(mistakeInEvents(events))
}

// strictByDefault returns the client for [Once] and for aggregates, which only WithStrict(false) makes lenient.
func (c *Client) strictByDefault() *Client {
	if c.strictness == ignoreMistakes {
		return c
	}
	return &Client{shared: c.shared, strictness: refuseMistakes, refusesDoubts: true}
}

// doubt is suspect for what a correct program may have done on purpose. That only warns, even in a
// strict client. [Once] and aggregates refuse it.
func (c *Client) doubt(text string) error {
	if c.refusesDoubts {
		return c.suspect(text)
	}
	c.warn(text)
	return nil
}

// warn logs a probable mistake that no client refuses, unless the text is empty.
func (c *Client) warn(text string) {
	if text != "" && c.strictness != ignoreMistakes {
		c.logOnce("this call is probably a mistake", text)
	}
}

// warnOnce logs a probable mistake, unless the client has logged one with the same cause.
func (c *Client) warnOnce(text string) { c.logOnce("a strict client would refuse this call", text) }

func (c *Client) logOnce(message, text string) {
	cause, _, _ := strings.Cut(text, ";")
	if _, logged := c.warned.LoadOrStore(cause, true); !logged {
		c.log().Warn(message, "reason", text)
	}
}

const uncheckedWord = "UNCHECKED"

// withoutUnchecked returns a copy of an append without its first UNCHECKED, which precedes all words of the user.
func withoutUnchecked(unchecked *command) *command {
	plain := *unchecked
	plain.body = bytes.Replace(unchecked.body, newCommand(uncheckedWord).body, nil, 1)
	plain.n--
	return &plain
}
