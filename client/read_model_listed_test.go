package client_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/internal/health"
)

func TestReadModel_IsListedWithTheEventOnWhichItIsStuck(t *testing.T) {
	testModel(t, func(t *modelTest) {
		var poison string
		for _, name := range []string{"Placed", "Paid", "Poison", "Shipped"} {
			placed, err := t.db.Append(t.Context(), client.NewEvent{Stream: "order-1", Name: name})
			t.ok(err)
			if name == "Poison" {
				poison = placed.ID.String()
			}
		}
		model, err := client.NewReadModel(t.db, "sales", client.SQL(t.pool), sqlProjection{
			IgnoreForgotten: true,
			Apply: func(_ context.Context, _ *sql.Tx, e client.Event) error {
				if e.Name == "Poison" {
					return errors.New("no such customer")
				}
				return nil
			},
		})
		t.ok(err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		ended := make(chan error)
		go func() { ended <- model.Run(ctx) }()
		for _, wait := range []time.Duration{15 * time.Second, 500 * time.Millisecond, time.Second, 20 * time.Second} {
			<-time.After(wait) // in virtual time, and at several moments of its tries
			reply, err := t.db.Do(t.Context(), "ECLUSTER", "READERS")
			t.ok(err)
			got := health.ReadersIn(reply)
			if len(got) != 1 || got[0].Name != "sales" || !got[0].IsStuck || got[0].EventID != poison || got[0].Lag != 2 {
				t.Errorf("the readers are %+v, want sales stuck at %s", got, poison)
			} else if want := "*errors.errorString"; got[0].Failure.Code != "STUCK" || got[0].Failure.Error != want {
				t.Errorf("the failure is %+v, want %s without its text", got[0].Failure, want)
			}
		}
		<-ended
	})
}
