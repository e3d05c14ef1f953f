// Package optional names the methods that the server looks for beyond its public interfaces. Programs implement those
// interfaces, so they can't grow. The server's own implementations assert the interfaces of this package, so that a
// renamed method or a new wrapper fails to compile, instead of turning a feature off.
package optional

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/load"
)

// Store is what the store of a node's session has beyond commands.Store.
type Store interface {
	// Meter returns the meter of the session, or nil.
	Meter() *load.Meter
	// Usage returns the fields that the store adds to INFO.
	Usage() []InfoField
	// Stopping says that the node is shutting down.
	Stopping()
	// InputClosed says that the client sends nothing more.
	InputClosed()
	// AbandonReads says that the client has probably given up on its open reads.
	AbandonReads(env *actor.Env)
	// CheckAnswers has the store call accepts before a query uses an answer of a bucket, with the index up to which the
	// log was applied, or 0 if that is unknown. If accepts refuses the first answer, the query ends without any event.
	CheckAnswers(accepts func(q *event.Query, applied uint64) bool)
	// CheckSearches has the store call allows before it asks all buckets for an event that is not in the partition which
	// its id names. If allows refuses, the query ends without an event, and the session has to repeat it. The store
	// knows such a query by hasMissed, and does not wait for that partition again.
	// A listing calls allows with the number of its streams before it goes beyond ShortListing of them, or beyond its
	// limit. With hasMissed, it begins at its limit.
	CheckSearches(allows func(q *event.Query, streams int) bool, hasMissed func(q *event.Query) bool)
	// Charge counts bytes that the sink of an open subscription has allocated, until that subscription ends. If they
	// exceed the memory for subscriptions, the store calls free in a later step, and the sink has to give them up.
	Charge(env *actor.Env, s *event.Subscription, bytes int, free func())
}

// A listing of n streams holds at most 3*(n+1) of them at a time, and ListingSlack+1 more for each bucket. At first, n
// is at most ShortListing.
const ShortListing, ListingSlack = 128, 4

// ReadTurn is what the turn of a real node has beyond actor.ReadTurn.
type ReadTurn interface {
	// WaitForReads is Wait for a function that asks the disk for so many reads at once.
	WaitForReads(held, reads int, read func())
}

// InfoField is a line of the reply to INFO.
type InfoField struct{ Section, Name, Value string }

// Meter has all optional methods that node.Meter describes. A program's meter may have any of them.
type Meter interface {
	ArchiveMeter
	ExpiryMeter
	LeaderMeter
	RepairMeter
	TrimMeter
}

// ArchiveMeter counts lost objects of the archive.
type ArchiveMeter interface{ ArchiveLost() }

// ExpiryMeter counts how often events expire.
type ExpiryMeter interface{ Expired() }

// LeaderMeter counts how often the node begins to lead a bucket.
type LeaderMeter interface{ LeaderChanged() }

// RepairMeter counts repairs.
type RepairMeter interface{ Repaired() }

// TrimMeter counts trimmed events.
type TrimMeter interface{ Trimmed(events uint64) }
