package server

import (
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// The position of a subscription to several streams makes the client ask where each of them ends.
func TestFollow_StreamsAcrossASplit(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, "", "--set", "segment.size_bytes=1048576")
	db, err := client.New(client.Options{Addr: s.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, stream := range []string{"a", "b", "a"} {
		if _, err := db.Append(t.Context(), client.NewEvent{Stream: stream, Name: "One"}); err != nil {
			t.Fatal(err)
		}
	}
	var position, rest string
	for e, err := range db.Follow(t.Context(), client.Streams("a", "b"), client.Start) {
		if err != nil {
			t.Fatal(err)
		}
		position = e.Position
		break
	}
	e2e.SplitInPlace(t, s)
	for e, err := range db.Follow(t.Context(), client.Streams("a", "b").UntilEnd(), position) {
		if err != nil {
			t.Fatal(err)
		}
		rest += e.Stream
	}
	if rest != "ba" {
		t.Errorf("after the split, the loop gets events of %q, want ba", rest)
	}
}
