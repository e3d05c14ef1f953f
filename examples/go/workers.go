package main

import (
	"context"
	"strings"
	"time"

	"sierradb/client"
)

// A worker handles the events of a consumer group, which all instances of the service share.
type worker struct {
	group   client.Group
	handler client.Handler
}

// workers returns the workers of the service. stopping ends when the service begins to stop.
func workers(stopping context.Context, db *client.Client, timeToPay time.Duration) []worker {
	// The group delivers each reservation after the time to pay. Nothing cancels that: the decision looks at the state.
	release := client.NewHandler(
		client.On(seatReserved, func(ctx context.Context, job client.Job, e client.Typed[booking]) error {
			decide := func(c course) ([]client.NewEvent, error) { return c.release(e.Data.Reservation) }
			_, err := client.DecideAggregate(ctx, db.Once(job), client.StreamID{ID: e.Stream}, courses, decide)
			return err
		}))
	// Forget takes seconds or minutes, and must be repeated until it succeeds, so it is a job.
	erase := client.NewHandler(
		client.On(customerLeft, func(_ context.Context, _ client.Job, e client.Typed[struct{}]) error {
			customer := client.StreamID{ID: customerPrefix + strings.TrimPrefix(e.Stream, departurePrefix)}
			_, err := db.Forget(stopping, customer)
			if err != nil && stopping.Err() != nil {
				return client.Later(time.Now()) // the job goes back to the group, and uses no try
			}
			return err
		}))
	return []worker{
		{client.Group{
			Name: "release", From: client.Beginning, Prefix: coursePrefix, Events: release.Names(), After: timeToPay,
		}, release},
		{client.Group{Name: "forget", From: client.Beginning, Prefix: departurePrefix, Events: erase.Names()}, erase},
	}
}
