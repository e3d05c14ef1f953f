package session

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/event"
	"sierradb/internal/base/ticks"
)

// newTickHarness returns a session whose node's clock shows 1,000,000.
func newTickHarness(t *testing.T) *harness {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
	h.Env.Clock = ticks.New(1)
	return h
}

func wantStarted(t *testing.T, h *harness, want ...string) {
	t.Helper()
	if !slices.Equal(h.Store.Started, want) {
		t.Fatalf("the store was asked for %q, want %q", h.Store.Started, want)
	}
}

func TestAfterTick_ReachedCostsNothing(t *testing.T) {
	h := newTickHarness(t)
	h.Input(sessiontest.Lines("EAPPEND a e AFTER_TICK 1000000\nEAPPEND b e AFTER_TICK 5"))
	wantStarted(t, h, "append a", "append b")
	h.Env.PassTick(2_000_000) // as the replica does when it applies the events
	h.Settle()
	if got := h.Frames()[0]; !strings.HasSuffix(got, "+tick\r\n:2000001\r\n") {
		t.Errorf("the reply is %q, want a tick above that of its event", got)
	}
}

func TestETick_StandsForEarlierCommandsOfItsPipeline(t *testing.T) {
	h := newTickHarness(t)
	h.Input(sessiontest.Lines("EAPPEND a e\nETICK"))
	h.Env.PassTick(20_000_000)
	h.Settle()
	if got := h.Frames()[1]; !strings.HasSuffix(got, "+tick\r\n:20000001\r\n") {
		t.Errorf("the reply is %q, want a tick above that of the event", got)
	}
}

func TestAfterTick_ReadsUntilTheClockHasPassed(t *testing.T) {
	h := newTickHarness(t)
	h.Input(sessiontest.Lines("EAPPEND a e AFTER_TICK 2000000\nEAPPEND b e"))
	h.Answer(0)
	wantStarted(t, h, "query ", "query ")
	h.Env.PassTick(2_000_000)
	h.Settle()
	wantStarted(t, h, "query ", "query ", "append a", "append b")
}

func TestAfterTick_WaitingAppendCountsItsMemory(t *testing.T) {
	for _, command := range []string{
		"EAPPEND a e TAG t AFTER_TICK 2000000", "ETAPPEND AFTER_TICK 2000000 UNLESS UNCHECKED TAG t {a} a e TAG t",
	} {
		h := newTickHarness(t)
		h.Input(sessiontest.Lines(command))
		waiting := h.s.Usage().Bytes
		h.Env.PassTick(2_000_000)
		h.Answer(0)
		wantStarted(t, h, "query ", "append a")
		if sent := h.s.Usage().Bytes; waiting != sent || sent <= len(sessiontest.Lines(command)) {
			t.Errorf("%s counts %d bytes while it waits, and %d afterwards", command, waiting, sent)
		}
	}
}

func TestAfterTick_MadeUpTickSetsNoClock(t *testing.T) {
	for _, partitions := range []int{32, 3} {
		store := sessiontest.NewStore()
		store.Partitions = partitions
		h := newHarness(t, commands.Builtin(), store, commands.Options{})
		h.Env.Clock = ticks.New(1)
		h.Input(sessiontest.OnWire("ETICK", "AFTER_TICK", fmt.Sprint(math.MaxInt64)))
		var read []event.BucketID
		for len(store.Pending) > 0 {
			read = append(read, store.Bucket(store.Pending[0].Body.(*event.Query).Partition))
			store.Fail = event.ErrCorrupt
			h.Answer(0)
		}
		if want := []event.BucketID{0, 1, 2, 3}[:min(partitions, 4)]; !slices.Equal(read, want) {
			t.Errorf("the node has read the buckets %v, want %v", read, want)
		}
		if got := h.Take(); !strings.Contains(got, "+tick\r\n:10000") || h.Env.NextTick() > 1_000_100 {
			t.Errorf("the reply is %q, want a tick of the node's own clock", got)
		}
	}
}

func TestAfterTick_UnavailableBucket(t *testing.T) {
	h := newTickHarness(t)
	h.Store.Fail = event.ErrUnavailable
	if got := h.Do("EAPPEND", "a", "e", "AFTER_TICK", "2000000"); !strings.HasPrefix(got, "-UNAVAILABLE the clock") {
		t.Errorf("the reply is %q, want UNAVAILABLE", got)
	}
	wantStarted(t, h, "query ")

	// The bucket does not matter if another node has set the clock meanwhile.
	h.Store.Fail = event.ErrUnavailable
	h.Input(sessiontest.Lines("EAPPEND b e AFTER_TICK 2000000"))
	h.Env.PassTick(2_000_000)
	h.Settle()
	wantStarted(t, h, "query ", "query ", "append b")
}

func TestAfterTick_NeedsNoRightToRead(t *testing.T) {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "app # write=app-*"))
	h.Do("AUTH", "app", "pw")
	h.WantBegin("EAPPEND app-1 e AFTER_TICK 5", "*14\r\n")
	h.WantBegin("EAPPEND other e AFTER_TICK 5", "-NOPERM")
}
