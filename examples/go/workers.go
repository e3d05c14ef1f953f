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

// workers returns the workers of the service.
func workers(db *client.Client, timeToPay time.Duration) []worker {
	// The group delivers each reservation after the time to pay. Nothing cancels that: the decision looks at the state.
	release := client.NewHandler(
		client.On(seatReserved, func(ctx context.Context, job client.Job, e client.Typed[booking]) error {
			decide := func(c course) ([]client.NewEvent, error) { return c.release(e.Data.Reservation) }
			_, err := client.DecideAggregate(ctx, db.Once(job), client.StreamID{ID: e.Stream}, courses, decide)
			return err
		}))
	erase := client.NewHandler(
		client.On(customerLeft, func(ctx context.Context, job client.Job, e client.Typed[struct{}]) error {
			customer := client.StreamID{ID: customerPrefix + strings.TrimPrefix(e.Stream, departurePrefix)}
			position, err := db.BeginForget(ctx, customer)
			if err != nil {
				return err
			}
			_, err = db.Once(job).Commit(ctx, customerErased.New(e.Stream, erasure{position}))
			return err
		}))
	// The proof waits for every node. It has a group of its own, so that a node that is down holds up no erasure.
	prove := client.NewHandler(
		client.On(customerErased, func(ctx context.Context, _ client.Job, e client.Typed[erasure]) error {
			isProved, err := db.IsForgotten(ctx, e.Data.Position)
			if err != nil || isProved {
				return err
			}
			return client.Later(time.Now().Add(2 * time.Second))
		}))
	return []worker{
		{client.Group{
			Name: "release", From: client.Beginning, Prefix: coursePrefix, Events: release.Names(), After: timeToPay,
		}, release},
		{client.Group{Name: "forget", From: client.Beginning, Prefix: departurePrefix, Events: erase.Names()}, erase},
		{client.Group{Name: "prove", From: client.Beginning, Prefix: departurePrefix, Events: prove.Names()}, prove},
	}
}
