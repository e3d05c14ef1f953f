// Package saga has a payment that is charged, declined, or expired and perhaps refunded. The program in
// client/clientotel/examples/saga runs it.
package saga

import (
	"context"
	"encoding/json"
	"fmt"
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

// Pay requests a payment.
func Pay(ctx context.Context, db *client.Client, request uuid.UUID, cents int) error {
	_, err := db.OnceForRequest(request).Commit(ctx, client.NewEvent{
		Stream: "payment-" + request.String(), Name: "Requested", Payload: fmt.Appendf(nil, `{"cents":%d}`, cents),
	})
	return err
}

// Groups returns the groups of the saga. A payment expires after the first duration, and a lease after the second.
func Groups(after, timeout time.Duration) []client.Group {
	return []client.Group{
		{Name: "charge", Prefix: "payment-", Events: []string{"Requested"}, Timeout: timeout}, // the outbox
		{Name: "expire", Prefix: "payment-", Events: []string{"Requested"}, Timeout: timeout, After: after},
		{Name: "refund", Prefix: "payment-", Events: []string{"ChargedLate"}, Timeout: timeout},
	}
}

var lastName = client.Aggregate[string]{Evolve: func(_ string, e client.Event) (string, error) { return e.Name, nil }}

func settle(ctx context.Context, db *client.Client, job client.Job, next map[string]string) error {
	_, err := client.DecideAggregate(ctx, db.Once(job), client.StreamID{ID: job.Stream}, lastName,
		func(last string) ([]client.NewEvent, error) {
			if next[last] == "" {
				return nil, nil
			}
			return []client.NewEvent{{Stream: job.Stream, Name: next[last]}}, nil
		})
	return err
}

// Handlers returns the handler of each group.
func Handlers(db *client.Client, bank Bank) map[string]func(context.Context, client.Job) error {
	return map[string]func(context.Context, client.Job) error{
		"charge": func(ctx context.Context, job client.Job) error { // also after Expired: an earlier try may have charged
			var data struct{ Cents int }
			if err := json.Unmarshal(job.Payload, &data); err != nil {
				return err
			}
			switch ok, retryAt, err := bank.Charge(ctx, job.Stream, data.Cents); {
			case err != nil:
				return err
			case !retryAt.IsZero():
				return client.Later(retryAt)
			case ok:
				return settle(ctx, db, job, map[string]string{"Requested": "Charged", "Expired": "ChargedLate"})
			}
			return settle(ctx, db, job, map[string]string{"Requested": "Declined"})
		},
		"expire": func(ctx context.Context, job client.Job) error { // nothing to cancel: it looks at the state
			return settle(ctx, db, job, map[string]string{"Requested": "Expired"})
		},
		"refund": func(ctx context.Context, job client.Job) error {
			if err := bank.Refund(ctx, job.Stream); err != nil {
				return err
			}
			return settle(ctx, db, job, map[string]string{"ChargedLate": "Refunded"})
		},
	}
}
