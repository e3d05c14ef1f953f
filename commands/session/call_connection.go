package session

import (
	"sierradb/commands/internal/link"
	"sierradb/commands/resp3"
	"sierradb/core/access"
	"sierradb/core/status"
	"sierradb/internal/base/load"
)

// How a call implements [link.Connection].

func (c *call) HasUsers() bool { return c.s.policy.Users != access.Everybody }

func (c *call) LogIn(name, password string) error {
	if why := c.s.logIn(name, password); why != nil {
		return why
	}
	return nil
}

func (c *call) Greet(name string) error {
	if c.s.login.User == nil {
		return errNoAuth
	}
	if why := c.s.admitGreeter(name); why != nil {
		return why
	}
	return nil
}

func (c *call) Reset() {
	c.s.unsubscribeAll()
	c.s.become(c.s.policy.Users.Anonymous())
}

func (c *call) Quit() { c.s.closing = true }

func (c *call) Limits() resp3.Limits { return c.s.reader.Limits() }

func (c *call) Describe() (*status.Client, link.Buffers) {
	s := c.s
	return s.describe(), link.Buffers{
		Open: s.outstanding(), Input: s.reader.Buffered(), Commands: s.bytes, Unsent: s.unsent, Complete: s.heldBytes,
	}
}

func (c *call) Meter() *load.Meter { return c.s.meter }
