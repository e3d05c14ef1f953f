package client_test

import (
	"context"
	"database/sql"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/node/tcp"
)

type recordingConn struct {
	net.Conn
	sent io.Writer
}

func (c recordingConn) Write(p []byte) (int, error) { return io.MultiWriter(c.sent, c.Conn).Write(p) }

func recordingDial(ln *tcp.Local, sent io.Writer) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := ln.Dial(ctx, network, addr)
		return recordingConn{conn, sent}, err
	}
}

// beginWaits returns once all of the calls are blocked.
func (t *modelTest) beginWaits(model *client.ReadModel, calls int) <-chan error {
	results, ctx := make(chan error, calls), t.limited()
	for range calls {
		go func() { results <- model.Wait(ctx) }()
	}
	synctest.Wait()
	return results
}

// holdNextReply delays the result of the next SQL statement.
func (t *modelTest) holdNextReply() (release func()) {
	var isTaken atomic.Bool
	released := make(chan struct{})
	t.tables.After = func(string) error {
		if !isTaken.Swap(true) {
			<-released
		}
		return nil
	}
	return func() { close(released) }
}

func TestWait_LooksBehindPagesOfOtherEvents(t *testing.T) {
	testModel(t, func(t *modelTest) {
		model := t.define(sqlProjection{})
		t.append("snapshot-{a}", "Snapshot", 350)
		t.ok(model.Wait(t.limited()))
		t.append("a", "Paid", 1)
		t.wantError(model.Wait(t.limited()), client.ErrBehind, "Paid, version 0 of a")
		t.wantError(model.WaitStream(t.limited(), client.StreamID{ID: "a"}), client.ErrBehind, "Paid, version 0 of a")
		if lag, err := model.Lag(t.Context()); lag == 0 || err != nil {
			t.Errorf("Lag() = %v, %v; want the age of the event", lag, err)
		}
	})
}

func TestWait_NeedsTheLastEventOfEachBucket(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 1)
		t.append("b", "Paid", 1)
		t.append("a", "Poison", 1)
		model := t.define(sqlProjection{})
		result := t.beginWaits(model, 1)
		t.start(model)
		t.wantError(<-result, client.ErrBehind, "lacks the event")
	})
}

func TestWait_SharesOnlyALaterProbe(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 1)
		model := t.define(sqlProjection{})
		t.ok(model.CatchUp(t.Context()))
		before := t.sent.count("EPREAD")
		release := t.holdNextReply()
		first := t.beginWaits(model, 1)
		later := t.beginWaits(model, 16)
		release()
		t.ok(<-first)
		for range 16 {
			t.ok(<-later)
		}
		if reads := t.sent.count("EPREAD") - before; reads != 2 {
			t.Errorf("got %d reads, want one for the first call, and one for all that began during it", reads)
		}
	})
}

func TestWait_PassesAProbeThatHangs(t *testing.T) {
	testModel(t, func(t *modelTest) {
		model := t.define(sqlProjection{})
		t.ok(model.CatchUp(t.Context()))
		release := t.holdNextReply()
		first := t.beginWaits(model, 1)
		t.ok(model.Wait(t.limited()))
		release()
		t.ok(<-first)
	})
}

func TestWaitStream(t *testing.T) {
	testModel(t, func(t *modelTest) {
		keyed := client.StreamID{ID: "k", PartitionKey: uuid.MustParse("550e8400-e29b-41d4-a716-446655440000")}
		model := t.define(sqlProjection{})
		t.append("a", "Paid", 1)
		t.ok(model.CatchUp(t.Context()))
		_, err := t.db.Append(t.Context(), client.NewEvent{Stream: "k", PartitionKey: keyed.PartitionKey, Name: "Paid"})
		t.ok(err)
		t.ok(model.WaitStream(t.limited(), client.StreamID{ID: "a"}))
		for _, stream := range []client.StreamID{keyed, {ID: "k"}, {ID: "absent"}} {
			t.wantError(model.WaitStream(t.limited(), stream), client.ErrBehind, "version 0 of k")
		}
	})
}

func TestWait_NamesAPoolThatItsCallersHaveExhausted(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.pool.SetMaxOpenConns(1)
		model := t.define(sqlProjection{})
		held, err := t.pool.Conn(t.Context())
		t.ok(err)
		t.start(model)
		t.append("a", "Paid", 1)
		began := time.Now()
		err = model.Wait(t.Context())
		t.wantError(err, client.ErrBehind, "a pool of its own")
		t.wantError(err, context.DeadlineExceeded, "")
		if took := time.Since(began); took != 10*time.Second {
			t.Errorf("the wait has taken %v", took)
		}
		t.ok(held.Close())
		t.ok(model.Wait(t.Context()))
	})
}

func TestWait_WithoutADeadlineLastsWhileTheModelAdvances(t *testing.T) {
	testModel(t, func(t *modelTest) {
		for range 4 {
			t.append("a", "Paid", 1000)
		}
		model := t.define(sqlProjection{Apply: func(context.Context, *sql.Tx, client.Event) error {
			<-time.After(4 * time.Millisecond)
			return nil
		}})
		t.start(model)
		began := time.Now()
		t.ok(model.Wait(t.Context()))
		if took := time.Since(began); took <= 10*time.Second {
			t.Errorf("the rebuild has taken only %v", took)
		}
	})
}

func TestWait_EndsWithTheCommitOfItsOwnRunner(t *testing.T) {
	testModel(t, func(t *modelTest) {
		const eachEvent = 777 * time.Millisecond // ends between two polls
		model := t.define(sqlProjection{Apply: func(ctx context.Context, tx *sql.Tx, e client.Event) error {
			<-time.After(eachEvent)
			return addRow(ctx, tx, e)
		}})
		t.append("a", "Paid", 1)
		t.start(model)
		synctest.Wait() // so the second event is in a later batch, and the first batch must not end the wait
		t.append("a", "Paid", 1)
		began := time.Now()
		t.ok(model.Wait(t.limited()))
		t.wantRows(2)
		if took := time.Since(began); took != 2*eachEvent {
			t.Errorf("the wait has taken %v, want %v", took, 2*eachEvent)
		}
	})
}
