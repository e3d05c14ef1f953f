package e2e

import (
	"context"
	"sync"
	"testing"
	"time"

	"sierradb/client"
)

// A BankPlan says how the bank treats a payment.
type BankPlan struct {
	Declines  bool
	Postpones bool // the first answer is retryAt
	Holds     bool // the final answer waits until the payment has expired
}

// A BankAccount is what the bank knows of one key.
type BankAccount struct {
	BankPlan
	cents                  int
	isAnswered, isRefunded bool
}

// A SagaBank repeats its first final answer for a key. A worker reaches it at its URL and the name of its language.
type SagaBank struct {
	URL string
	DB  *client.Client

	mu       sync.Mutex
	Plan     func(cents int) BankPlan
	Accounts map[string]*BankAccount // by key
	// The counts are by amount, which each payment has to itself. So they show a payment that comes with two keys.
	Charges, Refunds map[int]int
	Victim           *SagaWorker // is killed after its next charge, before it gets the answer
}

// Locked runs a function that reads or changes the bank's fields.
func (b *SagaBank) Locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *SagaBank) Charge(language, key string, cents int) (answer map[string]any, holds bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.Accounts[key] == nil {
		b.Accounts[key] = &BankAccount{BankPlan: b.Plan(cents), cents: cents}
	}
	a := b.Accounts[key]
	// The other workers have to wait, so that a payment is left for the victim however slow that is.
	isReserved := b.Victim != nil && b.Victim.Language != language
	if !a.isAnswered && (a.Postpones || isReserved) {
		a.Postpones = false
		return map[string]any{"retryAt": time.Now().Add(300 * time.Millisecond).UnixMilli()}, false
	}
	if !a.isAnswered && !a.Declines {
		b.Charges[cents]++
		if b.Victim != nil {
			b.Victim.Kill()
			b.Victim = nil
		}
	}
	a.isAnswered = true
	return map[string]any{"ok": !a.Declines}, a.Holds
}

func (b *SagaBank) Refund(t *testing.T, key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch a := b.Accounts[key]; {
	case a == nil || !a.isAnswered || a.Declines:
		t.Errorf("the bank is asked to refund %s, which it has not charged", key)
	case !a.isRefunded:
		a.isRefunded = true
		b.Refunds[a.cents]++
	}
}

// AwaitExpired returns false if the worker has gone, or the stream can't be read.
func (b *SagaBank) AwaitExpired(ctx context.Context, stream string) bool {
	for e, err := range b.DB.Follow(ctx, client.Streams(stream), client.Start) {
		if err != nil || e.Name == "Expired" {
			return err == nil
		}
	}
	return false
}
