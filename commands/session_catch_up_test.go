package commands

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/internal/base/ticks"
)

// newTickHarness returns a session whose node's clock shows 1,000,000.
func newTickHarness(t *testing.T) *harness {
	h := newHarness(t, Builtin(), newFakeStore(), Options{})
	h.env.Clock = ticks.New(1)
	return h
}

func wantStarted(t *testing.T, h *harness, want ...string) {
	t.Helper()
	if !slices.Equal(h.store.started, want) {
		t.Fatalf("the store was asked for %q, want %q", h.store.started, want)
	}
}

func TestAfterTick_ReachedCostsNothing(t *testing.T) {
	h := newTickHarness(t)
	h.input(lines("EAPPEND a e AFTER_TICK 1000000\nEAPPEND b e AFTER_TICK 5"))
	wantStarted(t, h, "append a", "append b")
	h.env.PassTick(2_000_000) // as the replica does when it applies the events
	h.settle()
	if got := h.frames()[0]; !strings.HasSuffix(got, "+tick\r\n:2000001\r\n") {
		t.Errorf("the reply is %q, want a tick above that of its event", got)
	}
}

func TestETick_StandsForEarlierCommandsOfItsPipeline(t *testing.T) {
	h := newTickHarness(t)
	h.input(lines("EAPPEND a e\nETICK"))
	h.env.PassTick(20_000_000)
	h.settle()
	if got := h.frames()[1]; !strings.HasSuffix(got, "+tick\r\n:20000001\r\n") {
		t.Errorf("the reply is %q, want a tick above that of the event", got)
	}
}

func TestAfterTick_ReadsUntilTheClockHasPassed(t *testing.T) {
	h := newTickHarness(t)
	h.input(lines("EAPPEND a e AFTER_TICK 2000000\nEAPPEND b e"))
	h.answer(0)
	wantStarted(t, h, "query ", "query ")
	h.env.PassTick(2_000_000)
	h.settle()
	wantStarted(t, h, "query ", "query ", "append a", "append b")
}

func TestAfterTick_WaitingAppendCountsItsMemory(t *testing.T) {
	for _, command := range []string{
		"EAPPEND a e TAG t AFTER_TICK 2000000", "ETAPPEND AFTER_TICK 2000000 UNLESS TAG t {a} a e TAG t",
	} {
		h := newTickHarness(t)
		h.input(lines(command))
		waiting := h.s.Usage().Bytes
		h.env.PassTick(2_000_000)
		h.answer(0)
		wantStarted(t, h, "query ", "append a")
		if sent := h.s.Usage().Bytes; waiting != sent || sent <= len(lines(command)) {
			t.Errorf("%s counts %d bytes while it waits, and %d afterwards", command, waiting, sent)
		}
	}
}

func TestAfterTick_MadeUpTickSetsNoClock(t *testing.T) {
	for _, partitions := range []int{32, 3} {
		store := newFakeStore()
		store.partitions = partitions
		h := newHarness(t, Builtin(), store, Options{})
		h.env.Clock = ticks.New(1)
		h.input(onWire("ETICK", "AFTER_TICK", fmt.Sprint(math.MaxInt64)))
		var read []event.BucketID
		for len(store.pending) > 0 {
			read = append(read, store.Bucket(store.pending[0].Body.(*event.Query).Partition))
			store.fail = event.ErrCorrupt
			h.answer(0)
		}
		if want := []event.BucketID{0, 1, 2, 3}[:min(partitions, 4)]; !slices.Equal(read, want) {
			t.Errorf("the node has read the buckets %v, want %v", read, want)
		}
		if got := h.take(); !strings.Contains(got, "+tick\r\n:10000") || h.env.NextTick() > 1_000_100 {
			t.Errorf("the reply is %q, want a tick of the node's own clock", got)
		}
	}
}

func TestAfterTick_UnavailableBucket(t *testing.T) {
	h := newTickHarness(t)
	h.store.fail = event.ErrUnavailable
	if got := h.do("EAPPEND", "a", "e", "AFTER_TICK", "2000000"); !strings.HasPrefix(got, "-UNAVAILABLE the clock") {
		t.Errorf("the reply is %q, want UNAVAILABLE", got)
	}
	wantStarted(t, h, "query ")

	// The bucket does not matter if another node has set the clock meanwhile.
	h.store.fail = event.ErrUnavailable
	h.input(lines("EAPPEND b e AFTER_TICK 2000000"))
	h.env.PassTick(2_000_000)
	h.settle()
	wantStarted(t, h, "query ", "query ", "append b")
}

func TestAfterTick_NeedsNoRightToRead(t *testing.T) {
	h := guarded(t, Builtin(), usersOf(t, "app # write=app-*"))
	h.do("AUTH", "app", "pw")
	h.wantBegin("EAPPEND app-1 e AFTER_TICK 5", "*14\r\n")
	h.wantBegin("EAPPEND other e AFTER_TICK 5", "-NOPERM")
}
