package virtual

import (
	"errors"
	"testing"

	"sierradb/client"
)

// Whichever node answers after a fault, no read model and no decision passes over an acknowledged trim.
func TestTrimmedEvents(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, pick(r, 1, 3, 4)).start()
		ctx, db, rows := c.Context(), c.client("service"), newTable()
		c.must(db.WaitForCluster(ctx))
		stream := client.StreamID{ID: "order-{7}"}
		placed := client.NewEvent{Stream: stream.ID, Name: "Placed"}
		_, err := db.AppendAll(ctx, placed, placed, placed)
		c.must(err)
		_, err = db.TrimBefore(ctx, stream, pick[uint64](r, 1, 3))
		c.must(err)
		c.strike(pick(r, faults...))
		decide := func() error {
			nothing := func([]client.Event) ([]client.NewEvent, error) { return nil, nil }
			_, _, err := db.Decide(ctx, "{7}", orders, nothing)
			return err
		}
		model := rows.model(db)
		for _, call := range []func() error{
			decide, func() error { return model.Wait(ctx) }, func() error { return model.Run(ctx) },
		} {
			r.eventually(func() error {
				err := call()
				if err == nil {
					r.Errorf("a call has passed over the trimmed events")
				}
				if errors.Is(err, client.ErrIncompleteHistory) {
					return nil
				}
				return err
			})
		}
		if applied := rows.events(); len(applied) > 0 {
			r.Errorf("the read model has applied %d events", len(applied))
		}
	})
}
