package archive_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/vfs"
)

// A contest runs the fences of several servers with one target, in virtual time.
type contest struct {
	*testing.T
	target  archivetest.Memory
	rand    *actor.Rand
	now     actor.Instant
	servers []*contender

	restriction restriction
}

// A contender is a server, and its connection to the target.
type contender struct {
	*archivetest.Memory
	options  archive.Options
	fence    *archive.Fence
	holder   archive.Holder
	hasHeld  bool
	puts     int
	requests int
	isLocked *bool
	absent   map[string]bool // the names that it has found missing, if it remembers them
	latePuts []func()        // those that have failed
	hung     []*archive.Job

	isOff, isDeposed, failsGets, failsPuts bool
	hangs                                  int // so many further jobs
}

var (
	errOutage    = errors.New("the target is down")
	contestedDir = archive.Directory(uuid.UUID{}, 0)
)

func (s *contender) Get(name string) ([]byte, error) {
	if s.failsGets {
		return nil, errOutage
	}
	s.requests++
	data, err := s.Memory.Get(name)
	if s.absent != nil && (err != nil || s.absent[name]) {
		s.absent[name] = true
		return nil, vfs.ErrNotExist
	}
	return data, err
}

func (s *contender) List(dir string) ([]string, error) {
	s.requests++
	return s.Memory.List(dir)
}

func (s *contender) Put(name string, data []byte) error {
	s.puts++
	s.requests++
	if s.failsPuts {
		s.latePuts = append(s.latePuts, func() { _ = s.Memory.Put(name, data) })
		return errOutage
	}
	if _, err := s.Memory.Get(name); err == nil && *s.isLocked {
		return archive.ErrRefused
	}
	delete(s.absent, name)
	return s.Memory.Put(name, data)
}

func (*contender) Delete(string) error {
	panic("a fence must work with a target that refuses deletions")
}

const (
	usualInterval = 5 * actor.Second
	takeoverMax   = 11 * actor.Second // as the manual says
	leavingMax    = 90 * actor.Second
	longTime      = 120 * actor.Second
)

// newContest returns a contest with a server that holds the lease.
func newContest(t *testing.T, interval actor.Instant) (*contest, *contender) {
	return newRestrictedContest(t, interval, restriction{})
}

func newRestrictedContest(t *testing.T, interval actor.Instant, r restriction) (*contest, *contender) {
	c := &contest{T: t, rand: actor.NewRand(1), restriction: r}
	original := c.start(interval, 0)
	c.pass(actor.Second / 5)
	c.wantHolding(original)
	return c, original
}

func (c *contest) start(interval actor.Instant, history uint64) *contender {
	s := &contender{Memory: &c.target, isLocked: &c.restriction.isLocked}
	if c.restriction.cachesAbsence {
		s.absent = make(map[string]bool)
	}
	s.options = archive.Options{Interval: interval, Host: "db1"}
	s.fence = archive.NewFence(&s.options, history, &s.holder, c.rand)
	c.servers = append(c.servers, s)
	return s
}

func (c *contest) pass(d actor.Instant) {
	for end := c.now + d; c.now < end; c.now += 50 * actor.Millisecond {
		for i, s := range c.servers {
			if !s.isOff {
				s.step(c.now, int64(1e12-i*1e7)) // the clock of each later server is further behind
			}
		}
	}
}

func (s *contender) step(now actor.Instant, time int64) {
	if job := s.fence.Step(now); job != nil && s.hangs > 0 {
		s.hangs--
		s.hung = append(s.hung, job)
	} else if job != nil {
		job.Run(s)
		s.fence.Finish(job, now)
	}
	if !s.isDeposed {
		s.fence.Confirm(s.fence.Unconfirmed(), time)
	}
	s.hasHeld = s.hasHeld || s.fence.IsHolding()
}

func (c *contest) wantHolding(s *contender) {
	c.Helper()
	if !s.fence.IsHolding() {
		c.Fatalf("the server is locked out: %+v", s.fence.Status())
	}
}

func (c *contest) wantFenced(s *contender) {
	c.Helper()
	fenced := s.fence.Status()
	if s.hasHeld || fenced.Condition != status.ArchiveRival || !strings.Contains(fenced.Flaw, "on the host db1") ||
		s.fence.NextHistory(c.rand)%2 == 1 {
		c.Fatalf("the copy has held the lease: %t; it says %+v", s.hasHeld, fenced)
	}
}

// A server of 0.8.0 probes once in each interval, if that is short.
func TestFence_UnequalIntervals(t *testing.T) {
	intervals := []actor.Instant{100 * actor.Millisecond, usualInterval, 3600 * actor.Second}
	for _, ofOriginal := range intervals {
		for _, ofCopy := range intervals {
			c, original := newContest(t, ofOriginal)
			original.options.ProbeEvery = min(ofOriginal, 2*actor.Second)
			c.pass(takeoverMax)
			original.hangs = 1
			copied := c.start(ofCopy, 0)
			copied.options.ProbeEvery = min(ofCopy, 2*actor.Second)
			c.pass(longTime)
			c.wantFenced(copied)
			c.wantHolding(original)
		}
	}
}

// The claims of the second copy may hide those of the first one.
func TestFence_TwoCopies(t *testing.T) {
	c, _ := newContest(t, usualInterval)
	first, second := c.start(usualInterval, 0), c.start(usualInterval, 0)
	c.pass(longTime)
	c.wantFenced(second)
	c.wantFenced(first)
}

func TestFence_CopyLeavesOnceTheRivalIsSilent(t *testing.T) {
	c, original := newContest(t, usualInterval)
	copied := c.start(usualInterval, 0)
	c.pass(takeoverMax)
	history := copied.fence.NextHistory(c.rand)
	original.isOff, copied.isOff = true, true
	copied = c.start(usualInterval, history)
	c.pass(takeoverMax)
	original = c.start(usualInterval, 0)
	c.pass(longTime)
	c.wantHolding(original)
	c.wantFenced(copied)

	original.isOff = true
	c.pass(leavingMax)
	c.wantNewHistory(copied)
}

func TestFence_Restarts(t *testing.T) {
	c, killed := newContest(t, usualInterval)
	killed.isOff = true
	stopped := c.start(usualInterval, 0)
	c.pass(takeoverMax)
	c.wantHolding(stopped)

	for !stopped.fence.Release() {
		c.pass(1)
	}
	stopped.isOff = true
	deposed := c.start(usualInterval, 0)
	c.pass(actor.Second / 5)
	c.wantHolding(deposed)

	deposed.isDeposed = true
	informed := c.start(usualInterval, 0)
	informed.holder = deposed.holder
	c.pass(1)
	c.wantHolding(informed)

	informed.isDeposed = true
	uninformed := c.start(usualInterval, 0)
	c.pass(takeoverMax)
	c.wantHolding(uninformed)
}

func TestFence_LatePutsProveNoRival(t *testing.T) {
	for _, pause := range []actor.Instant{3 * actor.Second, 20 * actor.Second} { // before the takeover, and after it
		c, killed := newContest(t, usualInterval)
		killed.failsPuts = true
		copied := c.start(usualInterval, 0)
		for len(killed.latePuts) < 3 {
			c.pass(1)
		}
		killed.isOff, copied.isOff = true, true
		restarted := c.start(usualInterval, 0)
		for _, put := range killed.latePuts {
			c.pass(pause)
			put()
		}
		c.pass(2 * takeoverMax)
		c.wantHolding(restarted)
	}
}

func TestFence_OutageIsNoSilence(t *testing.T) {
	for _, failsGets := range []bool{false, true} {
		c, original := newContest(t, usualInterval)
		copied := c.start(usualInterval, 0)
		c.pass(actor.Second / 5)
		for _, s := range c.servers {
			s.failsGets, s.failsPuts = failsGets, true
		}
		c.pass(longTime)
		c.wantHolding(original)
		for _, s := range slices.Backward(c.servers) {
			s.failsGets, s.failsPuts = false, false
			c.pass(5 * actor.Second)
		}
		c.wantFenced(copied)
	}
}

func TestFence_HolderHangsLongerThanTheCopy(t *testing.T) {
	c, original := newContest(t, usualInterval)
	original.isOff = true
	copied := c.start(usualInterval, 0)
	copied.hangs = 1
	c.pass(30 * actor.Second)
	copied.hung[0].Run(copied)
	copied.fence.Finish(copied.hung[0], c.now)
	c.pass(archive.PutLimit(usualInterval))
	original.isOff = false
	c.pass(takeoverMax)
	c.wantFenced(copied)
}

func TestFence_OlderHolderReturns(t *testing.T) {
	c, original := newContest(t, usualInterval)
	original.failsGets, original.failsPuts = true, true
	copied := c.start(usualInterval, 0)
	c.pass(takeoverMax)
	c.wantHolding(copied)
	original.failsGets, original.failsPuts = false, false
	c.pass(5 * actor.Second)
	copied.hasHeld = false
	c.pass(longTime)
	c.wantHolding(original)
	c.wantFenced(copied)
}

func TestFence_ReplacesCorruptObjects(t *testing.T) {
	for _, isRunning := range []bool{false, true} {
		c, original := newContest(t, usualInterval)
		original.isOff = !isRunning
		origin := contestedDir + archive.OriginName
		for _, name := range []string{origin, archive.LeaseName(contestedDir), archive.ClaimName(contestedDir)} {
			if err := c.target.Put(name, []byte("corrupt")); err != nil {
				t.Fatal(err)
			}
		}
		next := c.start(usualInterval, 0)
		c.pass(takeoverMax)
		if isRunning {
			c.wantFenced(next)
		} else {
			c.wantHolding(next)
		}
	}
}

func TestFence_ErrorOfAFullTargetLasts(t *testing.T) {
	c := &contest{T: t, rand: actor.NewRand(1)}
	s := c.start(usualInterval, 0)
	s.failsPuts = true
	c.pass(actor.Second)
	for c.now < takeoverMax {
		c.pass(1)
		if fenced := s.fence.Status(); fenced.Condition != status.ArchiveFilling || fenced.Flaw == "" {
			t.Fatalf("the server says %+v", fenced)
		}
	}
}

// What a fence knows overrules the point writer, so that no status says "ok" beside another server.
func TestFenceStatus_AddTo(t *testing.T) {
	f := func(s archive.FenceStatus, history uint64, want archive.Ask) {
		t.Helper()
		got := archive.Ask{History: history, Flaw: "earlier", Ships: true}
		got.State = status.ArchiveState{Condition: status.ArchiveOK, Directory: "a"}
		s.AddTo(&got)
		want.History = history
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%+v gives %+v, want %+v", s, got, want)
		}
	}
	verdict := func(c status.ArchiveCondition) archive.FenceStatus {
		return archive.FenceStatus{Verdict: archive.Verdict{Condition: c, Flaw: "why"}, IsPaused: true, Warning: "w"}
	}
	holder := archive.Holder{ID: 1}
	f(archive.FenceStatus{Holder: holder, Warning: "w"}, 1, archive.Ask{
		Holder: holder, Flaw: "earlier", Ships: true, State: status.ArchiveState{
			Condition: status.ArchiveOK, Directory: "a", Warnings: map[status.ArchiveWarning]string{status.ArchiveUpkeep: "w"},
		},
	})
	f(verdict(status.ArchiveBroken), 1, archive.Ask{
		IsPaused: true, Flaw: "why", State: status.ArchiveState{Condition: status.ArchiveBroken, Err: "why", Directory: "a"},
	})
	for history, c := range map[uint64]status.ArchiveCondition{1: status.ArchiveRival, 2: status.ArchiveUnknown} {
		f(verdict(c), history, archive.Ask{IsPaused: true, State: status.ArchiveState{Condition: c, Err: "why"}})
	}
}
