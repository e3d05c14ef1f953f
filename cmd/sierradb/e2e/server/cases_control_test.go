package server

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sierradb/client"
)

// controlGroup does a step of the shared cases that operates a running group.
func (s *caseStep) controlGroup(t *testing.T, db *client.Client) (any, error) {
	ctx := t.Context()
	switch s.Do {
	case "update_group":
		u := client.GroupUpdate{Tries: s.Tries, OnPark: client.OnPark(s.OnPark)}
		if s.AfterMillis != nil {
			u.After = new(time.Duration(*s.AfterMillis) * time.Millisecond)
		}
		return nil, db.UpdateGroupWith(ctx, "g", u)
	case "move_group":
		m := client.GroupMove{From: cmp.Or(s.position(t, s.After), client.Beginning), Again: s.Again, Discard: s.Discard}
		if s.Since != nil {
			m.From = client.Since(time.UnixMilli(*s.Since))
		}
		if !s.DryRun {
			return nil, db.MoveGroup(ctx, "g", m)
		}
		effect, err := db.DryRunMove(ctx, "g", m)
		return []any{effect.Repeated, effect.Skipped, effect.Parked, effect.More}, err
	case "job_state":
		j, err := db.JobState(ctx, "g", s.ID)
		return fmt.Sprintf("%s/%s/%d/%s/%s", j.State, j.Why, j.Tries, j.Cause, j.Run), err
	case "pause_group":
		if s.Until != nil {
			return nil, db.PauseGroupUntil(ctx, "g", time.UnixMilli(*s.Until))
		}
		if s.ForMillis != 0 {
			return nil, db.PauseGroupFor(ctx, "g", time.Duration(s.ForMillis)*time.Millisecond)
		}
		return nil, db.PauseGroup(ctx, "g")
	case "resume_group":
		return nil, db.ResumeGroup(ctx, "g")
	case "group_control":
		return s.describeControl(t, db)
	}
	t.Fatalf("this test does not know how to do %q", s.Do)
	return nil, nil
}

func (s *caseStep) describeControl(t *testing.T, db *client.Client) (any, error) {
	state, stateErr := db.GroupState(t.Context(), "g")
	groups, err := db.Groups(t.Context())
	if err := errors.Join(stateErr, err); err != nil {
		return nil, err
	}
	if groups[0].GroupPause != state.GroupPause || s.Until != nil && state.PausedUntil.UnixMilli() != *s.Until {
		t.Errorf("the list has %+v, and the state %+v", groups[0].GroupPause, state.GroupPause)
	}
	pause := "running"
	if state.Paused && state.PausedUntil.IsZero() {
		pause = "paused"
	} else if state.Paused {
		pause = "timed"
	}
	return fmt.Sprintf("%s/%d/%s", strings.ToLower(string(groups[0].OnPark)), state.Held, pause), nil
}
