package node

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/lending"
	"sierradb/internal/base/shares"
	"sierradb/node/internal/budget"
)

// TestSubscriptionsAreRefusedBeyondTheirShare: the limit is one for all connections, and what ends makes room.
func TestSubscriptionsAreRefusedBeyondTheirShare(t *testing.T) {
	db, err := Open(t.TempDir(), Options{SegmentSize: 1 << 20, Memory: 1 << 40})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	account := func(use func(*MemoryBudget)) {
		db.runner.Quiesce()
		db.runner.Inspect(lending.MemoryBudget, func(a actor.Actor) { use(a.(*MemoryBudget)) })
	}
	o := db.node.budgetOptions()
	o.SubscriptionsMax = 45_000 // room for one subscription of 100 streams, and not for two
	account(func(m *MemoryBudget) { *m = *budget.New(o) })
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
	account(func(m *MemoryBudget) {
		if m.Lasting() != 0 {
			t.Errorf("%d bytes count after EUNSUB", m.Lasting())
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
	account(func(m *MemoryBudget) {
		if taken := o.Pool.Used(shares.Lasting); m.Lasting() != 0 || taken != 0 {
			t.Errorf("after the connection has ended, %d bytes count, and the pool has given %d", m.Lasting(), taken)
		}
	})
}
