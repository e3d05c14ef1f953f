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
		g := client.Group{Name: "g", Tries: max(s.Tries, 1), Timeout: time.Hour, From: s.kept[s.After]}
		if s.Query != nil {
			g.Query = *s.Query
		}
		return nil, db.CreateGroup(ctx, g)
	case "group_query":
		groups, err := db.Groups(ctx)
		if err != nil {
			return nil, err
		}
		lines := []string{strings.Join(groups[0].Query.Prefixes, "+")}
		for _, item := range groups[0].Query.Items {
			lines = append(lines, strings.Join(item.Names, "+")+"/"+strings.Join(item.Tags, "+"))
		}
		return lines, nil
	case "update_filter":
		return nil, db.UpdateGroupFilter(ctx, "g", *s.Query)
	case "refilter":
		var err error
		s.kept[s.Keep], err = client.Refilter(s.kept[s.After])
		return nil, err
	case "pending":
		events, err := list(db.Pending(ctx, "g"))
		lines := []string{}
		for _, e := range events {
			lines = append(lines, fmt.Sprintf("%d/%s/%s/%.0f/%d/%s/%s", e.Version, e.State, e.Consumer, e.Due.Hours(),
				e.Tries, e.Cause, e.Reason))
		}
		return lines, err
	case "retry":
		if s.Versions == nil && s.Receipts == nil {
			return db.RetryAll(ctx, "g")
		}
		for _, e := range collect(t, db.Pending(ctx, "g")) {
			if slices.Contains(s.Versions, e.Version) {
				s.Receipts = append(s.Receipts, e.Receipt)
			}
		}
		return db.RetryEvents(ctx, "g", s.Receipts...)
	case "consumers":
		consumers, err := db.GroupConsumers(ctx, "g")
		lines := []string{}
		for _, c := range consumers {
			lines = append(lines, fmt.Sprintf("%s/%d/%.0f", c.Name, c.Pending, c.Idle.Hours()))
		}
		return lines, err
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
		delay := time.Duration(s.Delay) * time.Millisecond
		err := db.Work(ctx, client.Worker{Group: "g", Delay: delay, Handle: func(_ context.Context, j client.Job) error {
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
