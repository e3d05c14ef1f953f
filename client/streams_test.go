package client_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
)

// TestStreams lists more streams than fit into a page; some share an id.
func TestStreams(t *testing.T) {
	db, err := client.New(client.Options{Addr: serve(t).addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var want []string
	for i := range 1100 {
		e := client.NewEvent{Stream: fmt.Sprintf("order-%04d", i/2), Name: "Placed"}
		if i%2 == 1 {
			e.PartitionKey = uuid.New()
		}
		want = append(want, e.Stream)
		if _, err := db.Append(t.Context(), e); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := db.Append(t.Context(), client.NewEvent{Stream: "user-1", Name: "Named"}); err != nil {
		t.Fatal(err)
	}
	var got []string
	seen := make(map[client.StreamID]bool)
	for s, err := range db.Streams(t.Context(), "order-") {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, s.ID)
		if seen[s.StreamID] || s.Version != 0 {
			t.Errorf("%+v is listed again, or has another version than 0", s)
		}
		seen[s.StreamID] = true
	}
	if !slices.Equal(got, want) {
		t.Errorf("%d streams of %d are listed", len(got), len(want))
	}
}
