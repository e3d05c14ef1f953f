package archive_test

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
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

// newMuteContest returns a contest under a retention lock, whose holder answers no claim.
func newMuteContest(t *testing.T, isOld bool) *contest {
	c, original := newRestrictedContest(t, usualInterval, restriction{isLocked: true})
	original.isOff = true
	if isOld {
		must(t, archive.MakeLeaseOld(&c.target, contestedDir))
	}
	c.ship(usualInterval)
	return c
}

// ship passes some time, with a point in each interval.
func (c *contest) ship(d actor.Instant) {
	for end := c.now + d; c.now < end; c.pass(usualInterval) {
		name := archive.PointName{Entries: 1 + uint64(c.now)}
		must(c.T, c.target.Put(archive.PointDirectory(contestedDir)+name.String(), nil))
	}
}

func (c *contest) wantNewHistory(s *contender) {
	c.Helper()
	if next := s.fence.NextHistory(c.rand); next == 0 || archive.IsFenced(next) || s.hasHeld {
		c.Fatalf("the server wants the history %x, and has held the lease: %t", next, s.hasHeld)
	}
}

func TestFence_PointsOfAnOldHolderAreAnswers(t *testing.T) {
	c := newMuteContest(t, true)
	copied := c.start(usualInterval, 0)
	c.ship(longTime)
	c.wantFenced(copied)
	c.pass(leavingMax)
	c.wantNewHistory(copied)
}

// The server may be the upgraded holder, or the copy of an idle one.
func TestFence_OldHolderKeepsALockedDirectory(t *testing.T) {
	c := newMuteContest(t, true)
	next := c.start(usualInterval, 0)
	c.pass(takeoverMax)
	c.wantNewHistory(next)
	if fenced := next.fence.Status(); fenced.Condition != status.ArchiveUnknown {
		t.Errorf("the server says %+v", fenced)
	}
}

// The holder has not noticed the lock yet, or a node of 0.8.0 has become the leader again.
func TestFence_PointsAreNoSilence(t *testing.T) {
	c := newMuteContest(t, false)
	next := c.start(usualInterval, 0)
	c.ship(longTime)
	if next.hasHeld {
		t.Fatal("the server has taken the lease of a holder that ships")
	}
	c.pass(takeoverMax)
	c.wantHolding(next)
}

func TestFence_OldHolderReturns(t *testing.T) {
	c, original := newContest(t, usualInterval)
	original.isOff = true
	must(t, archive.MakeLeaseOld(&c.target, contestedDir))
	lease, err := c.target.Get(archive.LeaseName(contestedDir))
	must(t, err)
	copied := c.start(usualInterval, 0)
	c.pass(2 * takeoverMax)
	c.wantHolding(copied)
	must(t, c.target.Put(archive.LeaseName(contestedDir), lease))
	c.pass(3 * actor.Second)
	if copied.fence.IsHolding() {
		t.Error("the copy has not noticed that its lease is gone")
	}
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
