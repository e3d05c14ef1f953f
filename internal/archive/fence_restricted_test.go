package archive_test

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/archive"
)

// A restriction is what a target lacks.
type restriction struct {
	isLocked      bool // it replaces no object
	cachesAbsence bool // a server that has found a name missing does not see that another one has created it
}

var restrictions = map[string]restriction{"none": {}, "retention lock": {isLocked: true}, "NFS": {cachesAbsence: true}}

func TestFence_RestrictedTargets(t *testing.T) {
	for name, r := range restrictions {
		t.Run(name, func(t *testing.T) {
			c, holder := newRestrictedContest(t, usualInterval, r)
			for _, isGraceful := range []bool{true, false, false, true} {
				c.pass(longTime)
				copied := c.start(usualInterval, 0)
				c.pass(longTime)
				c.wantFenced(copied)
				c.wantHolding(holder)
				copied.isOff = true

				for isGraceful && !holder.fence.Release() {
					c.pass(1)
				}
				holder.isOff = true
				holder = c.start(usualInterval, 0)
				c.pass(actor.Second / 5)
				if !isGraceful {
					c.pass(takeoverMax)
				}
				c.wantHolding(holder)
			}
		})
	}
}

func TestFence_LockBeginsBesideAHolder(t *testing.T) {
	c, original := newContest(t, usualInterval)
	c.pass(longTime)
	c.restriction.isLocked = true
	original.fence.NoteLock()
	copied := c.start(usualInterval, 0)
	c.pass(longTime)
	c.wantFenced(copied)
}

// A holder reads its lease seldom, and so does not replace a lost one at once.
func TestFence_LostLeaseAdmitsNoCopy(t *testing.T) {
	c, _ := newContest(t, usualInterval)
	c.pass(takeoverMax)
	must(t, c.target.Put(contestedDir+archive.OriginName, nil))
	must(t, c.target.Delete(archive.LeaseName(contestedDir)))
	copied := c.start(usualInterval, 0)
	c.pass(longTime)
	c.wantFenced(copied)
}

// Each request costs money, and on a target that keeps versions, each Put leaves one.
func TestFence_Requests(t *testing.T) {
	const minutes = 10
	for _, interval := range []actor.Instant{250 * actor.Millisecond, usualInterval} {
		c, original := newContest(t, interval)
		want := func(who string, s *contender, requests, puts int) {
			c.pass(longTime)
			s.requests, s.puts = 0, 0
			c.pass(minutes * 60 * actor.Second)
			t.Logf("%s, interval %d ms: %d requests with %d Puts in %d minutes", who, interval/actor.Millisecond,
				s.requests, s.puts, minutes)
			if s.requests > minutes*requests || s.puts > minutes*puts {
				t.Errorf("that is more than %d and %d a minute", requests, puts)
			}
		}
		want("a lone holder", original, 34, 0)
		want("a fenced copy", c.start(interval, 0), 9, 3)
		want("its holder", original, 48, 3)
	}
}
