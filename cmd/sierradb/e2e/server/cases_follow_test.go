package server

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// TestCases_Positions runs the shared cases that compare two positions.
func TestCases_Positions(t *testing.T) {
	type comparison struct {
		Name, Reader, Wanted, Fails string
		Gives                       json.RawMessage
	}
	for _, c := range readCases[comparison](t, "positions.json") {
		step := caseStep{Gives: c.Gives, Fails: c.Fails}
		if wrong := step.judge(client.Reached(c.Reader, c.Wanted)); wrong != "" {
			t.Errorf("%s: %s", c.Name, wrong)
		}
	}
}

// selection returns what a step follows, and from which position.
func (s *caseStep) selection(t *testing.T) (what client.Selection, after string) {
	key, _ := uuid.Parse(s.Key)
	switch {
	case s.Stream != nil:
		what = client.KeyedStreams(client.StreamID{ID: string(*s.Stream), PartitionKey: key})
	case s.Streams != nil:
		var streams []client.StreamID
		for _, id := range s.Streams {
			streams = append(streams, client.StreamID{ID: id, PartitionKey: key})
		}
		what = client.KeyedStreams(streams...)
	case s.Partition != nil:
		what = client.Partitions(*s.Partition)
	}
	if s.Prefix != "" {
		what = what.Prefix(s.Prefix)
	}
	if s.Names != nil {
		what = what.Events(s.Names...)
	}
	if s.Query != nil {
		what = what.Query(*s.Query)
	}
	if s.Limit == 0 {
		what = what.UntilEnd()
	}
	if s.Since != nil {
		return what, client.Since(time.UnixMilli(*s.Since))
	}
	return what, s.position(t, s.After)
}

// follow does the step of that name.
func (s *caseStep) follow(t *testing.T, db *client.Client) (events []client.Event, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*e2e.Patience)
	defer cancel()
	what, after := s.selection(t)
	store := func(position string) error {
		s.kept[s.Keep] = position
		return nil
	}
	for e, err := range db.Follow(ctx, s.withOnLost(what).OnPassed(store), after) {
		if err != nil {
			return events, err
		}
		events, s.kept[s.Keep] = append(events, e), e.Position
		if len(events) == 1 {
			s.steps(t, s.Meanwhile)
		}
		if len(events) == s.Limit {
			break
		}
	}
	return events, nil
}

// pages does the step of that name.
func (s *caseStep) pages(t *testing.T, db *client.Client) (any, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*e2e.Patience)
	defer cancel()
	what, after := s.selection(t)
	var events []client.Event
	for page, err := range db.Pages(ctx, s.withOnLost(what), after) {
		if err != nil {
			return nil, err
		}
		if len(page.Events) > 0 && len(events) == 0 {
			s.steps(t, s.Meanwhile)
		}
		events, s.kept[s.Keep] = append(events, page.Events...), page.Position
		if s.Limit > 0 && len(events) >= s.Limit {
			break
		}
	}
	if s.Count == nil {
		return events, nil
	}
	ids := map[uuid.UUID]bool{}
	for _, e := range events {
		ids[e.ID] = true
	}
	if len(events) != *s.Count || len(ids) != *s.Count {
		t.Errorf("got %d events with %d ids, want %d", len(events), len(ids), *s.Count)
	}
	return nil, nil
}
