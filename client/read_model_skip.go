package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// Skip moves the checkpoint past the transaction that has an event, so that the tables lack all of that transaction.
// It is for a model that is stuck there: running instances go on within seconds. A rebuild meets the event again, so
// still correct the handler.
//
// Unless the model stands directly before that transaction, the error is [ErrInvalidArg], and nothing changes. The same
// holds for a transaction with the notice of [Client.Forget].
func (m *ReadModel) Skip(ctx context.Context, event uuid.UUID) error {
	target, found, err := m.c.Get(ctx, event)
	if err != nil {
		return err
	}
	if !found {
		return &Error{Code: "NOTFOUND", Text: fmt.Sprintf("there is no event %s: give Skip the id that STUCK names", event)}
	}
	checkpoint, err := m.row.Load().open(ctx)
	if err != nil {
		return err
	}
	for { // an instance may move the checkpoint past events that the model does not select
		stored, err := checkpoint.load(ctx)
		if err != nil {
			return err
		}
		to, err := m.checkpointBehind(ctx, stored, &target)
		if err != nil {
			return err
		}
		won, err := checkpoint.swap(ctx, stored, to, func(context.Context, sqlTransaction) error { return nil })
		if err != nil {
			return err
		}
		if won {
			m.c.log().Warn("a read model has skipped a transaction", "name", m.name, "event", event)
			return nil
		}
	}
}

// checkpointBehind returns the checkpoint after the transaction of an event, if that is the next one to apply.
func (m *ReadModel) checkpointBehind(ctx context.Context, stored string, target *Event) (string, error) {
	at, err := m.check(ctx, "*", stored)
	if err != nil {
		return "", err
	}
	isOfTarget := func(e Event) bool { return e.TransactionID == target.TransactionID }
	var passed []Event // of the transaction, and one of each name before it
	from := puller{c: m.c, ask: m.probe, what: &m.what, positions: true, mustBeComplete: !m.allowDeleted}
	hasBegun := false
pages:
	for page, err := range from.pages(ctx, cmp.Or(at.position, "0")) {
		if err != nil {
			return "", err
		}
		for _, e := range page.Events {
			switch {
			case isOfTarget(e) && e.Name == ForgottenName:
				return "", m.refusal("must not skip the notice Forgotten, or its tables would keep erased data: " +
					"correct its handler")
			case isOfTarget(e):
				hasBegun = true
				passed = append(passed, e)
			case hasBegun:
				break pages
			case m.selects(&e):
				return "", m.errNotBefore(target, "its next event is "+describeEvent(&e))
			case !slices.ContainsFunc(passed, func(other Event) bool { return other.Name == e.Name }):
				passed = append(passed, e)
			}
		}
	}
	if !hasBegun {
		return "", m.errNotBefore(target, "it has passed that event, or does not read it")
	}
	return m.after(at, passed, passed[len(passed)-1].Position).stored, nil
}

func (m *ReadModel) errNotBefore(target *Event, why string) error {
	return m.refusal(fmt.Sprintf("does not stand directly before the transaction of %s: %s; give Skip the id that STUCK "+
		"names", describeEvent(target), why))
}

const (
	stuckRemedy = "Correct this reader and deploy it. Only as a last resort, correct the event by replacing it: " +
		`see "Correct a wrong event" in docs/guides/changes.md`
	skipRemedy = "To go on without this transaction, which a rebuild meets again, call Skip, or run:"
)

// stuckDetails gives each line of a STUCK an attribute of its own, because a logger would escape the line breaks.
func (c *Client) stuckDetails(err error) []any {
	_, skip, maySkip := strings.Cut(err.Error(), stuckRemedy+"\n")
	if !maySkip {
		return []any{"error", strings.Replace(c.textForLog(err), "\n"+stuckRemedy, "", 1), "remedy", stuckRemedy}
	}
	cause := strings.Replace(c.textForLog(err), "\n"+stuckRemedy+"\n"+skip, "", 1)
	return []any{"error", cause, "remedy", stuckRemedy, "skip", strings.Replace(skip, "\n", " ", 1)}
}

// errStuck returns the error for a transaction that fails.
func (r *modelRunner) errStuck(transaction []Event, last *Event, cause error) error {
	text := fmt.Sprintf("the read model %s can't apply the transaction of %s: %s\n%s",
		r.name, describeEvent(last), textWithoutData(cause), stuckRemedy)
	if !slices.ContainsFunc(transaction, func(e Event) bool { return e.Name == ForgottenName }) {
		// The position of the page would change with other appends, and the log would then have a line for each try.
		to := r.after(r.at, transaction, transaction[len(transaction)-1].Position)
		text += "\n" + skipRemedy + "\n" + r.checkpoint.statement(r.at.stored, to.stored)
	}
	return withCause(fmt.Errorf("%w %s", ErrStuck, text), cause)
}
