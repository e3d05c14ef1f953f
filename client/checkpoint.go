package client

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

// The statements have no parameters, whose form differs between drivers. The characters of names and positions are
// checked instead.
var (
	readModelName  = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,64}$`)
	storedPosition = regexp.MustCompile(`^(A[A-Za-z0-9_-]+)?$`)
)

const (
	createCheckpoints = "CREATE TABLE IF NOT EXISTS sierradb_checkpoints " +
		"(name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)"
	// applyingMark stands before the old position while the handler runs, so that a handler's commit shows.
	applyingMark = "applying "
	// At SERIALIZABLE, a sequential scan of the small table would put all read models in conflict with each other.
	planByIndex = "; SET LOCAL enable_seqscan = off"
	planAsUsual = "; SET LOCAL enable_seqscan TO DEFAULT"
)

// A checkpointRow is the row of a read model in the table sierradb_checkpoints.
type checkpointRow struct {
	db            sqlDatabase
	name          string
	idleTimeout   time.Duration
	isNotPostgres atomic.Bool
}

// load returns the stored position, or [Start] for a new read model.
func (c *checkpointRow) load(ctx context.Context) (string, error) {
	query := "SELECT COALESCE(MAX(position), '') FROM sierradb_checkpoints WHERE name = '" + c.name + "'"
	position, err := c.db.text(ctx, query)
	if err != nil {
		_, refusal := c.db.exec(ctx, createCheckpoints) // another instance may be faster
		position, err = c.db.text(ctx, query)
		if err != nil {
			return "", fmt.Errorf("load the checkpoint of the read model %s: %w", c.name, errors.Join(err, refusal))
		}
	}
	return position, c.check(position)
}

func (c *checkpointRow) check(position string) error {
	if strings.HasPrefix(position, applyingMark) {
		return fmt.Errorf("%w a handler of the read model %s has ended its transaction, so the tables may have part of "+
			"a batch: remove its commit or rollback, and rebuild the model under a new name", ErrInconsistent, c.name)
	}
	if !storedPosition.MatchString(position) {
		return fmt.Errorf("%w the checkpoint of the read model %s is no position: %q", ErrInvalidArg, c.name, position)
	}
	return nil
}

// swap does the work and moves the checkpoint in one transaction, unless another instance has moved the checkpoint.
func (c *checkpointRow) swap(ctx context.Context, from, to string, work func(tx any) error) (won bool, err error) {
	if err := c.check(to); err != nil {
		return false, err
	}
	tx, err := c.db.begin(ctx)
	if err != nil {
		return false, err
	}
	defer tx.rollback()

	mark := applyingMark + from
	claim := c.update(from, mark)
	if from == Start {
		claim = fmt.Sprintf("INSERT INTO sierradb_checkpoints (name, position) VALUES ('%s', '%s')", c.name, mark)
	}
	isPostgres := c.configure(ctx, tx)
	if rows, err := tx.exec(ctx, claim); err != nil || rows != 1 {
		return false, err
	}
	c.isNotPostgres.Store(!isPostgres) // PostgreSQL would have refused the claim after any error

	before, after := "SAVEPOINT sierradb", "RELEASE SAVEPOINT sierradb"
	if isPostgres {
		before += planAsUsual
		after += planByIndex
	}
	if _, err := tx.exec(ctx, before); err != nil {
		return false, err
	}
	if err := work(tx.handle); err != nil {
		return false, err
	}
	if _, err := tx.exec(ctx, after); err != nil {
		// Without the savepoint, a handler has ended the transaction, or the connection is lost.
		if _, err := tx.exec(ctx, "ROLLBACK TO SAVEPOINT sierradb"); err != nil {
			for _, statement := range []string{"ROLLBACK", claim, "COMMIT"} {
				tx.exec(ctx, statement)
			}
		}
		return false, err
	}
	rows, err := tx.exec(ctx, c.update(mark, to))
	if err != nil {
		return false, err
	}
	if rows != 1 {
		return false, errors.New("the handler has changed the checkpoint")
	}
	return true, tx.commit()
}

// awaitLock waits for the transaction of another instance. Only load tells what has come of it.
func (c *checkpointRow) awaitLock(ctx context.Context, at string) {
	if at != Start {
		c.swap(ctx, at, at, func(any) error { return nil })
	}
}

// configure gives a transaction the settings for PostgreSQL, and reports whether the database has accepted them.
func (c *checkpointRow) configure(ctx context.Context, tx sqlTransaction) bool {
	if c.isNotPostgres.Load() {
		return false
	}
	limit := fmt.Sprintf("SET LOCAL idle_in_transaction_session_timeout = %d", c.idleTimeout.Milliseconds())
	_, err := tx.exec(ctx, limit+planByIndex)
	return err == nil
}

func (c *checkpointRow) update(from, to string) string {
	const form = "UPDATE sierradb_checkpoints SET position = '%s' WHERE name = '%s' AND position = '%s'"
	return fmt.Sprintf(form, to, c.name, from)
}
