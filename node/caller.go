package node

import (
	"context"
	"fmt"
	"time"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
	"sierradb/node/internal/router"
	"sierradb/node/replica"
)

// callRequest is the kind of event in which requests reach the caller. Body is a *call.
const callRequest actor.Kind = 64

// caller is to an embedding program what a session is to a connection: the actor between
// the program's goroutines and the replicas. Unlike other actors it touches a channel: the
// one on which a goroutine waits for its answer.
type caller struct {
	router  *router.Router
	appends map[*event.Append]*call
	queries map[*event.Query]*call
	sent    uint64 // appends so far
}

// call is one request of the embedding program.
type call struct {
	append *event.Append
	query  *event.Query
	done   chan struct{}
	note   flow.Note
}

func newCaller(n *Node) *caller {
	return &caller{router: n.router(), appends: make(map[*event.Append]*call), queries: make(map[*event.Query]*call)}
}

func (c *caller) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case actor.Start, actor.Stop:
	case callRequest:
		req := ev.Body.(*call)
		if req.append != nil {
			c.sent++
			req.append.Token = c.sent // flow control tells the calls apart by it
			c.appends[req.append] = req
			c.router.AppendWith(env, req.append, req.note)
		} else {
			c.queries[req.query] = req
			c.router.Query(env, req.query)
		}
	case replica.Abandon:
		if a := ev.Body.(*event.Append); c.appends[a] != nil {
			c.router.AbandonAppend(env, a)
		}
	default:
		a, q := c.router.Deliver(env, ev)
		if a != nil {
			close(c.appends[a].done)
			delete(c.appends, a)
		}
		if q != nil {
			close(c.queries[q].done)
			delete(c.queries, q)
		}
	}
}

func (c *caller) Flush(*actor.Env) {}

// do runs one request and waits for its answer or the end of ctx.
func (db *DB) do(ctx context.Context, req *call) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	db.mu.Lock()
	if db.closed {
		db.mu.Unlock()
		return event.ErrClosed
	}
	db.calls.Add(1)
	db.mu.Unlock()
	defer db.calls.Done()
	req.done = make(chan struct{})
	if deadline, ok := ctx.Deadline(); ok {
		req.note.Patience = actor.Instant(max(time.Until(deadline), 0))
	}
	db.runner.Post(callerID, actor.Event{Kind: callRequest, Body: req})
	select {
	case <-req.done:
		return nil
	case <-ctx.Done():
		if req.append == nil {
			return ctx.Err()
		}
		// No connection holds a program back, so new calls would time out behind those whose callers have left.
		db.runner.Post(callerID, actor.Event{Kind: replica.Abandon, Body: req.append})
		return fmt.Errorf("%w: %w", event.ErrTimeout, ctx.Err())
	}
}

var callerID = actor.ID{Role: actor.Caller}
