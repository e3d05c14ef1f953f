package node

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/shares"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node/internal/mount"
	"sierradb/vfs"
)

// This is the other side of the limits in memory_limits_test.go: a node that counts far more than it holds cuts off
// slow clients for nothing. The bucket of "{a}" answers nothing, so the requests of all connections are in flight.
func TestMemory_OrdinaryRequestsCauseNoShortage(t *testing.T) {
	slowtest.Skip(t)
	const depth = 3
	var packed []byte
	for n := range 100 {
		packed = fmt.Appendf(packed, "\x01a\x01E%016d\x00\x00\x00\x00\x00", n)
	}
	requests := [][]string{
		{"EMAPPEND", "PACKED", "{a}", string(packed)},
		{"EAPPEND", "a", "E", "PAYLOAD", strings.Repeat("x", 20<<10)},
		strings.Fields("EMAPPEND {a}" + strings.Repeat(" a E", 100)),
		strings.Fields("ESCAN {a}1 - + COUNT 1000"),
		strings.Fields("EPREAD * FROM LATEST COUNT 1000"),
		strings.Fields("EGET 00000000-0000-4000-8000-000000000001"),
		strings.Fields("ESTREAMS"),
		strings.Fields("ESTREAMS PREFIX cart- COUNT 1000"),
		strings.Fields("ESTREAMS PREFIX {a} AFTER {a}1 COUNT 1000"),
		strings.Fields("ESUB {a}1 FROM LATEST"),
	}
	for buckets, connections := range map[int]int{4: 250, 32: 100, 256: 30} {
		runInVirtualTime(t, fmt.Sprint(buckets, " buckets"), func(t *testing.T) {
			memory := max(shares.MemoryMin, int64(buckets)*12<<20) // with less, the node would raise its limit
			o := Options{Buckets: buckets, Partitions: buckets, Memory: memory, JournalSize: -1}
			db, err := OpenContext(mount.With(t.Context(), vfs.NewMem(vfs.MemOptions{})), t.TempDir(), o)
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			var clients []*talker
			for range connections {
				clients = append(clients, connect(t, db))
			}
			for n := range 20 {
				clients[0].do("EAPPEND", fmt.Sprint("cart-", n), "E")
				clients[0].do("EAPPEND", fmt.Sprint("{a}", n), "E")
			}
			for _, words := range requests {
				request, before := strings.Join(words, " "), restingHeap()
				free := stickBucket(db, event.BucketID(route.PartitionOf(route.KeyOf("a"), buckets)))
				for _, c := range clients {
					db.Input(c.id, bytes.Repeat(resp3.AppendCommand(nil, words...), depth))
				}
				grown, lent := restingHeap()-before, counted(db, (*MemoryBudget).Sum)
				budget := counted(db, func(m *MemoryBudget) int64 { return m.State().Budget })
				if lent > budget/2 { // a quarter of the budget is not lent for pipelines
					t.Errorf("%.40q: %d MiB of %d are lent, for %d MiB of heap", request, lent>>20, budget>>20, grown>>20)
				}
				free()
				for _, c := range slices.Repeat(clients, depth) {
					if v := c.reply(); v.IsError() {
						t.Fatalf("%.40q: %s", request, v.Text())
					}
				}
			}
		})
	}
}
