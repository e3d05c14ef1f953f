package client

import "strings"

// WithStrict returns, for false, a client that carries out what looks like a mistake, such as a condition that is meant
// to match none of the new events:
//
//	db.WithStrict(false).AppendUnless(ctx, key, cancelled, 0, shipped)
//
// Any other client refuses such a call with [ErrInvalidArg]: a prefix with a wildcard, a duration without a unit, or an
// event that no condition guards. The two clients share their connections, so the call is cheap, and closing one of
// them closes both.
func (c *Client) WithStrict(strict bool) *Client {
	view := *c
	view.isLenient = !strict
	return &view
}

// verdictMark begins the text of an INVALIDARG that only a strict call gets.
const verdictMark = "STRICT: "

// suspect refuses a probable mistake, unless the text is empty or the call is not strict. The text has the form of a
// node's verdict: a cause without user data, a semicolon, and the remedy.
func (c *Client) suspect(text string) error {
	if text == "" || c.isLenient {
		return nil
	}
	return &Error{Code: "INVALIDARG", Text: verdictMark + text}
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

// warn logs a hint that correct programs may get, too, unless the text is empty or the call is not strict.
func (c *Client) warn(text string) {
	if text != "" && !c.isLenient {
		c.logOnce("this call is probably a mistake", text)
	}
}

// logOnce logs a warning, unless the client has logged one with the same cause.
func (c *Client) logOnce(message, text string) {
	cause, _, _ := strings.Cut(text, ";")
	if _, logged := c.warned.LoadOrStore(cause, true); !logged {
		c.log().Warn(message, "reason", text)
	}
}
