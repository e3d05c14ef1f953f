// Package load accounts for the work that clients cause on a node, and enforces the limits of their users.
//
// Each session counts on its own [Meter] without a lock, and publishes the counts to the node's [Ledger] at the end of
// a batch. So an operator's question needs no answer from the sessions, of which the busiest would answer last.
//
// The unit of work is one small event: docs/operating/security.md has the definition.
//
// Work is counted in events, and not in processor time, so that an operator can derive a rate from what an application
// does. A request above the rate is delayed, and not refused, because its client would only send it again. The slow log
// describes a command by its reads and appends, and not by its arguments, so no command can put a payload there.
//
// A read from the disk counts as much as one from the cache. Each node enforces the limits separately, so a client that
// uses three nodes gets three times its rate. A node does not learn how long another node has searched for a condition,
// and counts as much as for the connection's last condition that it has checked itself, or 8 units if there was none.
package load

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

const (
	bytesPerUnit   = 1 << 10
	lookupsPerUnit = 16
)

// Counts are what a connection or a user has caused.
type Counts struct {
	Commands          uint64 // that were answered
	Appended          uint64 // events that were stored
	Read              uint64 // events that were read, also if a filter has rejected them
	BytesIn, BytesOut uint64
	Work              uint64
	Delayed           actor.Instant // for how long the user's rate has held back requests and subscriptions
}

func (c *Counts) add(more *Counts) {
	c.Commands += more.Commands
	c.Appended += more.Appended
	c.Read += more.Read
	c.BytesIn += more.BytesIn
	c.BytesOut += more.BytesOut
	c.Work += more.Work
	c.Delayed += more.Delayed
}

// WorkOf returns the work of appending a transaction, which is at least 1.
func WorkOf(t *event.Transaction) (work uint64) {
	for i := range t.Events {
		ev := &t.Events[i]
		work += eventWork(len(ev.Payload) + len(ev.Metadata))
	}
	return max(work, 1)
}

func eventWork(bytes int) uint64 { return 1 + uint64(bytes)/bytesPerUnit }

// period is how long [recent] counts before it forgets the period before.
const period = 5 * actor.Second

// recent has the counts of the present period and of the one before.
type recent struct {
	began           actor.Instant // of the present period
	present, before Counts
}

// advance begins a new period if one is due. Actors' clocks differ by the length of a batch, so now may be earlier than
// in the last call.
func (r *recent) advance(now actor.Instant) {
	switch age := now - r.began; {
	case age >= 2*period:
		*r = recent{began: now - now%period}
	case age >= period:
		*r = recent{began: r.began + period, before: r.present}
	}
}

func (r *recent) add(now actor.Instant, c *Counts) {
	r.advance(now)
	r.present.add(c)
}

func (r *recent) merge(other *recent) {
	r.advance(other.began)
	other.advance(r.began)
	r.present.add(&other.present)
	r.before.add(&other.before)
}

// perSecond returns the average work, appended events and read events of a second.
func (r *recent) perSecond(now actor.Instant) (work, appended, read uint64) {
	r.advance(now)
	sum := r.before
	sum.add(&r.present)
	millis := uint64((period + max(now-r.began, 0)) / actor.Millisecond)
	return sum.Work * 1000 / millis, sum.Appended * 1000 / millis, sum.Read * 1000 / millis
}
