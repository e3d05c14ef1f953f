package upgrade

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// readStore reads each event by its partition, its stream and its id, and all else that a store has. It takes the
// positions from a sample's contents. It changes nothing, so it leaves the jobs to [takeJobs].
func readStore(t *testing.T, db *client.Client, sample e2e.StoreContents) (c e2e.StoreContents) {
	t.Helper()
	ctx := t.Context()
	got := e2e.StoreContents{
		Streams: e2e.Collect(t, db.Streams(ctx, "")), First: map[string]uint64{},
		Position: sample.Position, Positions: maps.Clone(sample.Positions), Lost: sample.Lost, Jobs: sample.Jobs,
		Snapshots: sample.Snapshots, Resumed: sample.Resumed,
	}
	byStream := map[string][]client.Event{}
	for p := range client.PartitionID(storedPartitions) {
		events := e2e.Collect(t, db.ScanPartition(ctx, p, client.ScanOptions{}))
		for _, e := range events {
			if same, _, err := db.Get(ctx, e.ID); err != nil || !reflect.DeepEqual(same, e) {
				t.Errorf("%+v is read by its id as %+v, %v", e, same, err)
			}
			byStream[e.Stream] = append(byStream[e.Stream], e)
		}
		got.Events = append(got.Events, events)
	}
	got.Tagged = findByTags(t, db, slices.Concat(got.Events...))
	for _, s := range got.Streams {
		page, err := db.StreamPage(ctx, s.ID, client.ScanOptions{PartitionKey: s.PartitionKey})
		if err != nil || !reflect.DeepEqual(page.Events, byStream[s.ID]) {
			t.Errorf("stream %s has %+v, its partition %+v; %v", s.ID, page.Events, byStream[s.ID], err)
		}
		got.First[s.ID] = page.FirstVersion
	}
	got.Behind = len(idsAfter(t, db, sample.Position))
	for position := range sample.Positions {
		got.Positions[position] = idsAfter(t, db, position)
	}
	policies, err := db.Policies(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range policies {
		if p.Stream != "" {
			got.Exact = append(got.Exact, p)
		} else {
			got.Rules = append(got.Rules, p)
		}
	}
	if sample.Group != nil {
		groups, err := db.Groups(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, g := range groups {
			if strings.HasPrefix(g.Name, steeredPrefix) {
				got.Steered = append(got.Steered, readSteered(t, db, g))
			} else if len(g.Query.Items) > 0 {
				g.OnPark = "" // it changes with the upgrade of the store
				got.Filtered = append(got.Filtered, g)
			}
		}
		state, err := db.GroupState(ctx, storedGroup)
		if err != nil {
			t.Fatal(err)
		}
		got.Group = &e2e.GroupContents{Lag: state.Lag}
		for _, job := range e2e.Collect(t, db.Parked(ctx, storedGroup)) {
			got.Group.Parked = append(got.Group.Parked, job.Event)
			if job.Reason != "" {
				got.Group.Reasons = append(got.Group.Reasons, job.Cause+": "+job.Reason)
			}
		}
	}
	// The stored contents went through JSON, too.
	if err := json.Unmarshal(asJSON(t, got), &c); err != nil {
		t.Fatal(err)
	}
	return c
}

func hasCommitTimes(c e2e.StoreContents) bool {
	return slices.ContainsFunc(slices.Concat(c.Events...), func(e client.Event) bool { return !e.CommitTime.IsZero() })
}

// clearCommitTimes makes contents comparable with those that a release before 0.12.0 has read. Such a release stores
// commit times, but does not show them.
func clearCommitTimes(c e2e.StoreContents) {
	lists := slices.Clone(c.Events)
	if c.Group != nil {
		lists = append(lists, c.Group.Parked)
	}
	for _, events := range lists {
		for i := range events {
			events[i].CommitTime = time.Time{}
		}
	}
}

// idsAfter returns the ids of the events after a position. They are sorted, because events from before format 5 have no
// fixed order across buckets.
func idsAfter(t *testing.T, db *client.Client, position string) []uuid.UUID {
	t.Helper()
	ids := []uuid.UUID{}
	for _, e := range e2e.Collect(t, db.Follow(t.Context(), client.All().UntilEnd(), position)) {
		ids = append(ids, e.ID)
	}
	slices.SortFunc(ids, compareIDs)
	return ids
}

func compareIDs(a, b uuid.UUID) int { return bytes.Compare(a[:], b[:]) }

// takeJobs acknowledges all events that a group has yet to deliver, and returns their sorted ids.
func takeJobs(t *testing.T, s *e2e.Server, group string) (ids []uuid.UUID) {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	defer c.Close()
	e2e.Eventually(t, "the group "+group+" has no lag", func() bool {
		for {
			events, _ := c.Must(t, "EGREAD", group, "worker", "COUNT", "1000").Get("events")
			if len(events.Elems) == 0 {
				lag, _ := c.Must(t, "EGROUP", "STATE", group).Get("lag")
				return lag.Int == 0
			}
			acknowledge := []string{"EGACK", group}
			for _, e := range events.Elems {
				id, _ := e.Get("event_id")
				ids = append(ids, uuid.MustParse(id.Text()))
				receipt, _ := e.Get("receipt")
				acknowledge = append(acknowledge, receipt.Text())
			}
			c.Must(t, acknowledge...)
		}
	})
	slices.SortFunc(ids, compareIDs)
	return ids
}

// findByTags asks the index of each partition for each tag that the events have. Without tags it returns nil.
func findByTags(t *testing.T, db *client.Client, events []client.Event) map[string][]uuid.UUID {
	t.Helper()
	found := map[string][]uuid.UUID{}
	for _, e := range events {
		for _, tag := range e.Tags {
			found[tag] = nil
		}
	}
	if len(found) == 0 {
		return nil
	}
	for tag := range found {
		query := client.Query{Items: []client.QueryItem{{Tags: []string{tag}}}}
		for p := range client.PartitionID(storedPartitions) {
			for _, e := range e2e.Collect(t, db.ScanMatching(t.Context(), p, query, client.ScanOptions{})) {
				found[tag] = append(found[tag], e.ID)
			}
		}
	}
	return found
}

func asJSON(t *testing.T, v any) []byte {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
