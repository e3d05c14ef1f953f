package router

import (
	"errors"

	"sierradb/core/event"
)

// answerCheck lets a session keep the reads of its pipeline in order.
type answerCheck struct {
	accepts func(q *event.Query, applied uint64) bool // nil: all answers are accepted
	applied uint64                                    // of the lookup that the router takes right now; else 0
}

// errOutOfOrder ends a query whose answer the session has refused. The session repeats the query.
var errOutOfOrder = errors.New("the read has overtaken an earlier one")

// CheckAnswers implements session.Store.
func (r *Router) CheckAnswers(accepts func(q *event.Query, applied uint64) bool) {
	r.answers.accepts = accepts
}

// check returns errOutOfOrder if a query must not use the present answer, and otherwise err, the answer's own error.
func (c *answerCheck) check(q *event.Query, err error) error {
	showsLog := err == nil || errors.Is(err, event.ErrElsewhere) // the stream is empty under its default key
	if showsLog && c.accepts != nil && !c.accepts(q, c.applied) {
		return errOutOfOrder
	}
	return err
}

// noteFurther tells the session that a query which has passed the check goes on with further answers.
func (c *answerCheck) noteFurther(q *event.Query) {
	if c.accepts != nil {
		c.accepts(q, 0)
	}
}
