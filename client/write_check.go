package client

import (
	"context"
	"fmt"
	"log/slog"
)

const (
	// Within a transaction, these numbers grow with the first write to another table.
	countWritesOfPostgres = "SELECT count(*)::text FROM pg_locks " +
		"WHERE pid = pg_backend_pid() AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')"
	countWritesOfSQLite = "SELECT CAST(total_changes() AS TEXT)"

	eventsWithoutWriteMax = 10_000
)

// A writeCheck warns of handlers that seem to write outside the runner's transaction. It ends at their first write in
// that transaction, or with its warning.
type writeCheck struct {
	query      string // empty once the check has ended
	events     int    // that the handlers have got without a write
	hasRetried bool
}

// newWriteCheck tries its query outside a batch, which a refusal would abort.
func newWriteCheck(ctx context.Context, db *watchedDatabase, isPostgres bool) writeCheck {
	query := countWritesOfSQLite
	if isPostgres {
		query = countWritesOfPostgres
	}
	if _, err := db.text(ctx, query); err != nil {
		return writeCheck{}
	}
	return writeCheck{query: query}
}

func (w *writeCheck) isActive() bool { return w.query != "" }

// watch does the work of a batch, in which the handlers get so many events.
func (w *writeCheck) watch(ctx context.Context, tx sqlTransaction, events int, work func() error) error {
	if !w.isActive() || events == 0 || tx.text == nil {
		return work()
	}
	before, err := tx.text(ctx, w.query)
	if err != nil || before == "0" { // the database does not even show the write to the checkpoint
		w.query = ""
	}
	if err == nil {
		err = work()
	}
	if err != nil || !w.isActive() {
		return err
	}
	after, err := tx.text(ctx, w.query)
	switch {
	case err != nil: // the next statement reports a transaction that has failed
	case after == before:
		w.events += events
	default:
		w.query = ""
	}
	return nil
}

func (w *writeCheck) report(log *slog.Logger, name string) {
	if !w.isActive() || w.events == 0 || !w.hasRetried && w.events < eventsWithoutWriteMax {
		return
	}
	w.query = ""
	occasion := fmt.Sprintf("handled %d events", w.events)
	if w.hasRetried {
		occasion = "retried a batch"
	}
	log.Warn("the read model " + name + " has " + occasion + ", but its handlers have written nothing in its " +
		"transaction; writes through another connection or pool take effect twice after a failure, so use only the " +
		"transaction that a handler gets, and then rebuild the model")
}
