package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// After a failover of PostgreSQL, the old connections may get neither a reply nor a reset, and no driver has a time
// limit by default. A statement outside a transaction gets a deadline, and is repeated. A transaction may be slow for a
// good reason, so another connection asks the server whether it still has it.

const (
	// answerTimeout is the first deadline of a statement. It doubles with each try, since a database may be that slow.
	answerTimeout    = 4 * time.Second
	answerTimeoutMax = time.Minute
	pingTimeout      = 2 * time.Second
	// probeEvery is how often the server is asked for a transaction that has not ended.
	probeEvery = 3 * time.Second
	// lockTimeout is how long a transaction may take until it has its advisory lock, for which nothing else competes.
	lockTimeout = 15 * time.Second
	// silenceMax is how long the peer of a transaction's socket may acknowledge nothing.
	silenceMax = 15 * time.Second
)

var (
	errNoAnswer        = errors.New("the database has not answered")
	errTransactionLost = errors.New("the connection of the transaction gets no answer, or the database has ended it")
)

// A watchedDatabase is the database of one read model.
type watchedDatabase struct {
	driver    sqlDatabase
	log       func() *slog.Logger
	name      string
	droppedAt atomic.Pointer[time.Time] // when dead connections were last looked for
}

func (d *watchedDatabase) text(ctx context.Context, query string) (string, error) {
	return untilAnswered(ctx, d, d.driver.text, query, d.logSilence)
}

// exec takes a statement that may be repeated.
func (d *watchedDatabase) exec(ctx context.Context, statement string) (changedRows int64, _ error) {
	return untilAnswered(ctx, d, d.driver.exec, statement, d.logSilence)
}

func (d *watchedDatabase) logSilence() {
	d.log().Warn("a read model gets no answer from its database, and tries another connection", "name", d.name)
}

// untilAnswered repeats a statement until it has a result or an error in time, or ctx ends.
func untilAnswered[T any](
	ctx context.Context, d *watchedDatabase, run func(context.Context, string) (T, error), sql string, onSilence func(),
) (T, error) {
	for timeout := answerTimeout; ; timeout = min(2*timeout, answerTimeoutMax) {
		limited, cancel := context.WithTimeoutCause(ctx, timeout, errNoAnswer)
		deadline, _ := limited.Deadline()
		result, err := run(limited, sql)
		if err != nil && !time.Now().Before(deadline) {
			<-limited.Done() // a driver that sets the deadline on its socket may notice it first
		}
		cancel()
		if err == nil || context.Cause(limited) != errNoAnswer {
			return result, err
		}
		last := d.droppedAt.Load()
		if (last == nil || time.Since(*last) >= answerTimeout) && d.droppedAt.CompareAndSwap(last, new(time.Now())) {
			onSilence()
			limited, cancel := context.WithTimeout(ctx, pingTimeout)
			d.driver.dropDead(limited)
			cancel()
		}
	}
}

// A transactionWatch interrupts a transaction that PostgreSQL does not have. It knows that by an advisory lock, which
// also works through PgBouncer.
type transactionWatch struct {
	db      *watchedDatabase
	ctx     context.Context // for the transaction; it ends with errTransactionLost
	cancel  context.CancelCauseFunc
	lockKey int64
	stop    func() // ends the probes
	// untilLocked interrupts a transaction that does not get its lock. It needs no other connection.
	untilLocked *time.Timer

	mu            sync.Mutex // guards the fields below
	socket        net.Conn   // nil unless the transaction has a connection whose driver shows it
	unwatchSocket func()
}

// watch returns the watch for the next transaction, which does nothing for another database than PostgreSQL.
func (d *watchedDatabase) watch(ctx context.Context, isPostgres bool) *transactionWatch {
	w := &transactionWatch{db: d, lockKey: rand.Int64(), stop: func() {}, unwatchSocket: func() {}}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	if isPostgres {
		probing, stop := context.WithCancel(context.WithoutCancel(ctx)) // a driver may not notice the end of ctx
		w.stop = stop
		w.untilLocked = time.AfterFunc(lockTimeout, func() { w.interrupt(probing) })
		context.AfterFunc(probing, func() { w.untilLocked.Stop() })
		go w.probe(probing)
	}
	return w
}

// lock must be the first call in a transaction of PostgreSQL. It executes some settings in the same round trip.
func (w *transactionWatch) lock(tx sqlTransaction, settings string) error {
	defer w.untilLocked.Stop()
	_, err := tx.exec(w.ctx, fmt.Sprintf("%s; SELECT pg_advisory_xact_lock(%d)", settings, w.lockKey))
	return err
}

// begin returns the transaction, whose rollback ends the probes.
func (w *transactionWatch) begin() (sqlTransaction, error) {
	tx, err := w.db.driver.begin(w.ctx, w.setSocket)
	rollback := tx.rollback
	tx.rollback = func() error {
		defer w.endProbes()
		return rollback()
	}
	return tx, err
}

func (w *transactionWatch) setSocket(socket net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unwatchSocket()
	w.unwatchSocket = watchSocket(socket, socketPatience{probeEvery, silenceMax})
	w.socket = socket
}

func (w *transactionWatch) endProbes() {
	w.stop()
	w.setSocket(nil)
}

func (w *transactionWatch) release() {
	w.endProbes()
	w.cancel(nil)
}

// probe waits for two answers in a row that the lock is free. After one, the transaction may just have begun or ended.
func (w *transactionWatch) probe(ctx context.Context) {
	query := fmt.Sprintf("SELECT pg_try_advisory_xact_lock(%d)::text", w.lockKey)
	for misses := 0; misses < 2; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(probeEvery):
		}
		// Silence is no news here, because the transaction may have the only connection of its pool.
		isFree, _ := untilAnswered(ctx, w.db, w.db.driver.text, query, func() {})
		misses++
		if isFree != "true" {
			misses = 0
		}
	}
	w.interrupt(ctx)
}

func (w *transactionWatch) interrupt(probing context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if probing.Err() != nil {
		return
	}
	w.db.logSilence()
	w.cancel(errTransactionLost)
	if w.socket != nil { // a handler may not pass its context on
		w.socket.Close()
	}
}
