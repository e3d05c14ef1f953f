package client_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"io"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
)

type sqlQueue = *client.Queue[*sql.Tx]

// defineQueued returns a model that passes each event named Paid to a handler.
func (t *modelTest) defineQueued(handle func(q sqlQueue, version uint64) error) *client.ReadModel {
	p := client.NewProjection(nil, client.Ignore[sqlQueue](client.Forgotten),
		client.On(client.EventType[int]{Name: "Paid"}, func(_ context.Context, q sqlQueue, e client.Typed[int]) error {
			return handle(q, e.Version)
		}))
	model, err := client.NewReadModel(t.db, "m", client.SQL(t.pool), client.Queued(p))
	t.ok(err)
	return model
}

func queueRow(q sqlQueue, version uint64) error {
	q.Queue(fmt.Sprint("ADD ", version))
	return nil
}

// A batchingDriver has the layers and the methods of pgx under database/sql.
type batchingDriver struct {
	driver.Connector
	batches []int // their sizes
}

type (
	memoryConn interface {
		driver.Conn
		driver.ExecerContext
		driver.QueryerContext
	}
	batchingConn struct {
		memoryConn
		driver *batchingDriver
		status byte
	}
	batchingTx struct {
		driver.Tx
		conn *batchingConn
	}
	fakeBatch   struct{ statements []string }
	batchResult struct{ err error }
)

func (d *batchingDriver) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := d.Connector.Connect(ctx)
	return &batchingConn{memoryConn: conn.(memoryConn), driver: d}, err
}

func (c *batchingConn) Begin() (driver.Tx, error) {
	tx, err := c.memoryConn.(interface{ Begin() (driver.Tx, error) }).Begin()
	c.status = 'T'
	return batchingTx{tx, c}, err
}

func (tx batchingTx) Rollback() error {
	tx.conn.status = 'I'
	return tx.Tx.Rollback()
}

func (c *batchingConn) TxStatus() byte { return c.status }

var lineComment = regexp.MustCompile(` --.*\n?`)

func (c *batchingConn) SendBatch(ctx context.Context, b *fakeBatch) io.Closer {
	c.driver.batches = append(c.driver.batches, len(b.statements))
	// The simple protocol of earlier versions of pgx sends one text.
	text := lineComment.ReplaceAllString(strings.Join(b.statements, ";"), "")
	for statement := range strings.SplitSeq(text, ";") {
		if statement == "PANIC" {
			panic("as the encoder of a value may")
		}
		if _, err := c.ExecContext(ctx, statement, nil); err != nil {
			return batchResult{err}
		}
	}
	return batchResult{}
}

func (b *fakeBatch) Queue(statement string, _ ...any) { b.statements = append(b.statements, statement) }

func (r batchResult) Close() error { return r.err }

// withBatches replaces the pool by one whose driver has batches.
func (t *modelTest) withBatches() *batchingDriver {
	d := &batchingDriver{Connector: t.tables.Connector()}
	t.ok(t.pool.Close())
	t.pool = sql.OpenDB(d)
	return d
}

func TestQueued_SendsBatchesInOrder(t *testing.T) {
	testModel(t, func(t *modelTest) {
		d := t.withBatches()
		t.append("a", "Paid", 8)
		t.ok(t.defineQueued(func(q sqlQueue, version uint64) error {
			switch version {
			case 3:
				tx, err := q.Connection()
				t.ok(err)
				_, err = tx.Exec("ADD 3")
				return err
			case 5:
				q.Queue("ADD 5", big.NewInt(5)) // it can't be copied
				return nil
			}
			return queueRow(q, version)
		}).CatchUp(t.Context()))
		if got := fmt.Sprint(t.tables.Rows(), d.batches); got != "[0 1 2 3 4 5 6 7] [3 2 2]" {
			t.Errorf("the rows and the sizes of the batches are %s", got)
		}
	})
}

func TestQueued_ACommentHidesNoLaterStatement(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.withBatches()
		t.append("a", "Paid", 3)
		t.ok(t.defineQueued(func(q sqlQueue, version uint64) error {
			q.Queue(fmt.Sprint("ADD ", version, " -- one row for each payment"))
			return nil
		}).CatchUp(t.Context()))
		t.wantRows(3)
	})
}

func TestQueued_SlowHandlersLeaveNoTransactionIdle(t *testing.T) {
	testModel(t, func(t *modelTest) {
		d := t.withBatches()
		t.append("a", "Paid", 11)
		t.ok(t.defineQueued(func(q sqlQueue, version uint64) error {
			<-time.After(time.Second)
			return queueRow(q, version)
		}).CatchUp(t.Context()))
		if want := []int{3, 3, 3, 2}; !slices.Equal(d.batches, want) {
			t.Errorf("the batches have the sizes %v, want %v", d.batches, want)
		}
	})
}

func TestQueued_FailureStaysAlthoughTheDatabaseGoesOn(t *testing.T) {
	testModel(t, func(t *modelTest) {
		for range 5 {
			t.append("a", "Paid", 1)
		}
		t.wantError(t.defineQueued(func(q sqlQueue, version uint64) error {
			if version == 3 {
				q.Queue("nonsense")
				_, _ = q.Connection()
			}
			return queueRow(q, version)
		}).CatchUp(t.Context()), client.ErrStuck, "version 3 of a")
		if rows := t.tables.Rows(); !slices.Equal(rows, []string{"0", "1", "2"}) {
			t.Errorf("the rows are %q", rows)
		}
	})
}

func TestQueued_SendsNothingAfterARollback(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.withBatches()
		t.append("a", "Paid", 1)
		t.wantError(t.defineQueued(func(q sqlQueue, version uint64) error {
			tx, err := q.Connection()
			t.ok(err)
			t.ok(tx.Rollback())
			return queueRow(q, version)
		}).CatchUp(t.Context()), sql.ErrTxDone, "STUCK")
		t.wantRows(0)
	})
}

func TestQueued_OutlastsAPanicInTheDriver(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.withBatches()
		t.append("a", "Paid", 1)
		t.wantError(t.defineQueued(func(q sqlQueue, _ uint64) error {
			q.Queue("PANIC")
			return nil
		}).CatchUp(t.Context()), client.ErrStuck, "panic(string)")
	})
}

func TestQueued_RefusesTheQueueOfAnEarlierBatch(t *testing.T) {
	testModel(t, func(t *modelTest) {
		var kept sqlQueue
		model := t.defineQueued(func(q sqlQueue, version uint64) error {
			if kept == nil {
				kept = q
			}
			return queueRow(kept, version)
		})
		t.append("a", "Paid", 1)
		t.ok(model.CatchUp(t.Context()))
		t.append("a", "Paid", 1)
		t.wantError(model.CatchUp(t.Context()), client.ErrStuck, "has kept the queue")
		t.wantRows(1)
	})
}
