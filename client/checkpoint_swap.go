package client

import (
	"context"
	"errors"
	"fmt"
	"regexp"
)

const (
	// applyingMark stands before the old position while the handler runs, so that a handler's commit shows.
	applyingMark = "applying "
	// At SERIALIZABLE, a sequential scan of the small table would put all read models in conflict with each other.
	planByIndex   = "SET LOCAL enable_seqscan = off; "
	planAsUsual   = "SET LOCAL enable_seqscan TO DEFAULT; "
	limitIdleTime = "SET LOCAL idle_in_transaction_session_timeout = %d"
)

// ownRollback matches the errors with which SQLite or MySQL may roll a transaction back by itself.
var ownRollback = regexp.MustCompile(`disk is full|disk I/O|out of memory|interrupted|is locked|Deadlock found`)

var errHiddenFailure = withCause(
	errors.New("the transaction has failed, perhaps by an SQL error that a handler has hidden"), nil)

// swap does the work and moves the checkpoint in one transaction, unless another instance has moved the checkpoint.
func (c *runCheckpoint) swap(
	ctx context.Context, from, to string, work func(context.Context, sqlTransaction) error,
) (won bool, err error) {
	if err := c.check(to); err != nil {
		return false, err
	}
	watch := c.db.watch(ctx, c.isPostgres)
	defer watch.release()
	won, err = c.swapWatched(watch, from, to, work)
	if err != nil && context.Cause(watch.ctx) == errTransactionLost {
		return false, errTransactionLost
	}
	return won, err
}

func (c *runCheckpoint) swapWatched(
	watch *transactionWatch, from, to string, work func(context.Context, sqlTransaction) error,
) (won bool, err error) {
	ctx := watch.ctx
	tx, err := watch.begin()
	if err != nil {
		return false, err
	}
	defer tx.rollback()

	mark := applyingMark + from
	var beforeWork, afterWork string
	if c.isPostgres {
		beforeWork, afterWork = planAsUsual, planByIndex
		if err := watch.lock(tx, planByIndex+fmt.Sprintf(limitIdleTime, c.idleTimeout.Milliseconds())); err != nil {
			return false, err
		}
	}
	rows, err := tx.exec(ctx, c.replace(from, mark))
	if err == nil && rows == 0 && from == Start {
		rows, err = tx.exec(ctx, c.insert(mark))
	}
	if err != nil || rows != 1 {
		return false, err
	}
	if _, err := tx.exec(ctx, beforeWork+"SAVEPOINT sierradb"); err != nil {
		return false, err
	}

	failure := work(ctx, tx)
	if failure != nil && !c.isPostgres && ownRollback.MatchString(failure.Error()) {
		return false, failure
	}
	applied := mark + " done"
	rows, err = tx.exec(ctx, afterWork+c.replace(mark, applied))
	switch {
	case err == nil && rows == 0: // a handler's rollback has removed the mark; an error would prove nothing
		tx.rollback()
		return false, errors.Join(c.check(mark), c.storeMark(ctx, mark))
	case failure != nil:
		return false, failure
	case err != nil:
		return false, errors.Join(errHiddenFailure, err)
	}
	return true, c.finish(ctx, tx, applied, to)
}

func (c *runCheckpoint) finish(ctx context.Context, tx sqlTransaction, mark, to string) error {
	// This fails after a handler's commit, and the next load then finds the mark.
	if _, err := tx.exec(ctx, "RELEASE SAVEPOINT sierradb"); err != nil {
		return err
	}
	last := c.replace(mark, to)
	if c.isPostgres { // the commit runs deferred checks, which may need a sequential scan
		last += "; " + planAsUsual
	}
	if _, err := tx.exec(ctx, last); err != nil {
		return err
	}
	if err := tx.commit(); err != nil {
		return err
	}
	c.last.position = to
	return nil
}

// storeMark stops all instances, wherever they have moved the checkpoint meanwhile. A try may conflict with them.
func (c *checkpointRow) storeMark(ctx context.Context, mark string) (err error) {
	for range 10 {
		var rows int64
		rows, err = c.db.exec(ctx, c.update(mark))
		if err == nil && rows == 0 {
			_, err = c.db.exec(ctx, c.insert(mark))
		}
		if err == nil {
			break
		}
	}
	return err
}

// awaitLock waits for the transaction of another instance. Only load tells what has come of it.
func (c *runCheckpoint) awaitLock(ctx context.Context, at string) {
	if at != Start {
		c.swap(ctx, at, at, func(context.Context, sqlTransaction) error { return nil })
	}
}

// statement returns the SQL with which an operator moves the checkpoint. A model at the start may have a row or none.
func (c *checkpointRow) statement(from, to string) string {
	if from != Start {
		return c.replace(from, to)
	}
	return fmt.Sprintf("DELETE FROM %s WHERE name = '%s' AND position = ''; %s", c.table, c.name, c.insert(to))
}

func (c *checkpointRow) insert(position string) string {
	return fmt.Sprintf("INSERT INTO %s (name, position) VALUES ('%s', '%s')", c.table, c.name, position)
}

func (c *checkpointRow) update(position string) string {
	return fmt.Sprintf("UPDATE %s SET position = '%s' WHERE name = '%s'", c.table, position, c.name)
}

func (c *checkpointRow) replace(from, to string) string {
	return c.update(to) + " AND position = '" + from + "'"
}
