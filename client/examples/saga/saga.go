// Package saga has a payment that is charged, declined, or expired and perhaps refunded. The program in
// client/clientotel/examples/saga runs it.
package saga

import (
	"context"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

// A Bank must repeat its first final answer for a key, also a refusal, because every handler may run twice.
type Bank interface {
	// Charge has no final answer yet if retryAt is not zero.
	Charge(ctx context.Context, key string, cents int) (ok bool, retryAt time.Time, err error)
	Refund(ctx context.Context, key string) error
}

type amount struct {
	Cents int `json:"cents"`
}

// An outcome is an event type without data.
type outcome = client.EventType[struct{}]

var (
	requested   = client.EventType[amount]{Name: "Requested"}
	charged     = outcome{Name: "Charged"}
	declined    = outcome{Name: "Declined"}
	expired     = outcome{Name: "Expired"}
	chargedLate = outcome{Name: "ChargedLate"}
	refunded    = outcome{Name: "Refunded"}
)

// Pay requests a payment.
func Pay(ctx context.Context, db *client.Client, request uuid.UUID, cents int) error {
	_, err := db.OnceForRequest(request).Commit(ctx, requested.New("payment-"+request.String(), amount{cents}))
	return err
}

// Groups returns the groups of the saga. A payment expires after the first duration, and a lease after the second.
func Groups(after, timeout time.Duration) []client.Group {
	group := func(name, event string, after time.Duration) client.Group {
		return client.Group{
			Name: name, From: client.Beginning, Prefix: "payment-", Events: []string{event}, Timeout: timeout, After: after,
		}
	}
	return []client.Group{
		group("charge", requested.Name, 0), // the outbox
		group("expire", requested.Name, after),
		group("refund", chargedLate.Name, 0),
	}
}

var lastName = client.Aggregate[string]{Evolve: func(_ string, e client.Event) (string, error) { return e.Name, nil }}

// settle appends the outcome that follows the last event of the payment, if there is one.
func settle(ctx context.Context, db *client.Client, job client.Job, next map[string]outcome) error {
	_, err := client.DecideAggregate(ctx, db.Once(job), client.StreamID{ID: job.Stream}, lastName,
		func(last string) ([]client.NewEvent, error) {
			if result, ok := next[last]; ok {
				return []client.NewEvent{result.New(job.Stream, struct{}{})}, nil
			}
			return nil, nil
		})
	return err
}

// Handlers returns the handler of each group.
func Handlers(db *client.Client, bank Bank) map[string]func(context.Context, client.Job) error {
	// charge also runs after Expired, because an earlier try may have charged.
	charge := func(ctx context.Context, job client.Job, e client.Typed[amount]) error {
		switch ok, retryAt, err := bank.Charge(ctx, e.Stream, e.Data.Cents); {
		case err != nil:
			return err
		case !retryAt.IsZero():
			return client.Later(retryAt)
		case ok:
			return settle(ctx, db, job, map[string]outcome{requested.Name: charged, expired.Name: chargedLate})
		}
		return settle(ctx, db, job, map[string]outcome{requested.Name: declined})
	}
	// Nothing cancels the timeout, because expire looks at the state.
	expire := func(ctx context.Context, job client.Job, _ client.Typed[amount]) error {
		return settle(ctx, db, job, map[string]outcome{requested.Name: expired})
	}
	refund := func(ctx context.Context, job client.Job, e client.Typed[struct{}]) error {
		if err := bank.Refund(ctx, e.Stream); err != nil {
			return err
		}
		return settle(ctx, db, job, map[string]outcome{chargedLate.Name: refunded})
	}
	return map[string]func(context.Context, client.Job) error{
		"charge": client.NewHandler(client.On(requested, charge)).Handle,
		"expire": client.NewHandler(client.On(requested, expire)).Handle,
		"refund": client.NewHandler(client.On(chargedLate, refund)).Handle,
	}
}
