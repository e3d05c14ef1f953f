package load

import (
	"strings"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Meter counts for one connection. It belongs to the session, and is not safe for concurrent use.
type Meter struct {
	// Pending are the counts that are not published yet.
	Pending Counts

	ledger  *Ledger
	id      uint32
	host    string
	lookups uint64 // that don't make a unit of work yet
	read    uint64 // all work of reads and searches so far

	rate     int           // of the user; 0: none
	owed     uint64        // work that is not charged to the rate yet
	reserved actor.Instant // what a request that still waits was charged

	// Ledger.mu guards these.
	account *account // nil until the connection counts for a user
	client  *client
	total   Counts
	recent  recent
}

// Open returns the meter of a new connection from an address, which may be empty.
func (l *Ledger) Open(id uint32, address string) *Meter {
	m := &Meter{ledger: l, id: id, host: address[:max(strings.LastIndexByte(address, ':'), 0)]}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.meters[id] = m
	return m
}

// Ledger returns the ledger of the node.
func (m *Meter) Ledger() *Ledger { return m.ledger }

// Admit counts the connection for a user from now on, and takes that user's present rate. It changes nothing and
// returns false if the connection would be one too many.
func (m *Meter) Admit(u *access.User, now actor.Instant) bool {
	l := m.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accountOf(u.Name)
	if a != m.account {
		if u.Connections > 0 && a.Connections >= u.Connections {
			a.Refused++
			a.refusedUntil = now + 2*period
			return false
		}
		if m.account != nil {
			m.publish(now)
		}
		m.leave()
		m.account = a
		a.Connections++
	}
	if a.rate != u.Rate { // a debt from a rate that was too low must not outlast the correction
		a.rate, a.paidAt = u.Rate, now-burst
	}
	m.rate = u.Rate
	return true
}

// Read counts an event that was read. m may be nil, as for the node's own reads.
func (m *Meter) Read(ev *event.Event) {
	if m != nil {
		m.Pending.Read++
		m.addWork(eventWork(len(ev.Payload) + len(ev.Metadata)))
	}
}

// Searched counts lookups in the index, for a filter or a condition. m may be nil.
func (m *Meter) Searched(lookups int) {
	if m != nil && lookups > 0 {
		m.lookups += uint64(lookups)
		m.addWork(m.lookups / lookupsPerUnit)
		m.lookups %= lookupsPerUnit
	}
}

// ReadWork returns the work that Read and Searched have counted so far.
func (m *Meter) ReadWork() uint64 { return m.read }

// addWork counts work that was not known when its request was charged.
func (m *Meter) addWork(work uint64) {
	m.Pending.Work += work
	m.read += work
	m.Owe(work)
}

// Publish hands the pending counts to the ledger, if they have any work. name is that of the connection.
func (m *Meter) Publish(name string, now actor.Instant) {
	if m.Pending.Work == 0 {
		return
	}
	l := m.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.account != nil && (m.client == nil || m.client.name != name) {
		l.leave(m.client)
		l.prune(now)
		m.client = l.clientOf(clientKey{m.account.User, name, m.host})
		m.client.connections++
	}
	m.publish(now)
}

// Close ends the connection, whose session takes no step any more.
func (m *Meter) Close() {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	m.publish(m.recent.began)
	if m.account != nil {
		m.account.paidAt -= m.reserved
	}
	delete(m.ledger.meters, m.id)
	m.leave()
}

// The caller of each method below holds Ledger.mu.

func (m *Meter) publish(now actor.Instant) {
	m.total.add(&m.Pending)
	m.recent.add(now, &m.Pending)
	if m.account != nil {
		m.account.add(&m.Pending)
	}
	if m.client != nil {
		m.client.recent.add(now, &m.Pending)
	}
	m.Pending = Counts{}
	m.chargeOwed(now)
}

func (m *Meter) leave() {
	if m.account != nil {
		m.account.Connections--
	}
	m.ledger.leave(m.client)
	m.account, m.client = nil, nil
}
