package event

import (
	"math/rand/v2"
	"testing"
)

func TestDuplicateID(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random := rand.New(source)
	for count := 2; count < 2*filteredMax; count++ {
		events := make([]NewEvent, count, count+2)
		for i := range events {
			source.Read(events[i].ID[:])
		}
		events = append(events, NewEvent{}, NewEvent{}) // the server has yet to give them ids
		if id, found := DuplicateID(events); found {
			t.Fatalf("%s counts as a duplicate among %d different ids", id, count)
		}
		places := random.Perm(count)
		events[places[0]].ID = events[places[1]].ID
		if id, found := DuplicateID(events); !found || id != events[places[0]].ID {
			t.Fatalf("events %v of %d have the same id, got %s and %v", places[:2], count, id, found)
		}
	}
	if _, found := DuplicateID([]NewEvent{{GivenID: true}, {}, {GivenID: true}}); !found {
		t.Error("an id of zeros is given twice, and not found")
	}
}
