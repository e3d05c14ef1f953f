package client

import "slices"

// A node answers the commands of a connection in order. There, a read may also wait for the sync of an earlier append,
// and an append for an earlier read. So a busy connection takes only calls of one kind, as long as the pool has others.
//
// That changes no order that a program can rely on: a call returns only with its reply, and a pipeline has one
// connection.

// A callKind says with which other calls a command shares a connection.
type callKind int32

const (
	otherCall callKind = iota // may take long, or hold up its connection, as a raw command or a deletion does
	readCall
	appendCall
)

// slowCommands wait for a sync or for a long search, but are no appends.
var slowCommands = []string{"ETRIM", "EERASE", "EDELETED", "EKEEP", "EGROUP"}

// kindOf takes the first words of a command of the client. Whoever makes an append sets its kind.
func kindOf(words []string) callKind {
	if len(words) == 0 || slices.Contains(slowCommands, words[0]) {
		return otherCall
	}
	return readCall
}

// share returns how many connections the calls of a kind may keep busy. Reads and appends leave half to each other.
// A node runs some raw commands one at a time on each connection, so these get all that are idle.
func (p *pool) share(kind callKind) int {
	if kind == otherCall {
		return len(p.slots)
	}
	return (len(p.slots) + 1) / 2
}

// pickSlot returns the first idle slot, so that few callers use few connections. If there is none, or the kind has its
// share, it returns the least busy slot of that kind. A kind without any takes over the least busy slot of all.
func (p *pool) pickSlot(kind callKind) *slot {
	var idle *slot
	var own, others leastLoaded
	for i := range p.slots {
		s := &p.slots[i]
		load, isOwn := s.load(), callKind(s.kind.Load()) == kind
		switch {
		case load > 0 && isOwn:
			own.consider(s, load)
		case load > 0 || !isOwn && len(s.dialing) > 0:
			others.consider(s, load)
		case idle == nil:
			idle = s
		}
	}
	picked := others.slot
	if idle != nil && own.count < p.share(kind) {
		picked = idle
	} else if own.slot != nil {
		return own.slot
	}
	picked.kind.Store(int32(kind))
	return picked
}

// load returns the number of commands without a reply on the slot's connection.
func (s *slot) load() int64 {
	if n := s.current.Load(); n != nil {
		return n.load.Load()
	}
	return 0
}

// leastLoaded is the first slot with the fewest commands among some.
type leastLoaded struct {
	slot  *slot
	load  int64
	count int // of the slots that it has considered
}

func (l *leastLoaded) consider(s *slot, load int64) {
	if l.slot == nil || load < l.load {
		l.slot, l.load = s, load
	}
	l.count++
}
