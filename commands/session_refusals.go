package commands

import "sierradb/commands/resp3"

// What a connection refuses for the state that it is in, whatever the command.

// refusal returns the error for a command that is not run now, nil for one that is.
func (s *Session) refusal(module int, words [][]byte) *Error {
	switch {
	case s.policy.Denied != nil:
		return Coded(s.policy.Denied)
	case module == noModule && s.login.User == nil:
		return errNoAuth
	case module == noModule:
		return s.set.unknown(words)
	}
	spec := &s.set.modules[module].Spec
	if why := s.admissionRefusal(spec, words[1:]); why != nil {
		return why
	}
	switch {
	case s.conn.Multi && spec.Flags&InMulti == 0:
		return afterMulti(spec.Name)
	case s.conn.Proto == resp3.RESP2 && s.subs.expected() && !s.conn.RedisCLI && spec.Flags&BesideEvents == 0:
		return besideEvents(spec.Name, s.set)
	}
	return commandRefusal(s.login.User, spec, words[1:])
}

// useEMAppend is what to tell those who look for the transactions of Redis.
const useEMAppend = "there are no transactions as in Redis; EMAPPEND appends several events as one"

// afterMulti is the error for a command between MULTI and EXEC. Client libraries show it, and not the
// one of EXEC, so it says all that their users need.
func afterMulti(name string) *Error {
	return Errorf(Err, "%s was not run: it came after MULTI, but %s. A pipeline needs no MULTI (redis-py: "+
		"pipeline(transaction=False)). EXEC or DISCARD ends this", name, useEMAppend)
}

// besideEvents is the error for a command on a connection that gets events in RESP2. They are arrays, as
// many replies are, and may come before the reply: a client library would take one for the other.
func besideEvents(name string, set *Set) *Error {
	var allowed Keywords
	for i := range set.modules {
		if spec := &set.modules[i].Spec; spec.Flags&BesideEvents != 0 {
			allowed = append(allowed, spec.Name)
		}
	}
	return Errorf(Err,
		"%s was not run: this connection has a subscription, and in RESP2 events look like replies. Expected %s; "+
			"use another connection, or send HELLO 3 before you subscribe", name, joinOr(allowed))
}
