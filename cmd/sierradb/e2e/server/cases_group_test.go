package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// runInGroup does a step of the shared cases that is about consumer groups.
func (s *caseStep) runInGroup(t *testing.T, db *client.Client) (any, error) {
	ctx := t.Context()
	switch s.Do {
	case "create_group":
		g := client.Group{
			Name: cmp.Or(s.Group, "g"), Tries: max(s.Tries, 1), Timeout: time.Hour,
			AfterDue: s.AfterDue, Force: s.Force, OnPark: client.OnPark(s.OnPark),
		}
		if s.AfterMillis != nil {
			g.After = time.Duration(*s.AfterMillis) * time.Millisecond
		}
		if s.After != "nowhere" {
			g.From = cmp.Or(s.kept[s.After], client.Beginning)
		}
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
	case "await_due":
		var state client.GroupState
		var err error
		e2e.Eventually(t, "an event is due", func() bool {
			state, err = db.GroupState(ctx, "g")
			return state.Due > 0 || err != nil
		})
		return state.Due.Round(time.Hour).Hours(), err
	case "update_filter":
		return nil, db.UpdateGroupFilter(ctx, "g", *s.Query)
	case "refilter":
		var err error
		s.kept[s.Keep], err = client.Refilter(s.kept[s.After])
		return nil, err
	case "pending":
		events, err := e2e.List(db.Pending(ctx, "g"))
		lines := []string{}
		for _, e := range events {
			lines = append(lines, fmt.Sprintf("%d/%s/%s/%.0f/%d/%s/%s", e.Version, e.State, e.Consumer, e.Due.Hours(),
				e.Tries, e.Cause, shownReason(e.Reason)))
		}
		return lines, err
	case "retry":
		if s.Versions == nil && s.Receipts == nil {
			return db.RetryAll(ctx, "g")
		}
		for _, e := range e2e.Collect(t, db.Pending(ctx, "g")) {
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
			names := strings.Join(g.Events, "+")
			line := fmt.Sprintf("%s/%s/%s/%d/%d", g.Name, g.Prefix, names, g.Timeout.Milliseconds(), g.Tries)
			if g.After != 0 {
				line += fmt.Sprint("/", g.After.Milliseconds())
			}
			if g.AfterDue {
				line += "/due"
			}
			lines = append(lines, line)
		}
		return lines, err
	case "drop_group":
		return nil, db.DropGroup(ctx, "g")
	case "group_position":
		var err error
		s.kept[s.Keep], err = db.GroupPosition(ctx, "g")
		return nil, err
	case "work", "fail":
		return s.work(t, db)
	case "parked":
		jobs, err := e2e.List(db.Parked(ctx, "g"))
		lines := []string{}
		for _, j := range jobs {
			lines = append(lines, fmt.Sprintf("%d/%d/%s/%s", j.Version, j.Tries, j.Cause, shownReason(j.Reason)))
		}
		return lines, err
	case "replay", "discard":
		all, some := db.ReplayAll, db.ReplayEvents
		if s.Do == "discard" {
			all, some = db.DiscardAll, db.DiscardEvents
		}
		if s.Versions == nil && s.Receipts == nil {
			return all(ctx, "g")
		}
		for _, j := range e2e.Collect(t, db.Parked(ctx, "g")) {
			if slices.Contains(s.Versions, j.Version) {
				s.Receipts = append(s.Receipts, j.Receipt)
			}
		}
		return some(ctx, "g", s.Receipts...)
	case "group_state":
		state, err := db.GroupState(ctx, "g")
		return map[string]uint64{"lag": state.Lag, "missed": state.Missed, "parked": state.Parked}, err
	}
	return s.controlGroup(t, db)
}

// shownReason writes the reason of a handler's error as the cases do.
func shownReason(reason string) string {
	if regexp.MustCompile(`^\S+ at \S+$`).MatchString(reason) && !strings.Contains(reason, "secret") {
		return "TYPE at PLACE"
	}
	return reason
}

// work does the steps work and fail.
func (s *caseStep) work(t *testing.T, db *client.Client) ([]uint64, error) {
	ctx, stop := context.WithTimeout(t.Context(), 4*e2e.Patience)
	defer stop()
	versions := []uint64{}
	handle := func(_ context.Context, j client.Job) error {
		versions = append(versions, j.Version)
		if s.Run != nil && (j.Run != *s.Run || j.IdempotencyKey() != s.JobKey) {
			t.Errorf("the job has the run %q and the key %s", j.Run, j.IdempotencyKey())
		}
		if len(versions) == s.count() && !s.UntilEnd {
			stop()
		}
		if len(versions) == 1 {
			s.job = j
			s.steps(t, s.Meanwhile)
		}
		switch {
		case s.Do == "fail":
			return errors.New("secret")
		case s.Pauses && len(versions) <= s.count():
			return client.LaterForGroup(time.Now().Add(time.Duration(*s.Later) * time.Millisecond))
		case s.Later != nil && len(versions) <= s.count():
			return client.Later(time.Now().Add(time.Duration(*s.Later) * time.Millisecond))
		}
		return nil
	}
	err := db.Work(ctx, client.Worker{
		Group: cmp.Or(s.Group, "g"), Handle: handle, Delay: time.Duration(s.Delay) * time.Millisecond,
		UntilEnd: s.UntilEnd, IDsOf: s.IDsOf,
	})
	switch {
	case strings.Contains(s.log.String(), "a handler has panicked"):
		t.Fatal(s.log.String())
	case s.Parent != nil && s.tracing.parent != *s.Parent:
		t.Errorf("the handler's span has the parent %q, want %q", s.tracing.parent, *s.Parent)
	case errors.Is(err, context.Canceled):
		err = nil
	}
	return versions, err
}
