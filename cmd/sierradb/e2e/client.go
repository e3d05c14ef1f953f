package e2e

import (
	"iter"
	"testing"

	"sierradb/client"
)

// Connect returns a Go client of a server, which is closed at the end of the test.
func Connect(t *testing.T, s *Server) *client.Client {
	t.Helper()
	db, err := client.New(client.Options{Addr: s.Addr})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// List returns the items of a sequence up to its first error.
func List[T any](all iter.Seq2[T, error]) ([]T, error) {
	items := []T{}
	for item, err := range all {
		if err != nil {
			return items, err
		}
		items = append(items, item)
	}
	return items, nil
}

// Collect returns the items of a sequence that must have no error.
func Collect[T any](t *testing.T, all iter.Seq2[T, error]) []T {
	t.Helper()
	items, err := List(all)
	if err != nil {
		t.Fatal(err)
	}
	return items
}
