package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"sierradb/client"
)

// A bankPlan says how the bank treats a payment.
type bankPlan struct {
	declines  bool
	postpones bool // the first answer is retryAt
	holds     bool // the final answer waits until the payment has expired
}

// A bankAccount is what the bank knows of one key.
type bankAccount struct {
	bankPlan
	cents                  int
	isAnswered, isRefunded bool
}

// A sagaBank repeats its first final answer for a key. A worker reaches it at its URL and the name of its language.
type sagaBank struct {
	url string
	db  *client.Client

	mu       sync.Mutex
	plan     func(cents int) bankPlan
	accounts map[string]*bankAccount // by key
	// The counts are by amount, which each payment has to itself. So they show a payment that comes with two keys.
	charges, refunds map[int]int
	victim           *sagaWorker // is killed after its next charge, before it gets the answer
}

func startSagaBank(t *testing.T, db *client.Client, plan func(cents int) bankPlan) *sagaBank {
	b := &sagaBank{db: db, plan: plan, accounts: map[string]*bankAccount{}, charges: map[int]int{}, refunds: map[int]int{}}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{language}/{call}", func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			Key   string
			Cents int
		}
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil { // a worker may be killed while it sends
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer := map[string]any{}
		if r.PathValue("call") == "refund" {
			b.refund(t, body.Key)
		} else {
			var holds bool
			answer, holds = b.charge(r.PathValue("language"), body.Key, body.Cents)
			if holds && !b.awaitExpired(r.Context(), body.Key) {
				http.Error(w, "the payment has not expired", http.StatusServiceUnavailable)
				return
			}
		}
		json.NewEncoder(w).Encode(answer)
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	b.url = s.URL
	return b
}

// locked runs a function that reads or changes the bank's fields.
func (b *sagaBank) locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *sagaBank) charge(language, key string, cents int) (answer map[string]any, holds bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.accounts[key] == nil {
		b.accounts[key] = &bankAccount{bankPlan: b.plan(cents), cents: cents}
	}
	a := b.accounts[key]
	// The other workers have to wait, so that a payment is left for the victim however slow that is.
	isReserved := b.victim != nil && b.victim.language != language
	if !a.isAnswered && (a.postpones || isReserved) {
		a.postpones = false
		return map[string]any{"retryAt": time.Now().Add(300 * time.Millisecond).UnixMilli()}, false
	}
	if !a.isAnswered && !a.declines {
		b.charges[cents]++
		if b.victim != nil {
			b.victim.Kill()
			b.victim = nil
		}
	}
	a.isAnswered = true
	return map[string]any{"ok": !a.declines}, a.holds
}

func (b *sagaBank) refund(t *testing.T, key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch a := b.accounts[key]; {
	case a == nil || !a.isAnswered || a.declines:
		t.Errorf("the bank is asked to refund %s, which it has not charged", key)
	case !a.isRefunded:
		a.isRefunded = true
		b.refunds[a.cents]++
	}
}

// awaitExpired returns false if the worker has gone, or the stream can't be read.
func (b *sagaBank) awaitExpired(ctx context.Context, stream string) bool {
	for e, err := range b.db.Follow(ctx, client.Streams(stream), client.Start) {
		if err != nil || e.Name == "Expired" {
			return err == nil
		}
	}
	return false
}
