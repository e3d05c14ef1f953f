package load

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/status"
)

// connect opens a connection that has caused some work at the time 0.
func connect(l *Ledger, user, name string, work uint64) *Meter {
	id := uint32(len(l.meters))
	m := l.Open(id, fmt.Sprint("10.0.0.1:", id))
	m.Admit(&access.User{Name: user}, 0)
	m.Pending.Work = work
	m.Publish(name, 0)
	return m
}

func TestBusiest(t *testing.T) {
	l := NewLedger(nil)
	for range 100 {
		connect(l, "batch", "import", 1000).Close()
		connect(l, "leaky", "", 1)
	}
	for i := range BusiestMax {
		connect(l, "shop", fmt.Sprint("web", i), 500)
	}
	got := l.Busiest(period)
	first := status.BusyClient{User: "batch", Name: "import", Host: "10.0.0.1", Work: 20_000}
	if len(got) != BusiestMax || got[0] != first || got[BusiestMax-1].User != "leaky" {
		t.Errorf("the busiest are %+v", got)
	}
	want := []status.BusyClient{{User: "leaky", Host: "10.0.0.1", Connections: 100}}
	if got := l.Busiest(2 * period); !slices.Equal(got, want) {
		t.Errorf("later, the busiest are %+v", got)
	}
}

func TestLedger_NamesTakeBoundedMemory(t *testing.T) {
	l := NewLedger(nil)
	for i := range 3 * departedMax {
		connect(l, "app", fmt.Sprint(i), 1).Close()
	}
	if got := l.Busiest(0); len(l.clients) > departedMax+1 || len(got) != 1 || got[0].User != "app" {
		t.Errorf("the ledger has %d clients, and the busiest are %+v", len(l.clients), got)
	}
	l.Busiest(period)
	l.prune(2 * period)
	if len(l.clients) > 0 {
		t.Errorf("%d clients are never forgotten", len(l.clients))
	}
}

func TestClose_RefundsWhatHasNotStarted(t *testing.T) {
	l, user := NewLedger(nil), &access.User{Name: "app", Rate: 10}
	f := func(work uint64, want actor.Instant) {
		t.Helper()
		m := l.Open(1, "")
		defer m.Close()
		m.Admit(user, 0)
		if got := m.Reserve(work, 0); got != want {
			t.Errorf("a work of %d starts at %d, want %d", work, got, want)
		}
	}
	f(30, -burst)
	f(1000, 2*actor.Second)
	f(1, 2*actor.Second)
}

// BenchmarkPublish is what the accounting costs a batch of a session.
func BenchmarkPublish(b *testing.B) {
	m := connect(NewLedger(nil), "app", "shop", 1)
	b.ReportAllocs()
	for b.Loop() {
		m.Pending.Work++
		m.Publish("shop", 0)
	}
}

func TestBusiest_NamesLimitedClientsWithLittleWork(t *testing.T) {
	l := NewLedger(nil)
	connect(l, "pool", "", 1)
	l.Open(1, "").Admit(&access.User{Name: "pool", Connections: 1}, 0)
	slow := connect(l, "slow", "", 0)
	slow.Pending = Counts{Work: 1, Delayed: actor.Second}
	slow.Publish("", 0)
	want := []status.BusyClient{
		{User: "pool", Host: "10.0.0.1", Connections: 1, IsRefused: true},
		{User: "slow", Host: "10.0.0.1", Connections: 1, IsDelayed: true},
	}
	if got := l.Busiest(period); !slices.Equal(got, want) {
		t.Errorf("the busiest are %+v", got)
	}
	for i := range BusiestMax {
		connect(l, "shop", fmt.Sprint(i), 500)
	}
	if got := l.Busiest(period); !slices.Contains(got, want[0]) {
		t.Errorf("beside busier clients, the busiest are %+v", got)
	}
	if got := l.Busiest(2 * period); len(got) > 0 {
		t.Errorf("later, the busiest are %+v", got)
	}
}

func TestSlow_KeepsTheVictimsOfABulkLoad(t *testing.T) {
	l := NewLedger(nil)
	l.AddSlow(SlowCommand{User: "shop"})
	for range 2 * SlowMax {
		l.AddSlow(SlowCommand{User: "batch"})
	}
	if got := l.Slow(); len(got) != SlowMax || got[SlowMax-1].User != "shop" || got[SlowMax-2].ID != SlowMax+2 {
		t.Errorf("the log has %+v", got)
	}
}
