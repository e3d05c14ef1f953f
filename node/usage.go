package node

import (
	"runtime/metrics"
	"strconv"
	"sync/atomic"

	"sierradb/commands"
	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/router"
)

// usage counts over all sessions what tools for Redis read in INFO. Like the meter, it is outside of the actors, and
// safe for concurrent use.
type usage struct {
	commands func() uint64 // returns how many were answered
	blocked  atomic.Int64  // sessions that have a read with BLOCK in progress
	loops    atomic.Int64  // event loops that serve clients
}

// countingStore is the store of a session: its router, and the count of its usage.
type countingStore struct {
	*router.Router
	usage    *usage // nil: nothing is counted
	blocking int32  // queries with Wait that are in progress
}

var _ session.Store = (*countingStore)(nil)

// Query implements session.Store.
func (s *countingStore) Query(env *actor.Env, q *event.Query) {
	if q.Wait && s.usage != nil {
		s.blocking++
		if s.blocking == 1 {
			s.usage.blocked.Add(1)
		}
	}
	s.Router.Query(env, q)
}

// Deliver implements session.Store.
func (s *countingStore) Deliver(env *actor.Env, ev *actor.Event) (*event.Append, *event.Query) {
	a, q := s.Router.Deliver(env, ev)
	if q != nil && q.Wait && s.usage != nil {
		s.blocking--
		if s.blocking == 0 {
			s.usage.blocked.Add(-1)
		}
	}
	return a, q
}

// Usage implements [session.Store].
func (s *countingStore) Usage() []commands.InfoSection {
	if s.usage == nil {
		return nil
	}
	field := func(section, name string, value uint64) commands.InfoSection {
		return commands.InfoSection{Name: section, Fields: [][2]string{{name, strconv.FormatUint(value, 10)}}}
	}
	return []commands.InfoSection{
		field("clients", "blocked_clients", uint64(s.usage.blocked.Load())),
		field("clients", "client_event_loops", uint64(s.usage.loops.Load())),
		field("memory", "used_memory", usedMemory()),
		field("stats", "total_commands_processed", s.usage.commands()),
	}
}

// usedMemory returns what the Go runtime holds, in bytes, without the ballast, whose pages are never touched.
func usedMemory() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	held := samples[0].Value.Uint64() - samples[1].Value.Uint64()
	return held - min(held, ballastSize)
}
