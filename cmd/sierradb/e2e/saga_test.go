package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/examples/saga"
)

// TestSaga runs the saga examples of all four languages together.
func TestSaga(t *testing.T) {
	programs := buildSagaPrograms(t)
	t.Run("kills", func(t *testing.T) { sagaWithKills(t, programs) })
	t.Run("trace", func(t *testing.T) { sagaTrace(t, programs) })
}

// sagaPaths has each history with which a payment may end, and how often the bank has then charged and refunded it.
var sagaPaths = map[string][2]int{
	"Requested Charged":                      {1, 0},
	"Requested Declined":                     {0, 0},
	"Requested Expired":                      {0, 0},
	"Requested Expired ChargedLate Refunded": {1, 1},
}

// A sagaRun is a store with the saga's workers.
type sagaRun struct {
	*testing.T
	db       *client.Client
	workers  map[string]*sagaWorker // by language
	requests []uuid.UUID            // the amount of a payment is its index plus 1
}

func newSagaRun(t *testing.T, addresses string) *sagaRun {
	db, err := client.New(client.Options{Addr: addresses, Strict: true, CorrelationTag: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &sagaRun{T: t, db: db, workers: map[string]*sagaWorker{}}
}

// await waits for a condition, and fails as soon as a worker ends by itself. Its limit only ends a test that is stuck.
func (r *sagaRun) await(what string, isTrue func() bool) {
	r.Helper()
	limit, tick := time.After(10*patience), time.Tick(50*time.Millisecond)
	for !isTrue() {
		for _, w := range r.workers {
			if w.Ended(0) && w.Cmd.ProcessState.Exited() {
				r.Fatalf("the worker in %s has ended: %v", w.language, w.Cmd.ProcessState)
			}
		}
		select {
		case <-limit:
			r.Fatalf("waited in vain until %s", what)
		case <-tick:
		}
	}
}

func (r *sagaRun) newRequest() (request uuid.UUID, cents int) {
	request = uuid.New()
	r.requests = append(r.requests, request)
	return request, len(r.requests)
}

// pay requests payments in the test's own process, and repeats a request that fails.
func (r *sagaRun) pay(count int) {
	for range count {
		request, cents := r.newRequest()
		r.await("a payment is requested", func() bool {
			err := saga.Pay(r.Context(), r.db, request, cents)
			if err != nil {
				r.Logf("payment %d: %v", cents, err)
			}
			return err == nil
		})
	}
}

// payments returns the events of all payments, by stream.
func (r *sagaRun) payments() map[string][]client.Event {
	events := map[string][]client.Event{}
	for stream, err := range r.db.Streams(r.Context(), "payment-") {
		if err != nil {
			r.Fatal(err)
		}
		for e, err := range r.db.ScanStream(r.Context(), stream.ID, client.ScanOptions{}) {
			if err != nil {
				r.Fatal(err)
			}
			events[e.Stream] = append(events[e.Stream], e)
		}
	}
	return events
}

// awaitDone waits until a group has handled or parked all its events, and wants none parked.
func (r *sagaRun) awaitDone(group string) {
	r.await("the group "+group+" has handled all events", func() bool {
		s, err := r.db.GroupState(r.Context(), group)
		if s.Parked > 0 || s.Missed > 0 {
			r.Fatalf("the group %s has parked or missed events: %+v", group, s)
		}
		return err == nil && s.Lag == 0 && s.Delayed == 0 && s.Due == 0
	})
}

// seededPlan gives each amount the same plan in each run.
func seededPlan(mayHold bool) func(cents int) bankPlan {
	return func(cents int) bankPlan {
		r := rand.New(rand.NewPCG(1, uint64(cents)))
		return bankPlan{declines: r.IntN(3) == 0, postpones: r.IntN(8) == 0, holds: r.IntN(10) == 0 && mayHold}
	}
}

func sagaWithKills(t *testing.T, programs sagaPrograms) {
	c := newCluster(t)
	var addresses []string
	for i := range c.nodes {
		c.launch(t, i, filepath.Join(t.TempDir(), "data"))
		addresses = append(addresses, c.nodes[i].addr)
	}
	c.awaitWell(t)
	r := newSagaRun(t, strings.Join(addresses, ","))
	bank := startSagaBank(t, r.db, seededPlan(false))
	settings := []string{"SIERRADB=" + strings.Join(addresses, ","), "EXPIRE_MS=1000", "LEASE_MS=5000"}

	// Nobody works on timeouts yet, so these payments end as Charged or Declined however slow the machine is.
	for _, language := range sagaLanguages {
		r.workers[language] = programs.work(t, language, settings, bank, "charge", "refund")
	}
	for i, language := range sagaLanguages {
		request, cents := r.newRequest()
		programs.pay(t, language, settings, request.String(), cents)
		request, cents = r.newRequest()
		programs.pay(t, language, settings, strings.ToUpper(request.String()), cents)
		programs.pay(t, sagaLanguages[(i+1)%len(sagaLanguages)], settings, request.String(), cents)
	}
	r.pay(30)
	r.awaitDone("charge")

	// Each worker dies when the bank has just charged for it, so each language must handle a payment.
	for _, language := range sagaLanguages {
		bank.locked(func() { bank.victim = r.workers[language] })
		r.pay(25)
		r.await("the bank has charged for the worker in "+language, func() (isKilled bool) {
			bank.locked(func() { isKilled = bank.victim == nil })
			return isKilled
		})
		r.workers[language] = programs.work(t, language, settings, bank)
		bank.locked(func() { bank.plan = seededPlan(true) })
	}
	for i, node := range c.nodes {
		r.pay(25)
		node.Kill()
		r.pay(25)
		c.launchBy(t, nil, i, node.addr, node.dir)
		c.awaitWell(t)
	}
	// These kills come at any point of a worker's loop.
	for _, language := range sagaLanguages {
		r.pay(10)
		killed := r.workers[language]
		killed.Kill()
		if killed.Cmd.ProcessState.Exited() {
			t.Fatalf("the worker in %s has ended: %v", language, killed.Cmd.ProcessState)
		}
		r.workers[language] = programs.work(t, language, settings, bank)
	}
	for _, group := range []string{"charge", "expire", "refund"} {
		r.awaitDone(group)
	}
	payments := r.payments()
	bank.locked(func() { r.checkPayments(payments, bank) })
}

func (r *sagaRun) checkPayments(payments map[string][]client.Event, bank *sagaBank) {
	if len(payments) != len(r.requests) {
		r.Errorf("%d requests have made %d streams", len(r.requests), len(payments))
	}
	outcomes := map[string]int{}
	for i, request := range r.requests {
		cents, events := i+1, payments["payment-"+request.String()]
		var names []string
		for _, e := range events {
			names = append(names, e.Name)
		}
		path := strings.Join(names, " ")
		outcomes[path]++
		want, isLegal := sagaPaths[path]
		if got := [2]int{bank.charges[cents], bank.refunds[cents]}; !isLegal || got != want {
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
	r.Logf("%d payments: %v", len(r.requests), outcomes)
}

// sagaTrace has a language for each step of a payment that expires, each with the real SDK of OpenTelemetry.
func sagaTrace(t *testing.T, programs sagaPrograms) {
	address := start(t, "").addr
	r := newSagaRun(t, address)
	bank := startSagaBank(t, r.db, func(int) bankPlan { return bankPlan{holds: true} })
	settings := []string{"SIERRADB=" + address, "EXPIRE_MS=1", "SPANS=1"}
	lines := programs.pay(t, "typescript", settings, uuid.NewString(), 1)
	for _, step := range [][2]string{{"python", "expire"}, {"java", "charge"}, {"go", "refund"}} {
		w := programs.work(t, step[0], settings, bank, step[1])
		r.workers[w.language] = w
		r.await("the span of "+step[1]+" is printed", func() bool { return strings.HasSuffix(w.stdout.String(), "\n") })
		lines += w.stdout.String()
	}

	var spans []struct{ Trace, Span, Parent, Name string }
	list := "[" + strings.ReplaceAll(strings.TrimSpace(lines), "\n", ",") + "]"
	if err := json.Unmarshal([]byte(list), &spans); err != nil {
		t.Fatalf("%v in\n%s", err, lines)
	}
	names, parents, traces := map[string]string{"": "none"}, map[string]string{}, []string{}
	for _, s := range spans {
		names[s.Span] = s.Name
		parents[s.Name] = names[s.Parent]
		traces = append(traces, s.Trace)
	}
	want := map[string]string{
		"pay": "none", "process expire": "pay", "process charge": "pay", "process refund": "process charge",
	}
	if len(slices.Compact(traces)) != 1 || !maps.Equal(parents, want) {
		t.Errorf("want one trace with the parents %q, got\n%s", want, lines)
	}
}
