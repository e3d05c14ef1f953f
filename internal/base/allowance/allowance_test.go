package allowance

import (
	"testing"

	"sierradb/core/actor"
)

func grant(p *Pool, session uint32, least int64) int64 {
	q := Request{Least: least}
	p.Grant(actor.ID{Role: actor.Session, N: session}, &q)
	return q.Granted
}

func TestPartsBecomeEqual(t *testing.T) {
	p := Pool{Limit: 4 * Max}
	if n := grant(&p, 0, 0); n != Max {
		t.Errorf("the only session gets %d bytes", n)
	}
	for round := range 2 {
		for session := range uint32(100) {
			if n := grant(&p, session, 0); round > 0 && session >= 10 && n != p.Limit/100 || p.Sum() > p.Limit {
				t.Fatalf("round %d: session %d gets %d bytes, and all have %d", round, session, n, p.Sum())
			}
		}
	}
	for session := range uint32(100) {
		p.End(actor.ID{Role: actor.Session, N: session})
	}
	if p.Sum() != 0 || len(p.bySession) != 0 {
		t.Errorf("%d bytes of %d sessions count after all have ended", p.Sum(), len(p.bySession))
	}
}

func TestOnlyOneLargeEventExceedsTheLimit(t *testing.T) {
	p := Pool{Limit: 1000}
	for session, want := range []int64{3000, 0, 0} {
		if n := grant(&p, uint32(session), 3000); n != want {
			t.Errorf("session %d gets %d bytes, want %d", session, n, want)
		}
	}
	grant(&p, 0, 0)
	if grant(&p, 1, 2*Max) != Max {
		t.Errorf("after the first has delivered its event, all have %d bytes", p.Sum())
	}
}
