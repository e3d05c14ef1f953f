package shares

import (
	"math"
	"sync/atomic"
)

// A Rank says to whom the taker of a [Pool] gives way: it may fill what the takers of its own and of earlier ranks
// leave. So the pool can be overdrawn for a moment, until the takers of later ranks have given memory back.
type Rank int

// The ranks, in their order.
const (
	// Lasting is for memory that stays as long as a client wants: connections, subscriptions, groups and deletions.
	Lasting Rank = iota
	// Queued is for appends, which the disk soon takes, and for the stacks of tasks.
	Queued
	// Lent is for the memory budget, which recalls its loans.
	Lent
	ranks
)

// A Pool counts the bytes in use of the memory that has no fixed purpose. It is safe for concurrent use. Nobody waits
// for it: a taker that finds no room refuses, or slows down.
type Pool struct {
	size   int64
	used   [ranks]atomic.Int64
	sum    atomic.Int64 // of used
	resize func(left int64)
}

// leftSteps is in how many steps a pool tells what it has left, so that most changes tell nothing.
const leftSteps = 64

// NewPool returns a pool of some bytes. resize is for a cache that fills what all takers leave. It is called with these
// bytes at once and when they change, also by several goroutines at the same time.
func NewPool(size int64, resize func(left int64)) *Pool {
	p := &Pool{size: size, resize: resize}
	p.tell()
	return p
}

// Used returns the bytes that the takers of a rank have.
func (p *Pool) Used(r Rank) int64 { return p.used[r].Load() }

// Size returns the bytes of the pool.
func (p *Pool) Size() int64 { return p.size }

// left returns what remains beside some bytes, rounded down to a step.
func (p *Pool) left(sum int64) int64 {
	step := max(p.size/leftSteps, 1)
	return max(p.size-sum, 0) / step * step
}

func (p *Pool) add(r Rank, bytes int64) {
	p.used[r].Add(bytes)
	if sum := p.sum.Add(bytes); p.left(sum) != p.left(sum-bytes) {
		p.tell()
	}
}

// tell calls resize. Calls can overtake each other, so each is repeated until its argument is still right afterwards.
func (p *Pool) tell() {
	for told := int64(-1); told != p.left(p.sum.Load()); {
		told = p.left(p.sum.Load())
		p.resize(told)
	}
}

// A Part is the account of one taker, and must be used by one goroutine at a time. A nil Part counts nothing, and has
// no limit.
type Part struct {
	pool  *Pool
	rank  Rank
	fixed int64 // bytes that are set aside for it, outside the pool
	taken int64 // from the pool
}

// Part returns a new account, whose first bytes are fixed ones. A nil Pool returns nil.
func (p *Pool) Part(r Rank, fixed int64) *Part {
	if p == nil {
		return nil
	}
	return &Part{pool: p, rank: r, fixed: fixed}
}

// Most returns how many bytes the taker may have now, with those that it has.
func (a *Part) Most() int64 {
	if a == nil {
		return math.MaxInt64
	}
	room := a.pool.size + a.taken
	for r := range a.rank + 1 {
		room -= a.pool.Used(r)
	}
	return a.fixed + max(room, 0)
}

// Set notes how many bytes the taker has, whether they fit or not.
func (a *Part) Set(bytes int64) {
	if a == nil {
		return
	}
	if taken := max(bytes-a.fixed, 0); taken != a.taken {
		a.pool.add(a.rank, taken-a.taken)
		a.taken = taken
	}
}

// Taken returns the bytes that it has from the pool.
func (a *Part) Taken() int64 {
	if a == nil {
		return 0
	}
	return a.taken
}
