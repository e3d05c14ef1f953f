package load

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/status"
)

// Ledger has the counts of all connections and users of a node, and its slow log. It is safe for concurrent use.
type Ledger struct {
	clock func() actor.Instant

	mu       sync.Mutex        // guards the fields below, and those that say so in each Meter
	meters   map[uint32]*Meter // by the number of their connection
	accounts map[string]*account
	clients  map[clientKey]*client
	prunedAt actor.Instant
	slow     []SlowCommand // the oldest first
	slowID   uint64        // of the next entry
}

// Usage is what a user has caused since the node started.
type Usage struct {
	User string
	Counts
	Connections int
	Refused     uint64 // logins beyond the user's limit of connections
}

type account struct {
	Usage
	rate int
	// paidAt is when the rate will have paid for all work that was charged so far.
	paidAt actor.Instant
	// refusedUntil is until when the last refused login counts as recent.
	refusedUntil actor.Instant
}

// A client is a program, as far as a node can tell: it may have a pool of connections, or connect for each request.
type client struct {
	clientKey
	connections int
	recent      recent
}

type clientKey struct{ user, name, host string }

// departedMax is how many clients a ledger keeps beyond one for each connection and user. A further client without a
// connection counts under the name of its user alone.
const departedMax = 1024

// NewLedger returns an empty ledger. clock tells the time of the node's actors, and may be nil if their steps take no
// time.
func NewLedger(clock func() actor.Instant) *Ledger {
	return &Ledger{
		clock: clock, meters: make(map[uint32]*Meter), accounts: make(map[string]*account),
		clients: make(map[clientKey]*client),
	}
}

// Connection returns the counts of a connection, and its recent work in a second. Both are zero once it is closed.
func (l *Ledger) Connection(id uint32, now actor.Instant) (total Counts, work uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m := l.meters[id]
	if m == nil {
		return Counts{}, 0
	}
	work, _, _ = m.recent.perSecond(now)
	return m.total, work
}

// Users returns the usage of all users who have logged in since the start, by name.
func (l *Ledger) Users() (users []Usage) {
	l.mu.Lock()
	for _, a := range l.accounts {
		users = append(users, a.Usage)
	}
	l.mu.Unlock()
	slices.SortFunc(users, func(a, b Usage) int { return strings.Compare(a.User, b.User) })
	return users
}

// DropRemoved drops the usage of those who are not among the users any more, once their connections are closed.
func (l *Ledger) DropRemoved(users *access.Users) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.accounts, func(name string, a *account) bool { return a.Connections == 0 && !users.Has(name) })
}

const (
	// BusiestMax is how many clients [Ledger.Busiest] names.
	BusiestMax = 5
	// A client is worth naming from this work in a second on, or with so many connections.
	busyWork, busyConnections = 10, 100
)

// Busiest returns the clients with the most recent work, the busiest first. The last two places go to a client that
// a limit holds back and to one with many connections, if there are such clients, since those do little work.
func (l *Ledger) Busiest(now actor.Instant) []status.BusyClient {
	all := l.notableClients(now)
	slices.SortFunc(all, func(a, b status.BusyClient) int {
		return cmp.Or(cmp.Compare(b.Work, a.Work), strings.Compare(a.User, b.User), strings.Compare(a.Name, b.Name),
			strings.Compare(a.Host, b.Host))
	})
	if len(all) <= BusiestMax {
		return all
	}
	busiest := slices.Clone(all[:BusiestMax])
	limited := slices.IndexFunc(all, func(c status.BusyClient) bool { return c.IsDelayed || c.IsRefused })
	if limited >= BusiestMax-1 {
		busiest[BusiestMax-1] = all[BusiestMax-2]
		busiest[BusiestMax-2] = all[limited]
	}
	holder := slices.MaxFunc(all, func(a, b status.BusyClient) int { return a.Connections - b.Connections })
	if holder.Connections >= busyConnections && !slices.Contains(busiest, holder) {
		busiest[BusiestMax-1] = holder
	}
	return busiest
}

func (l *Ledger) notableClients(now actor.Instant) (all []status.BusyClient) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.clients {
		b := status.BusyClient{User: c.user, Name: c.name, Host: c.host, Connections: c.connections}
		b.Work, b.Appended, b.Read = c.recent.perSecond(now)
		b.IsDelayed = c.recent.before.Delayed+c.recent.present.Delayed > 0
		b.IsRefused = c.connections > 0 && now < l.accounts[c.user].refusedUntil
		if b.Work >= busyWork || b.Connections >= busyConnections || b.IsDelayed || b.IsRefused {
			all = append(all, b)
		}
	}
	return all
}

// The caller of each method below holds l.mu.

func (l *Ledger) accountOf(user string) *account {
	a := l.accounts[user]
	if a == nil {
		a = &account{Usage: Usage{User: strings.Clone(user)}} // the name would keep the whole users file in memory
		l.accounts[a.User] = a
	}
	return a
}

func (l *Ledger) clientOf(key clientKey) *client {
	c := l.clients[key]
	if c == nil {
		c = &client{clientKey: key}
		l.clients[key] = c
	}
	return c
}

// leave takes a connection from its client, which may be nil.
func (l *Ledger) leave(c *client) {
	if c == nil {
		return
	}
	c.connections--
	if c.connections == 0 && len(l.clients) > len(l.meters)+departedMax {
		delete(l.clients, c.clientKey)
		l.clientOf(clientKey{user: c.user}).recent.merge(&c.recent)
	}
}

// prune forgets, once in a period, the clients that have neither a connection nor recent work.
func (l *Ledger) prune(now actor.Instant) {
	if now-l.prunedAt < period {
		return
	}
	l.prunedAt = now
	for key, c := range l.clients {
		c.recent.advance(now)
		if c.connections == 0 && c.recent.before.Work+c.recent.present.Work == 0 {
			delete(l.clients, key)
		}
	}
}
