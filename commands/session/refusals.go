package session

import (
	"sierradb/commands"
	"sierradb/commands/internal/clienttext"
	"sierradb/commands/resp3"
)

// What a connection refuses for the state that it is in, whatever the command.

// refusal returns the error for a command that is not run now, nil for one that is.
func (s *Session) refusal(module int, words [][]byte) *commands.Error {
	switch {
	case s.policy.Denied != nil:
		return commands.Coded(s.policy.Denied)
	case module == noModule && s.login.User == nil:
		return errNoAuth
	case module == noModule:
		return unknown(s.set, words)
	}
	spec := &s.set.All()[module].Spec
	if why := s.admissionRefusal(spec, words[1:]); why != nil {
		return why
	}
	switch {
	case s.conn.Multi && spec.Flags&commands.InMulti == 0:
		return afterMulti(spec.Name)
	case s.conn.Proto == resp3.RESP2 && s.subs.expected() && !s.conn.RedisCLI && spec.Flags&commands.BesideEvents == 0:
		return besideEvents(spec.Name, s.set)
	}
	return commandRefusal(s.login.User, spec, words[1:])
}

// afterMulti is the error for a command between MULTI and EXEC. Client libraries show it, and not the
// one of EXEC, so it says all that their users need.
func afterMulti(name string) *commands.Error {
	return commands.Errorf(commands.Err,
		"%s was not run: it came after MULTI, but %s. A pipeline needs no MULTI (redis-py: "+
			"pipeline(transaction=False)). EXEC or DISCARD ends this", name, clienttext.UseEMAppend)
}

// besideEvents is the error for a command on a connection that gets events in RESP2. They are arrays, as
// many replies are, and may come before the reply: a client library would take one for the other.
func besideEvents(name string, set *commands.Set) *commands.Error {
	var allowed commands.Keywords
	for _, m := range set.All() {
		if spec := &m.Spec; spec.Flags&commands.BesideEvents != 0 {
			allowed = append(allowed, spec.Name)
		}
	}
	return commands.Errorf(commands.Err,
		"%s was not run: this connection has a subscription, and in RESP2 events look like replies. Expected %s; "+
			"use another connection, or send HELLO 3 before you subscribe", name, clienttext.JoinOr(allowed))
}
