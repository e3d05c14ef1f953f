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
	Group    group // only its settings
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
	reply, err := v.db.Do(ctx, "EGROUP", "LIST")
	if err != nil {
		return err
	}
	for _, item := range reply.Elems {
		g := groupOf(item)
		if !g.hasStream(e.Stream) {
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
			j.Rows = append(j.Rows, job{state, g, remediesFor(ctx, v, g.Name), e.IsErased()})
		}
	}
	return nil
}

func (g group) hasStream(id string) bool {
	prefixes := g.Prefixes()
	return prefixes == nil || slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(id, p) })
}
