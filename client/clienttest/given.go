package clienttest

import (
	"testing"
	"time"

	"sierradb/client"
)

// Given returns new events as a reader would get them, for a test of a decision without a database. It fails the test
// for an event that has an error. The default Time is the beginning of 1970.
func Given(t testing.TB, events ...client.NewEvent) []client.Event {
	t.Helper()
	stored := make([]client.Event, len(events))
	versions := make(map[string]uint64)
	for i, e := range events {
		if err := e.Err(); err != nil {
			t.Fatalf("event %d can't be appended: %v", i, err)
		}
		if e.Time.IsZero() {
			e.Time = time.UnixMilli(0).UTC()
		}
		stored[i] = client.Event{
			ID: e.ID, PartitionKey: e.PartitionKey, Sequence: uint64(i), Stream: e.Stream, Version: versions[e.Stream],
			Time: e.Time, Name: e.Name, Metadata: e.StoredMetadata(), Payload: e.Payload, Tags: e.Tags, Due: e.Due,
		}
		versions[e.Stream]++
	}
	return stored
}
