package server

import (
	"context"
	"errors"
	"sync"
	"testing"

	"sierradb/client"
)

// once does the step of that name.
func (s *caseStep) once(t *testing.T, db *client.Client) (any, error) {
	view := db.Once(s.job)
	if s.Request != nil {
		view = db.OnceForRequest(*s.Request)
	}
	if s.Content != nil {
		view = view.WithContent([]byte(*s.Content))
	}
	if s.Step != nil {
		view = view.Step(*s.Step)
	}
	s.view = view
	s.tracing.current = client.TraceContext{Parent: s.Trace.Traceparent, State: s.Trace.Tracestate}
	s.steps(t, s.Then)
	s.view = nil
	s.tracing.current = client.TraceContext{}
	if s.Gives == nil {
		return nil, nil
	}
	return view.ID(), nil
}

// ownView returns the view through which a step appends, or nil if it is not inside a step once.
func (s *caseStep) ownView() *client.Once {
	view := s.view
	if view != nil && s.Step != nil {
		view = view.Step(*s.Step)
	}
	if view != nil && s.Strict != nil {
		view = view.WithStrict(*s.Strict)
	}
	if view != nil && s.AllowDeleted {
		view = view.AllowDeleted()
	}
	return view
}

// versionsIn returns the versions of an outcome, which must be a repeat exactly if the step says so.
func (s *caseStep) versionsIn(outcome client.Outcome, err error) ([]uint64, error) {
	if err == nil && outcome.Repeated != s.Repeated {
		err = errors.New("the outcome and the step disagree on whether this is a repeat")
	}
	return versionsOf(outcome.Events), err
}

// caseTracing has the fake hooks for tracing.
type caseTracing struct {
	current client.TraceContext
	parent  string // that the last handler has got

	mu    sync.Mutex
	spans []string
}

func (c *caseTracing) StartCall(_ context.Context, call client.TracedCall) func(error) {
	return func(err error) {
		span := call.Operation + " " + call.Target
		if err != nil {
			span += " failed"
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.spans = append(c.spans, span)
	}
}

func (c *caseTracing) Current(context.Context) client.TraceContext { return c.current }

func (c *caseTracing) Start(
	ctx context.Context, _ string, _ client.Job, parent client.TraceContext,
) (context.Context, func(error)) {
	c.parent = parent.Parent
	return ctx, func(error) {}
}
