package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/examples/saga"
)

// sagaPaths has each history with which a payment may end, and how often the bank has then charged and refunded it.
var sagaPaths = map[string][2]int{
	"Requested Charged":                      {1, 0},
	"Requested Declined":                     {0, 0},
	"Requested Expired":                      {0, 0},
	"Requested Expired ChargedLate Refunded": {1, 1},
}

// A SagaRun is a store with the saga's workers.
type SagaRun struct {
	*testing.T
	DB       *client.Client
	Workers  map[string]*SagaWorker // by language
	Requests []uuid.UUID            // the amount of a payment is its index plus 1
}

func NewSagaRun(t *testing.T, addresses string) *SagaRun {
	db, err := client.New(client.Options{Addr: addresses, CorrelationTag: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &SagaRun{T: t, DB: db, Workers: map[string]*SagaWorker{}}
}

// Await waits for a condition, and fails as soon as a worker ends by itself. Its limit only ends a test that is stuck.
func (r *SagaRun) Await(what string, isTrue func() bool) {
	r.Helper()
	limit, tick := time.After(10*Patience), time.Tick(50*time.Millisecond)
	for !isTrue() {
		for _, w := range r.Workers {
			if w.Ended(0) && w.Cmd.ProcessState.Exited() {
				r.Fatalf("the worker in %s has ended: %v", w.Language, w.Cmd.ProcessState)
			}
		}
		select {
		case <-limit:
			r.Fatalf("waited in vain until %s", what)
		case <-tick:
		}
	}
}

func (r *SagaRun) NewRequest() (request uuid.UUID, cents int) {
	request = uuid.New()
	r.Requests = append(r.Requests, request)
	return request, len(r.Requests)
}

// Pay requests payments in the test's own process, and repeats a request that fails.
func (r *SagaRun) Pay(count int) {
	for range count {
		request, cents := r.NewRequest()
		r.Await("a payment is requested", func() bool {
			err := saga.Pay(r.Context(), r.DB, request, cents)
			if err != nil {
				r.Logf("payment %d: %v", cents, err)
			}
			return err == nil
		})
	}
}

// Payments returns the events of all payments, by stream.
func (r *SagaRun) Payments() map[string][]client.Event {
	events := map[string][]client.Event{}
	for stream, err := range r.DB.Streams(r.Context(), "payment-") {
		if err != nil {
			r.Fatal(err)
		}
		for e, err := range r.DB.ScanStream(r.Context(), stream.ID, client.ScanOptions{}) {
			if err != nil {
				r.Fatal(err)
			}
			events[e.Stream] = append(events[e.Stream], e)
		}
	}
	return events
}

// AwaitDone waits until a group has handled or parked all its events, and wants none parked.
func (r *SagaRun) AwaitDone(group string) {
	r.Await("the group "+group+" has handled all events", func() bool {
		s, err := r.DB.GroupState(r.Context(), group)
		if s.Parked > 0 || s.Missed > 0 {
			r.Fatalf("the group %s has parked or missed events: %+v", group, s)
		}
		return err == nil && s.Lag == 0 && s.Delayed == 0 && s.Due == 0
	})
}

func (r *SagaRun) CheckPayments(payments map[string][]client.Event, bank *SagaBank) {
	if len(payments) != len(r.Requests) {
		r.Errorf("%d requests have made %d streams", len(r.Requests), len(payments))
	}
	outcomes := map[string]int{}
	for i, request := range r.Requests {
		cents, events := i+1, payments["payment-"+request.String()]
		var names []string
		for _, e := range events {
			names = append(names, e.Name)
		}
		path := strings.Join(names, " ")
		outcomes[path]++
		want, isLegal := sagaPaths[path]
		if got := [2]int{bank.Charges[cents], bank.Refunds[cents]}; !isLegal || got != want {
			r.Errorf("payment %d has ended with the events %q, %d charges and %d refunds", cents, path, got[0], got[1])
			continue
		}
		// A service in one language recognizes a request that another has stored only if both write the same bytes.
		got := fmt.Sprintf("%s %s %s", events[0].Payload, events[0].Metadata, events[0].Tags)
		const form = `{"cents":%d} {"$correlationId":"%[2]s","$causationId":"%[2]s"} [$correlation:%[2]s]`
		if want := fmt.Sprintf(form, cents, request); got != want {
			r.Errorf("payment %d is requested with %s, want %s", cents, got, want)
		}
	}
	for path := range sagaPaths {
		if outcomes[path] == 0 {
			r.Errorf("no payment has the events %q", path)
		}
	}
	r.Logf("%d payments: %v", len(r.Requests), outcomes)
}
