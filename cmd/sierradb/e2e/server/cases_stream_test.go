package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// decideStream does the step decide_stream of the shared cases.
func (s *caseStep) decideStream(t *testing.T, db *client.Client, key uuid.UUID) (any, error) {
	ctx, stream := t.Context(), client.StreamID{ID: string(*s.Stream), PartitionKey: key}
	d := &caseDecider{caseStep: s, ctx: ctx}
	switch view := s.ownView(); {
	case view != nil && s.Aggregate != nil:
		return d.result(client.DecideAggregate(ctx, view, stream, s.counter(), d.byCount))
	case view != nil:
		return d.result(view.DecideStream(ctx, stream, d.byEvents))
	case s.Aggregate != nil:
		return d.result(client.DecideAggregate(ctx, db, stream, s.counter(), d.byCount))
	}
	return d.plainResult(db.DecideStream(ctx, stream, d.byEvents))
}

// load does the step of that name.
func (s *caseStep) load(t *testing.T, db *client.Client, key uuid.UUID) (any, error) {
	stream := client.StreamID{ID: string(*s.Stream), PartitionKey: key}
	loaded, err := client.Load(t.Context(), db, stream, s.counter())
	result := map[string]any{"state": loaded.State, "version": nil}
	if loaded.Found {
		result["version"] = loaded.Version
	}
	return result, err
}

// keepCommitTime does the step commit_time.
func (s *caseStep) keepCommitTime(t *testing.T, db *client.Client) error {
	page, err := db.StreamPage(t.Context(), string(*s.Stream), client.ScanOptions{Backwards: true, Limit: 1})
	if err != nil {
		return err
	}
	at := page.Events[0].CommitTime
	s.times[s.Keep] = at
	e2e.Eventually(t, "the clock has moved on", func() bool { return time.Since(at) >= 2*time.Millisecond })
	return nil
}

type caseAggregate struct {
	client.Snapshots
	AllowDeleted   bool `json:"allow_deleted"`
	TrustSnapshots bool `json:"trust_snapshots"`
	At             *uint64
	AtTime         any `json:"at_time"`
}

// counter returns an aggregate whose state is the number of its events.
func (s *caseStep) counter() client.Aggregate[int] {
	a := s.Aggregate
	evolve := func(count int, _ client.Event) (int, error) { return count + 1, nil }
	counter := client.Aggregate[int]{Evolve: evolve, Snapshots: a.Snapshots, AllowDeleted: a.AllowDeleted}
	counter.TrustSnapshots = a.TrustSnapshots
	switch at := a.AtTime.(type) {
	case float64:
		return counter.AtTime(time.UnixMilli(int64(at)))
	case string:
		return counter.AtTime(s.times[at])
	}
	if a.At != nil {
		return counter.At(*a.At)
	}
	return counter
}

func TestCases_Recipes(t *testing.T) {
	slowtest.Skip(t)
	want, err := os.ReadFile("../../../../clients/cases/recipes.txt")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "recipes")
	if err := e2e.Build(program, "sierradb/client/examples/recipes"); err != nil {
		t.Fatal(err)
	}
	got, err := exec.CommandContext(t.Context(), program, "-address", e2e.Start(t, "").Addr).CombinedOutput()
	if err != nil || string(got) != string(want) {
		t.Errorf("the program prints\n%s%v\nwant\n%s", got, err, want)
	}
}
