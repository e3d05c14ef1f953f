package e2e

import (
	"path/filepath"
	"testing"

	"sierradb/client"
)

// splitInPlace gives a server 32 buckets, and starts it again at its address.
func splitInPlace(t *testing.T, old *server) *server {
	old.stop(t)
	to := filepath.Join(t.TempDir(), "split")
	wantTool(t, 0, "", "restore", "--set", "bucket.count=32", old.dir, to)
	s := launchAt(t, old.addr, to, old.args...)
	s.await(t)
	return s
}

// The position of a subscription to several streams makes the client ask where each of them ends.
func TestFollow_StreamsAcrossASplit(t *testing.T) {
	t.Parallel()
	s := start(t, "", "--set", "segment.size_bytes=1048576")
	db, err := client.New(client.Options{Addr: s.addr})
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
	splitInPlace(t, s)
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
