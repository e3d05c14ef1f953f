// Package allowance divides a node's memory for events that other nodes have sent among the sessions that hold them.
//
// A session can fetch such events again at any time, so it never waits for this memory: it gives up what exceeds its
// allowance. It renews the allowance several times a second, so the parts become equal as sessions come and go.
package allowance

import "sierradb/core/actor"

// Max is the largest allowance of a session, in bytes.
const Max = 4 << 20

// Request asks for an allowance in place of the session's current one. The block belongs to whoever received it last.
type Request struct {
	// Least is the size of the events that the session delivers next. It may get that even beyond its part: a push that
	// waits for a loan would otherwise lose its event each time.
	Least int64
	// Held is what a session that renews its allowance holds under that. Only checks read it.
	Held    int64
	Granted int64
}

// Pool is the account of all allowances. They exceed Limit by less than [Max].
type Pool struct {
	Limit int64

	sum       int64
	bySession map[actor.ID]int64
}

// Grant answers a request.
func (p *Pool) Grant(session actor.ID, q *Request) {
	p.End(session)
	if p.bySession == nil {
		p.bySession = make(map[actor.ID]int64)
	}
	q.Granted = 0
	if free := p.Limit - p.sum; free > 0 {
		part := p.Limit / int64(len(p.bySession)+1)
		q.Granted = min(max(min(part, free), q.Least), Max)
	}
	p.sum += q.Granted
	p.bySession[session] = q.Granted
}

// End takes back the allowance of a session, if it has one.
func (p *Pool) End(session actor.ID) {
	p.sum -= p.bySession[session]
	delete(p.bySession, session)
}

// Has reports whether a session has an allowance.
func (p *Pool) Has(session actor.ID) bool {
	_, has := p.bySession[session]
	return has
}

// Sum returns the sum of all allowances.
func (p *Pool) Sum() int64 { return p.sum }
