package load

import "sierradb/core/actor"

// A user's rate is a token bucket, kept as the time at which its debt is paid. A request waits for the debt before it,
// and not for its own cost. So the connections of a user are served by arrival, and no request is too large.

// burst is for how long an unused rate is saved up.
const burst = actor.Second

// A RatedSink is the sink of a page that should end once it has used its part of a rate.
type RatedSink interface{ HasUsedRate() bool }

// Rate returns the work that the connection's user may cause in a second, or 0 if there is no limit.
func (m *Meter) Rate() int { return m.rate }

// Owe notes work that does not wait itself, and for which later requests wait.
func (m *Meter) Owe(work uint64) { m.owed += work }

// Reserve charges a request, and returns when it may start. If that is later than now, Close refunds the charge unless
// [Meter.Started] was called. There must be a rate.
func (m *Meter) Reserve(work uint64, now actor.Instant) (start actor.Instant) {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	m.chargeOwed(now)
	start = m.account.paidAt
	m.reserved = m.charge(work, now)
	if start <= now {
		m.reserved = 0
	}
	return start
}

// Started says that the request of the last Reserve waits no longer.
func (m *Meter) Started() { m.reserved = 0 }

// Settle charges what is owed, and returns when the user's debt is paid. There must be a rate.
func (m *Meter) Settle(now actor.Instant) (paidAt actor.Instant) {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	m.chargeOwed(now)
	return m.account.paidAt
}

// Owed returns the work that is not charged yet.
func (m *Meter) Owed() uint64 { return m.owed }

// The caller of each method below holds Ledger.mu.

func (m *Meter) chargeOwed(now actor.Instant) {
	if m.rate > 0 && m.owed > 0 {
		m.charge(m.owed, now)
	}
	m.owed = 0
}

func (m *Meter) charge(work uint64, now actor.Instant) (cost actor.Instant) {
	cost = actor.Instant(work) * actor.Second / actor.Instant(m.rate)
	m.account.paidAt = max(m.account.paidAt, now-burst) + cost
	return cost
}
