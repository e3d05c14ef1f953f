package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
)

// runInGroup does a step of the shared cases that is about consumer groups.
func (s *caseStep) runInGroup(t *testing.T, db *client.Client) (any, error) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	switch s.Do {
	case "upgrade":
		_, err := db.Do(ctx, "ECLUSTER", "UPGRADE")
		return nil, err
	case "create_group":
		return nil, db.CreateGroup(ctx, client.Group{Name: "g", Tries: 1, Timeout: time.Hour})
	case "groups":
		groups, err := db.Groups(ctx)
		lines := []string{}
		for _, g := range groups {
			lines = append(lines,
				fmt.Sprintf("%s/%s/%s/%d/%d", g.Name, g.Prefix, strings.Join(g.Events, "+"), g.Timeout.Milliseconds(), g.Tries))
		}
		return lines, err
	case "update_group":
		return nil, db.UpdateGroup(ctx, "g", 0, s.Tries)
	case "drop_group":
		return nil, db.DropGroup(ctx, "g")
	case "group_position":
		var err error
		s.kept[s.Keep], err = db.GroupPosition(ctx, "g")
		return nil, err
	case "work", "fail":
		var versions []uint64
		err := db.Work(ctx, client.Worker{Group: "g", Handle: func(_ context.Context, j client.Job) error {
			versions = append(versions, j.Version)
			if len(versions) == s.Count {
				stop()
			}
			if s.Do == "work" {
				return nil
			}
			return errors.New(j.Name)
		}})
		if errors.Is(err, context.Canceled) {
			err = nil
		}
		return versions, err
	case "parked":
		jobs, err := list(db.Parked(ctx, "g"))
		lines := []string{}
		for _, j := range jobs {
			lines = append(lines, fmt.Sprintf("%d/%d/%s/%s", j.Version, j.Tries, j.Cause, j.Reason))
		}
		return lines, err
	case "replay", "discard":
		all, some := db.Replay, db.ReplayEvents
		if s.Do == "discard" {
			all, some = db.DiscardAll, db.DiscardEvents
		}
		if s.Versions == nil && s.Receipts == nil {
			return all(ctx, "g")
		}
		for _, j := range collect(t, db.Parked(ctx, "g")) {
			if slices.Contains(s.Versions, j.Version) {
				s.Receipts = append(s.Receipts, j.Receipt)
			}
		}
		return some(ctx, "g", s.Receipts...)
	case "group_state":
		state, err := db.GroupState(ctx, "g")
		return map[string]uint64{"lag": state.Lag, "missed": state.Missed, "parked": state.Parked}, err
	}
	t.Fatalf("this test does not know how to do %q", s.Do)
	return nil, nil
}
