package index

import (
	"bytes"
	"cmp"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// An id may be stored several times. However often the table grows, a lookup finds the first event with the id in the
// partition, or in the lowest partition from there on.
func TestMemtable_FindsTheFirstOfEqualIDs(t *testing.T) {
	const partitions, ids = 3, 40
	for seed := range uint64(20) {
		r, table := actor.NewRand(seed), newMemtable(partitions, seed)
		var first [ids][partitions]Location
		for n := range int64(250) {
			id, p := r.Intn(ids), r.Intn(partitions)
			at := Location{Segment: 1 + int(n/50), Offset: 8 * (n + 1)}
			table.add(uuid.UUID{byte(id)}, event.PartitionID(p), at)
			if first[id][p] == (Location{}) {
				first[id][p] = at
			}
			id = r.Intn(ids)
			var lowest Location
			for p := partitions - 1; p >= 0; p-- {
				want := first[id][p]
				if want != (Location{}) {
					lowest = want
				}
				got, _, _ := table.find(uuid.UUID{byte(id)}, event.PartitionID(p), false)
				gotLowest, _, _ := table.find(uuid.UUID{byte(id)}, event.PartitionID(p), true)
				if got != want || gotLowest != lowest {
					t.Fatalf("seed %d: id %d is at %v in partition %d, and at %v from there on; want %v and %v",
						seed, id, got, p, gotLowest, want, lowest)
				}
			}
		}
	}
}

func TestMemtable_SortsIDsWhateverBitsTheyShare(t *testing.T) {
	for seed := range uint64(200) {
		r, table := actor.NewRand(seed), newMemtable(3, seed)
		varying := [3]int{r.Intn(16), r.Intn(16), r.Intn(16)}
		want := make([]uint32, r.Intn(300))
		for n := range want {
			id := uuid.UUID{0: 0x01, 6: 0x70, 8: 0x80}
			for _, at := range varying {
				id[at] = byte(r.Intn(4) << r.Intn(7))
			}
			table.add(id, event.PartitionID(r.Intn(3)), Location{Segment: 1, Offset: 8 * int64(n+1)})
			want[n] = uint32(n)
		}
		slices.SortStableFunc(want, func(i, j uint32) int {
			byID := bytes.Compare(table.ids[i][:], table.ids[j][:])
			return cmp.Or(byID, cmp.Compare(table.partitions[i], table.partitions[j]))
		})
		if got := table.sortedIDs(); !slices.Equal(got, want) {
			t.Fatalf("seed %d: the order is %v, want %v", seed, got, want)
		}
	}
}
