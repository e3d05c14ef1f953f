package node

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// TestSubscriptionsAreRefusedBeyondTheirShare: the limit is one for all connections, and what ends makes room.
func TestSubscriptionsAreRefusedBeyondTheirShare(t *testing.T) {
	db, err := Open(t.TempDir(), Options{SegmentSize: 1 << 20, Memory: 1 << 40})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	account := func(use func(*subscriptionMemory)) {
		db.runner.Quiesce()
		db.runner.Inspect(event.MemoryBudget, func(a actor.Actor) { use(&a.(*MemoryBudget).subscriptions) })
	}
	account(func(m *subscriptionMemory) { m.limit = 45_000 }) // room for one subscription of 100 streams, and not for two
	large := []string{"ESUB"}
	for i := range 100 {
		large = append(large, fmt.Sprint("s", i))
	}
	first, second := connect(t, db), connect(t, db)
	id := first.subscribe(large...)
	second.send(large...)
	if v := second.next(); !strings.HasPrefix(v.Text(), "BUSY ") || !strings.Contains(v.Text(), "limits.memory") {
		t.Fatalf("beyond the limit: %s", v)
	}
	second.subscribe("EPSUB", "*") // it is in the price of a connection
	first.do("EUNSUB", id)
	account(func(m *subscriptionMemory) {
		if m.sum != 0 {
			t.Errorf("%d bytes count after EUNSUB", m.sum)
		}
	})
	connections := db.ConnectionMemory()
	connections.Set(1 << 40)
	second.send(large...)
	if v := second.next(); !strings.HasPrefix(v.Text(), "BUSY ") || !strings.Contains(v.Text(), "connections") {
		t.Fatalf("with a full pool: %s", v)
	}
	connections.Set(0)
	second.subscribe(large...)
	db.Disconnect(second.id)
	account(func(m *subscriptionMemory) {
		if m.sum != 0 || m.part.Taken() != 0 || len(m.bySession) != 0 {
			t.Errorf("%d bytes of %d sessions count after the connection has ended", m.sum, len(m.bySession))
		}
	})
}
