package client

import (
	"context"
	"errors"
	"time"

	"sierradb/client/internal/sqlvalue"
)

// A Queue collects the statements of the handlers of a [Queued] projection, for one batch of events. Tx is the
// transaction of its [Database]. A Queue is not safe for concurrent use, and a handler must not keep it.
type Queue[Tx any] struct {
	tx         Tx
	send       func([]sqlStatement) error // nil once the batch has ended
	statements []sqlStatement
	err        error // of the first statement that has failed
	sentAt     time.Time
	pauseMax   time.Duration // between two sends
}

// sendsPerIdleTimeout keeps slow handlers from leaving the transaction idle for so long that PostgreSQL ends it.
const sendsPerIdleTimeout = 4

type sqlStatement struct {
	text   string
	values []any
}

// Queued lets the handlers of a result of [NewProjection] queue their statements, and has the runner send those of a
// batch together, in order. With pgx, also as a driver of database/sql, that takes one round trip in place of one for
// each statement. Other drivers get the statements one by one.
//
// With pgx, a queue is one pgx.Batch, which wrappers of database/sql such as otelsql don't trace. Run a statement that
// changes the schema on [Queue.Connection], because a driver may prepare all statements of a queue before it runs the
// first.
func Queued[Tx any](p Projection[*Queue[Tx]]) Projection[Tx] {
	if p.cases == nil || p.Apply == nil {
		panic(invalidArg("Queued takes a result of NewProjection"))
	}
	begin := func(ctx context.Context, tx Tx, _ []Event) (*Queue[Tx], error) {
		batch, isOfRunner := ctx.Value(runningBatchKey{}).(runningBatch)
		if !isOfRunner {
			return nil, invalidArg("a result of Queued runs only in a read model: give it to NewReadModel")
		}
		send := func(statements []sqlStatement) error { return batch.send(ctx, statements) }
		return &Queue[Tx]{tx: tx, send: send, sentAt: time.Now(), pauseMax: batch.idleTimeout / sendsPerIdleTimeout}, nil
	}
	apply := p.Apply
	p.Apply = func(ctx context.Context, q *Queue[Tx], e Event) error {
		if time.Since(q.sentAt) >= q.pauseMax {
			q.flush()
		}
		if q.err != nil {
			return q.err
		}
		return apply(ctx, q, e)
	}
	end := func(_ context.Context, _ Tx, q *Queue[Tx], _ []Event) error {
		q.flush()
		q.send = nil
		return q.err
	}
	return Batched(p, begin, end)
}

// A runningBatch is what a queue needs of the runner. It comes in the context, under runningBatchKey.
type runningBatch struct {
	send        sqlSend
	idleTimeout time.Duration
}

type runningBatchKey struct{}

var errQueueEnded = withCause(
	errors.New("a handler has kept the queue of an earlier batch: use the one that it gets"), nil)

// Queue adds one SQL statement with the values of its placeholders. If the statement fails, the model is stuck at the
// transaction of the handler's event, as if the handler had failed.
//
// Later changes of the values have no effect. Queue copies them, and asks a [database/sql/driver.Valuer] at once. If it
// can't copy a value, such as a struct with an unexported pointer, it sends the queue before it returns.
func (q *Queue[Tx]) Queue(statement string, values ...any) {
	if q.send == nil {
		panic(errQueueEnded) // the statement would be lost
	}
	copies, areFixed := sqlvalue.Fix(values)
	q.statements = append(q.statements, sqlStatement{statement, copies})
	if !areFixed {
		q.flush()
	}
}

// Connection sends what is queued, and returns the transaction, whose queries then see all earlier statements. Call it
// again for each query, because a transaction that you keep sends nothing. If a queued statement has failed, the batch
// fails even if the handler ignores the error.
func (q *Queue[Tx]) Connection() (tx Tx, _ error) {
	if q.send == nil {
		return tx, errQueueEnded
	}
	q.flush()
	if q.err != nil {
		return tx, q.err
	}
	return q.tx, nil
}

func (q *Queue[Tx]) flush() {
	statements := q.statements
	q.statements = nil
	if q.err == nil && len(statements) > 0 {
		q.err = withoutPanic(func() error { return q.send(statements) })
		q.sentAt = time.Now()
	}
}

// withoutPanic returns the panic of a function as an error. A driver calls the program's encoders of values.
func withoutPanic(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = newPanicError(v)
		}
	}()
	return f()
}
