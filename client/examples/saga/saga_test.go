package saga_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/client/examples/saga"
)

// A fakeBank refuses 100 cents or more. At the first request, it is busy for 2 cents, and loses its reply for 3.
type fakeBank struct {
	asked map[string]bool
	kept  map[string]int
}

func (b *fakeBank) Charge(_ context.Context, key string, cents int) (ok bool, retryAt time.Time, err error) {
	isFirst := !b.asked[key]
	b.asked[key] = true
	if cents == 2 && isFirst {
		return false, time.Now(), nil
	}
	if cents < 100 {
		b.kept[key] = cents
	}
	if cents == 3 && isFirst {
		return false, time.Time{}, errors.New("the reply is lost")
	}
	return cents < 100, time.Time{}, nil
}

func (b *fakeBank) Refund(_ context.Context, key string) error {
	delete(b.kept, key)
	return nil
}

func TestSaga_BankKeepsTheMoneyOfChargedPayments(t *testing.T) {
	db, ctx := clienttest.New(t), t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	bank := &fakeBank{asked: make(map[string]bool), kept: make(map[string]int)}
	run := func(groups ...string) {
		for _, group := range groups {
			handle := saga.Handlers(db, bank)[group]
			must(db.Work(ctx, client.Worker{Group: group, Handle: handle, UntilEnd: true, Delay: time.Millisecond}))
		}
	}
	var streams []string
	request := func(amounts ...int) {
		for _, cents := range amounts {
			id := uuid.New()
			must(errors.Join(saga.Pay(ctx, db, id, cents), saga.Pay(ctx, db, id, cents)))
			streams = append(streams, "payment-"+id.String())
		}
	}
	for _, g := range saga.Groups(50*time.Millisecond, time.Hour) {
		must(db.CreateGroup(ctx, g))
	}
	request(1, 2, 3, 100)
	run("charge", "expire", "refund")
	request(4, 200)
	run("expire", "charge", "refund")

	for i, want := range []string{"Charged", "Charged", "Charged", "Declined", "Expired ChargedLate Refunded", "Expired"} {
		var names []string
		for e, err := range db.ScanStream(ctx, streams[i], client.ScanOptions{From: 1}) {
			must(err)
			names = append(names, e.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("payment %d has %q, want %q", i, got, want)
		}
	}
	if kept := slices.Sorted(maps.Values(bank.kept)); !slices.Equal(kept, []int{1, 2, 3}) {
		t.Errorf("the bank has kept %v", kept)
	}
}
