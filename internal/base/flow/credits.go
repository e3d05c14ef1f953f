package flow

import "sierradb/core/actor"

// One credit pays for one unit of work.
const (
	// creditsMin is how many credits each session has.
	creditsMin = 256
	// creditsShared are divided among the sessions that pipeline to a bucket, so that a lone pipeline makes large batches.
	creditsShared = 2048
	// shareLasts is how long a session may use its share without hearing of it again.
	shareLasts = 100 * actor.Millisecond
	// The token of a Credit has the share in its low bits, then the limit of conditions, and then the returning credits.
	conditionsShift, returnedShift = 16, 32
)

// Credits is the account of a session. The zero value has spent none.
type Credits struct {
	spent    int
	share    int
	sharedAt actor.Instant

	conditions conditions
}

// AreLeft says whether the session may send another append, however large that is.
func (c *Credits) AreLeft() bool { return c.spent < max(creditsMin, c.share) && c.conditions.hasRoom() }

// Spend pays for an append, and says whether the gateway has to return those credits. Otherwise the session calls
// Refund when the append is answered, so that a client with few appends in flight causes no further events.
func (c *Credits) Spend(now actor.Instant, work int) (wantsCredit bool) {
	if now-c.sharedAt > shareLasts {
		c.share = 0
	}
	c.spent += work
	return c.spent > creditsMin/2
}

// Spent returns the credits that have not returned yet.
func (c *Credits) Spent() int { return c.spent }

// Refund returns credits that no gateway returns.
func (c *Credits) Refund(work int) { c.spent -= work }

// Return takes the token of a [Credit].
func (c *Credits) Return(now actor.Instant, token uint64) {
	c.spent -= int(token >> returnedShift)
	c.conditions.most = int(uint16(token >> conditionsShift))
	c.share = int(uint16(token))
	c.sharedAt = now
}

// debts are the credits that a gateway returns at the end of its turn, with one event for each session.
type debts struct {
	list []debt
	at   map[actor.ID]int // where each session is in list

	// The sessions of the last second or two share the credits. Those that wait now would be too few: sessions
	// that pile up at one bucket would get large shares from the others.
	paid       map[actor.ID]bool // since paidSince
	paidBefore int               // in the second before
	paidSince  actor.Instant
}

type debt struct {
	to   actor.ID
	work int
}

// add takes the credits of a request, unless its session does not want them or has got them before.
func (d *debts) add(r *Request) {
	if !r.WantsCredit {
		return
	}
	r.WantsCredit = false
	i, isKnown := len(d.list)-1, true
	if i < 0 || d.list[i].to != r.From {
		i, isKnown = d.at[r.From]
	}
	if !isKnown {
		i = len(d.list)
		d.at[r.From] = i
		d.list = append(d.list, debt{to: r.From})
	}
	d.list[i].work += r.work
}

// pay sends the credits, while so many senders wait for the bucket and each may have so many conditions open.
func (d *debts) pay(env *actor.Env, waiting, conditions int) {
	if len(d.list) > 0 && env.Now-d.paidSince >= actor.Second {
		d.paidBefore, d.paidSince = len(d.paid), env.Now
		clear(d.paid)
	}
	for _, owed := range d.list {
		d.paid[owed.to] = true
		share := creditsShared / max(waiting, len(d.list), len(d.paid), d.paidBefore)
		token := uint64(owed.work)<<returnedShift | uint64(conditions)<<conditionsShift | uint64(share)
		env.Tell(owed.to, actor.Event{Kind: Credit, Token: token})
		delete(d.at, owed.to)
	}
	d.list = d.list[:0]
}
