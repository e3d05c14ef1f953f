package router

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/guard"
	"sierradb/node/coordinator"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// moveGroup moves a group, or says what that would do. Only the error ErrTimeout leaves it open whether it has moved.
func (r *Router) moveGroup(k *await.Task, c *groupCall) error {
	move := &coordinator.Move{MoveRequest: c.req.Move, Group: c.def.ID, After: c.def.Move.Number}
	if err := r.findTarget(k, c, move); err != nil {
		return err
	}
	if move.DryRun {
		return r.previewMove(k, c, move)
	}
	// The catalog has only the last move, so no bucket may still lack the previous one.
	refresh := wire.GroupAsk{Op: wire.OpRefresh, Group: c.def.ID}
	if err := r.takeAnswers(k, c, r.askAll(k, coordinator.AskRequest, refresh)); err != nil {
		return err
	}
	if _, err := r.editGroup(k, c, &coordinator.Catalog{Move: move}); err != nil {
		return err
	}
	if err := r.takeAnswers(k, c, r.askAll(k, coordinator.AskRequest, refresh)); err != nil {
		return fmt.Errorf("%w: the group is moved, and a bucket has yet to follow, so do not repeat the command: %v",
			event.ErrTimeout, err)
	}
	return nil
}

// findTarget gives a move its target. A time is when the jobs became due. No target is past a job that is not due yet:
// such a job is no backlog, and if its stream is held, the end of the hold would bring it early.
func (r *Router) findTarget(k *await.Task, c *groupCall, move *coordinator.Move) (err error) {
	pull, after := *c.Pull, int64(c.def.After/actor.Millisecond)
	hasPosition, hasTime := pull.At.Places != nil, pull.Latest || pull.Since > 0
	if c.def.AfterDue && hasPosition {
		return guard.Invalidf("a position says nothing of due times: move a group with AFTER DUE to 0, LATEST or TIME")
	}
	if pull.Since > 0 {
		pull.Since = max(pull.Since-after, 1)
	}
	move.Start, err = r.findStart(k, &pull, &c.def.Filter)
	if waits := c.def.AfterDue || after > 0; err != nil || !waits || !hasPosition && !hasTime {
		return err
	}
	now, err := r.readTime(k)
	if err != nil {
		return err
	}
	if c.def.AfterDue {
		move.DueStart = min(cmp.Or(c.Pull.Since, now), now)
		return nil
	}
	lastDue, err := r.findStart(k, &event.Pull{Sources: c.Pull.Sources, Since: max(now-after, 1)}, &c.def.Filter)
	for b := 0; b < len(move.Start) && err == nil; b++ {
		move.Start[b] = slices.MinFunc([]event.Place{move.Start[b], lastDue[b]}, event.Place.Compare)
	}
	return err
}

// findStart returns the places at which a pull begins: the position of an empty page.
func (r *Router) findStart(k *await.Task, pull *event.Pull, f *event.Filter) ([]event.Place, error) {
	// The cursors of that page may outlast the command, whose request the session reuses.
	q := &event.Query{Pull: pull, Filter: f.Clone()}
	q.Kind = event.PullEvents
	err := r.awaitQuery(k, q)
	return q.Pull.Next.Places, err
}

func (r *Router) previewMove(k *await.Task, c *groupCall, move *coordinator.Move) error {
	for b, place := range move.Start {
		target := &wire.MoveTarget{Place: place, DueStart: move.DueStart, Again: move.Run != "", Discard: move.Discard}
		ask := wire.GroupAsk{Op: wire.OpPreview, Group: c.def.ID, Target: target}
		sendAsk(k.Env, &coordinator.Request{Owner: k, GroupAsk: ask, Bucket: b})
	}
	c.req.Preview = event.MovePreview{}
	return r.takeAnswers(k, c, len(move.Start))
}

// takeAnswers waits for n answers to the asks of a move, and returns the first error.
func (r *Router) takeAnswers(k *await.Task, c *groupCall, n int) (err error) {
	for range n {
		switch a := &k.Next().(*coordinator.Request).Answer; {
		case a.Gone:
			err = cmp.Or(err, noGroup(c.def.Name))
		case a.Err != nil:
			err = cmp.Or(err, a.Err)
		case a.Preview != nil:
			c.req.Preview.Add(a.Preview)
		}
	}
	return err
}
