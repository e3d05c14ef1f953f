package client_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
)

func TestDecideStream_AContendedStreamIsNotIdleWhileDecisionsPause(t *testing.T) {
	const deciders, roundTrip = 16, 10 * time.Microsecond
	fate := func(string) (time.Duration, bool) { return roundTrip, false }
	withDelays(t, fate, func(t *testing.T, db *client.Client, _ *atomic.Int64) {
		decide := func([]client.Event) ([]client.NewEvent, error) {
			return []client.NewEvent{{Stream: "s", Name: "Paid"}}, nil
		}
		began := time.Now()
		var callers sync.WaitGroup
		for range deciders {
			callers.Go(func() {
				if _, _, err := db.DecideStream(t.Context(), client.StreamID{ID: "s"}, decide); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		const shortestPause = 5 * time.Millisecond
		if took := time.Since(began); took >= shortestPause {
			t.Errorf("the decisions have taken %v in virtual time", took)
		}
		if last, _, err := db.StreamVersion(t.Context(), "s"); err != nil || last != deciders-1 {
			t.Errorf("the stream has the version %d: %v", last, err)
		}
	})
}
