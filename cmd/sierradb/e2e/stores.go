package e2e

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
)

// StoreContents is all that clients can read of a store of testdata/stores.
type StoreContents struct {
	Events   [][]client.Event // by partition
	Streams  []client.ListedStream
	First    map[string]uint64 // the first version that is kept, by stream
	Rules    []client.ListedPolicy
	Tagged   map[string][]uuid.UUID // the events that a filter finds, by tag
	Group    *GroupContents
	Exact    []client.ListedPolicy // the retention policies for single streams
	Filtered []client.Group        // the groups whose filters need format 6
	// Position is one that the release gave to a consumer of all events, and Behind the number of events after it.
	Position string
	Behind   int

	// Only newer samples have the other fields.
	Positions map[string][]uuid.UUID // further positions, each with the sorted ids of the events after it
	Lost      string                 // a position behind events that a restore has lost
	Jobs      []uuid.UUID            // the sorted ids of the events that the group has yet to deliver

	// Only samples of format 8 have these.
	Snapshots string              // a stream whose only snapshot was erased, so that it refuses the next one
	Steered   []SteeredGroup      // the groups of the streams job-*
	Resumed   map[string][]string // what each of them delivers after a RESUME and a REPLAY
}

// A SteeredGroup is paused, was moved, holds streams, or waits for due times.
type SteeredGroup struct {
	Group  client.Group
	Held   uint64
	States []string // of all events of its streams
}

type GroupContents struct {
	Lag     uint64
	Parked  []client.Event
	Reasons []string // of the parked events that have one, each after its cause
}

// UnpackStore unpacks a sample of testdata/stores, and returns its directory data. A cluster has its nodes beside that.
func UnpackStore(t *testing.T, name string) (dir string, want StoreContents) {
	t.Helper()
	archive, err := zip.OpenReader("../testdata/stores/" + name + ".zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	dir = t.TempDir()
	text, err := fs.ReadFile(archive, "contents.json")
	if err := errors.Join(err, json.Unmarshal(text, &want), os.CopyFS(dir, archive)); err != nil {
		t.Fatal(err)
	}
	// The ports of the other nodes may belong to anybody by now.
	names, _ := filepath.Glob(filepath.Join(dir, "*", "peers.json"))
	for _, name := range names {
		peers, err := os.ReadFile(name)
		peers = regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAll(peers, []byte(FreeAddr(t)))
		if err := errors.Join(err, os.WriteFile(name, peers, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "data"), want
}
