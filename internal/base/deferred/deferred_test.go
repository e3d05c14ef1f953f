package deferred_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"sierradb/internal/base/deferred"
)

func TestWork_RunsOnceUnderAnyHost(t *testing.T) {
	failed := errors.New("failed")
	for _, hostRunsWork := range []bool{true, false} {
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
		var err error
		if hostRunsWork {
			err = barrier.Work()
		}
		err = work.End(err)
		if !errors.Is(err, failed) || !slices.Equal(calls, []string{"run", "done", "then"}) {
			t.Errorf("the host runs the work: %t; calls %v, result %v", hostRunsWork, calls, err)
		}
	}
}

func TestThen_WithoutWork(t *testing.T) {
	failed := errors.New("failed")
	if err := deferred.Wait(deferred.Then(nil, func(error) error { return failed })); err != failed {
		t.Errorf("got %v", err)
	}
}
