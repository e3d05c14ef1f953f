package deferred_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"sierradb/internal/base/deferred"
)

func TestWork_RunsOnceInItsBarrier(t *testing.T) {
	failed := errors.New("failed")
	var calls []string
	note := func(name string) func(error) error {
		return func(err error) error {
			calls = append(calls, name)
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	inner := &deferred.Work{Run: func() error { return note("run")(failed) }, Done: note("done")}
	work := deferred.Of(deferred.Then(fmt.Errorf("wrapped: %w", inner), note("then")))
	barrier := work.Barrier(7)
	if len(calls) > 0 || barrier.Token != 7 {
		t.Fatalf("before the barrier %d has run: %v", barrier.Token, calls)
	}
	err := work.End(barrier.Work())
	if !errors.Is(err, failed) || !slices.Equal(calls, []string{"run", "done", "then"}) {
		t.Errorf("calls %v, result %v", calls, err)
	}
}

func TestThen_WithoutWork(t *testing.T) {
	failed := errors.New("failed")
	if err := deferred.Wait(deferred.Then(nil, func(error) error { return failed })); err != failed {
		t.Errorf("got %v", err)
	}
}

func TestWait_RunsTheWork(t *testing.T) {
	failed := errors.New("failed")
	work := &deferred.Work{Run: func() error { return failed }}
	if err := deferred.Wait(work); err != failed {
		t.Errorf("got %v", err)
	}
}
