package console

import (
	"context"
	"slices"
	"strings"

	"sierradb/client"
)

// A job is an event in one group.
type job struct {
	client.JobState
	Group    group // only its name and its pause
	Remedies remedies
	IsErased bool
}

// eventJobs says what has become of an event in each group that selects it and that the visitor may inspect.
type eventJobs struct {
	Rows    []job
	Unasked int    // groups that may select the event, too
	Trouble string // why Rows may lack groups
}

func (j *eventJobs) load(ctx context.Context, v *visit, e *client.Event) error {
	var reading part
	err := reading.read(ctx, v, func(ctx context.Context) error { return j.ask(ctx, v, e) })
	j.Trouble = reading.Trouble
	return err
}

func (j *eventJobs) ask(ctx context.Context, v *visit, e *client.Event) error {
	groups, err := v.db.Groups(ctx)
	if err != nil {
		return err
	}
	for _, g := range groups {
		if !maySelect(&g, e) { // asking each of 1,000 groups would take seconds
			continue
		}
		if len(j.Rows) == rowsMax || v.spent() {
			j.Unasked++
			continue
		}
		state, err := v.db.JobState(ctx, g.Name, e.ID)
		switch {
		case codeOf(err) == "NOTFOUND": // the group or the event was deleted meanwhile
		case err != nil:
			return err
		case state.State != "unselected":
			shown := group{Name: g.Name, GroupState: client.GroupState{GroupPause: g.GroupPause}}
			j.Rows = append(j.Rows, job{state, shown, remediesFor(ctx, v, g.Name), e.IsErased()})
		}
	}
	return nil
}

// maySelect reports whether the filter of a group matches an event. Of an erased event, only the stream is known.
func maySelect(g *client.Group, e *client.Event) bool {
	q := g.Query
	if len(q.Prefixes)+len(q.Items) == 0 {
		q = client.Query{Prefixes: []string{g.Prefix}, Items: []client.QueryItem{{Names: g.Events}}}
	}
	hasStream := func(prefix string) bool { return strings.HasPrefix(e.Stream, prefix) }
	isMissing := func(tag string) bool { return !slices.Contains(e.Tags, tag) }
	matches := func(item client.QueryItem) bool {
		return (len(item.Names) == 0 || slices.Contains(item.Names, e.Name)) && !slices.ContainsFunc(item.Tags, isMissing)
	}
	return (len(q.Prefixes) == 0 || slices.ContainsFunc(q.Prefixes, hasStream)) &&
		(len(q.Items) == 0 || e.IsErased() || slices.ContainsFunc(q.Items, matches))
}
