package upgrade

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

const (
	storedPartitions = 4
	storedGroup      = "billing"
)

// TestStores opens the stores that a release has written, and wants all that the release itself read of them.
func TestStores(t *testing.T) {
	for _, name := range []string{"format2", "format3", "format4", "format5", "format6", "format7"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, want := e2e.UnpackStore(t, name)
			wantWhole(t, dir, want)
		})
	}
	t.Run("format4 after a power cut", func(t *testing.T) {
		dir, want := e2e.UnpackStore(t, "format4")
		eraseUnsynced(t, dir, want)
		wantWhole(t, dir, want)
	})
	for _, c := range []struct{ name, from string }{
		{"format5", "backup"}, {"format6", "backup"}, {"format6", "archive"}, {"format7", "backup"},
		{"format7", "archive"},
	} {
		t.Run(c.name+" from its "+c.from, func(t *testing.T) {
			t.Parallel()
			dir, want := e2e.UnpackStore(t, c.name)
			from, restored := beside(dir, c.from), filepath.Join(t.TempDir(), "data")
			e2e.WantTool(t, 0, "no corruption", "verify", "--dir", from)
			e2e.WantTool(t, 0, "copied", "restore", from, restored)
			wantWhole(t, restored, want)
		})
	}
}

// beside returns where a zip file has the backup or the archive of its data directory.
func beside(dir, name string) string { return filepath.Join(filepath.Dir(dir), name) }

// eraseUnsynced zeroes the payloads in the segments that the journal has, too: those writes were never synced there.
func eraseUnsynced(t *testing.T, dir string, want e2e.StoreContents) {
	t.Helper()
	journal := readFile(t, filepath.Join(dir, "journal"))
	segments, _ := filepath.Glob(filepath.Join(dir, "buckets", "*", "*.seg"))
	erased := 0
	for _, name := range segments {
		b := readFile(t, name)
		for _, events := range want.Events {
			for _, e := range events {
				if at := bytes.Index(b, e.Payload); len(e.Payload) > 0 && at >= 0 &&
					bytes.Contains(journal, e.Payload) {
					clear(b[at:][:len(e.Payload)])
					erased++
				}
			}
		}
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if erased == 0 {
		t.Fatal("the journal has no event")
	}
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// wantWhole verifies a store, reads it with a server, appends to each stream, and verifies it again.
func wantWhole(t *testing.T, dir string, want e2e.StoreContents) {
	t.Helper()
	e2e.WantTool(t, 0, "no corruption", "verify", "--dir", dir)
	s := e2e.Start(t, dir, storeSettings(t)...)
	db := e2e.Connect(t, s)
	if got := readStore(t, db, want.Position, want.Group != nil); !reflect.DeepEqual(got, want) {
		t.Errorf("the store has\n%s\nwant\n%s", asJSON(t, got), asJSON(t, want))
	}
	for _, stream := range want.Streams {
		_, err := db.Append(t.Context(), client.NewEvent{
			Stream: stream.ID, PartitionKey: stream.PartitionKey, Name: "Later",
			Expected: client.Exactly(stream.Version),
		})
		if err != nil {
			t.Errorf("append to %s: %v", stream.ID, err)
		}
	}
	s.Stop(t)
	e2e.WantTool(t, 0, "no corruption", "verify", "--dir", dir)
}

// storeSettings are those of the servers that write and read the stores.
func storeSettings(t *testing.T) []string {
	return []string{"--cluster-address", e2e.FreeAddr(t), "--set", "segment.size_bytes=8KiB", "--set", "bucket.count=2",
		"--set", fmt.Sprint("partition.count=", storedPartitions), "--set", "journal.size_bytes=256KiB"}
}

// readStore reads each event by its partition, its stream and its id, and all else that a store has.
func readStore(t *testing.T, db *client.Client, position string, hasGroup bool) (c e2e.StoreContents) {
	t.Helper()
	ctx := t.Context()
	got := e2e.StoreContents{Streams: e2e.Collect(t, db.Streams(ctx, "")), First: map[string]uint64{},
		Position: position}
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
	got.Behind = len(e2e.Collect(t, db.Follow(ctx, client.All().UntilEnd(), position)))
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
	if hasGroup {
		groups, err := db.Groups(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, g := range groups {
			if len(g.Query.Items) > 0 {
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
