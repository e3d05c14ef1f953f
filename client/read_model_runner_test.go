package client_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/client"
	"sierradb/internal/testkit/memsql"
	"sierradb/node"
	"sierradb/node/tcp"
)

// A modelTest has a node and an SQL database, in memory and in virtual time.
type modelTest struct {
	*testing.T
	dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	db     *client.Client
	tables memsql.Database
	pool   *sql.DB
	log    sharedText
	sent   sharedText // to the node
}

type sqlProjection = client.Projection[*sql.Tx]

type sharedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *sharedText) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *sharedText) count(part string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Count(s.text.String(), part)
}

func testModel(t *testing.T, test func(*modelTest)) {
	synctest.Test(t, func(t *testing.T) {
		m := &modelTest{T: t}
		store, err := node.OpenMemory(node.Options{SegmentSize: 1 << 20})
		m.ok(err)
		ln := tcp.NewLocal()
		server := tcp.Serve(store, ln, tcp.Options{Loops: tcp.NoLoops})
		logger := slog.New(slog.NewTextHandler(&m.log, nil))
		m.dial = recordingDial(ln, &m.sent)
		m.db, err = client.New(client.Options{Addr: "local:0", Dial: m.dial, Logger: logger})
		m.ok(err)
		m.pool = m.tables.Open()
		m.exec(client.CheckpointTableSQL)
		t.Cleanup(func() {
			m.ok(errors.Join(m.db.Close(), m.pool.Close(), server.Shutdown(context.Background()), store.Close()))
		})
		test(m)
	})
}

func (t *modelTest) ok(err error) {
	t.Helper()
	t.wantError(err, nil, "")
}

func (t *modelTest) wantError(err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(fmt.Sprint(err), text) {
		t.Fatalf("got the error %v, want %v with %q", err, want, text)
	}
}

func (t *modelTest) wantRows(want int) {
	t.Helper()
	rows := slices.Sorted(slices.Values(t.tables.Rows()))
	if distinct := len(slices.Compact(rows)); len(rows) != want || distinct != want {
		t.Fatalf("the table has %d rows of %d events, want %d", len(rows), distinct, want)
	}
}

func (t *modelTest) wantLogged(text string, want int) {
	t.Helper()
	if got := t.log.count(text); got != want {
		t.Fatalf("%q was logged %d times, want %d", text, got, want)
	}
}

// append appends one transaction.
func (t *modelTest) append(stream, name string, count int) {
	e := client.NewEvent{Stream: stream, Name: name, Payload: []byte("1")}
	_, err := t.db.AppendAll(t.Context(), slices.Repeat([]client.NewEvent{e}, count)...)
	t.ok(err)
}

func (t *modelTest) exec(statement string) {
	_, err := t.pool.Exec(statement)
	t.ok(err)
}

func (t *modelTest) define(p sqlProjection) *client.ReadModel {
	if p.Apply == nil {
		p.Apply = addRow
	}
	p.IgnoreForgotten = p.OnForgotten == nil
	model, err := client.NewReadModel(t.db, "m", client.SQL(t.pool), p)
	t.ok(err)
	return model
}

func (t *modelTest) start(model *client.ReadModel) {
	var running sync.WaitGroup
	running.Go(func() { model.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

func (t *modelTest) limited() context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func addRow(_ context.Context, tx *sql.Tx, e client.Event) error {
	if e.Name == "Poison" {
		return errors.New("poisoned")
	}
	_, err := tx.Exec(fmt.Sprint("ADD ", e.Stream, "@", e.Version))
	return err
}

func TestReadModel_CheckpointStaysBeforeATransactionThatSpansPages(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 700)
		t.append("a", "Poison", 700)
		t.wantError(t.define(sqlProjection{}).CatchUp(t.Context()), client.ErrStuck, "version 700 of a")
		t.wantRows(700)
		t.db = t.db.WithStrict(false) // it stands for the client of the next release
		corrected := t.define(sqlProjection{Apply: func(ctx context.Context, tx *sql.Tx, e client.Event) error {
			e.Name = "Paid"
			return addRow(ctx, tx, e)
		}})
		t.ok(corrected.CatchUp(t.Context()))
		t.wantRows(1400)
	})
}

func TestReadModel_TwoInstances(t *testing.T) {
	testModel(t, func(t *modelTest) {
		model := t.define(sqlProjection{})
		t.start(model)
		t.start(t.define(sqlProjection{}))
		for i := range 20 {
			t.append(fmt.Sprint("s", i), "Paid", 3)
			t.ok(model.Wait(t.limited()))
			t.wantRows(3 * (i + 1))
		}
		t.wantLogged("starts from the first event", 1)
	})
}

func TestReadModel_OutlastsALostReplyToEachStatement(t *testing.T) {
	for lost, statements := 1, 1; lost <= statements; lost++ {
		testModel(t, func(t *modelTest) {
			statements = 0
			t.tables.After = func(string) error {
				statements++
				if statements == lost {
					return errors.New("timeout")
				}
				return nil
			}
			t.append("a", "Paid", 2)
			t.ok(t.define(sqlProjection{}).CatchUp(t.Context()))
			t.wantRows(2)
		})
	}
}

func TestReadModel_EndedTransaction(t *testing.T) {
	f := func(statement string, failure, want error) {
		testModel(t, func(t *modelTest) {
			t.append("a", "Paid", 1)
			model := t.define(sqlProjection{Apply: func(_ context.Context, tx *sql.Tx, _ client.Event) error {
				tx.Exec(statement)
				return failure
			}})
			t.wantError(model.CatchUp(t.Context()), want, "")
			_, err := t.define(sqlProjection{}).Lag(t.Context())
			if errors.Is(err, client.ErrInconsistent) != (want == client.ErrInconsistent) {
				t.Errorf("after %s and %v, another instance gets %v", statement, failure, err)
			}
		})
	}
	f("COMMIT", nil, client.ErrInconsistent)
	f("ROLLBACK", nil, client.ErrInconsistent)
	f("ROLLBACK", errors.New("a later failure"), client.ErrInconsistent)
	f("ROLLBACK", errors.New("database or disk is full"), client.ErrStuck)
}

func TestReadModel_RetryGetsTheStoredData(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 1)
		t.append("a", "Paid", 1)
		var seen string
		model := t.define(sqlProjection{Apply: func(_ context.Context, _ *sql.Tx, e client.Event) error {
			seen += string(e.Payload)
			e.Payload[0]++
			if len(seen) == 2 {
				panic("once")
			}
			return nil
		}})
		t.ok(model.CatchUp(t.Context()))
		if seen != "1111" {
			t.Errorf("the handler has got the payloads %s, want 1111", seen)
		}
	})
}

func TestReadModel_DroppedTable(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 2)
		model := t.define(sqlProjection{})
		t.start(model)
		t.ok(model.Wait(t.limited()))
		var last string
		t.ok(t.pool.QueryRow("SELECT position FROM sierradb_checkpoints WHERE name = 'm'").Scan(&last))

		t.exec("DROP TABLE sierradb_checkpoints")
		t.append("a", "Paid", 1)
		t.wantError(model.Wait(t.limited()), client.ErrBehind, last)
		t.wantError(t.define(sqlProjection{}).CatchUp(t.Context()), client.ErrNoCheckpoint, "CREATE")
		t.exec("CREATE TABLE sierradb_checkpoints")
		t.wantError(model.Wait(t.limited()), client.ErrBehind, last)
		t.wantRows(2)

		t.exec("INSERT INTO sierradb_checkpoints VALUES ('m', '" + last + "')")
		t.ok(model.Wait(t.limited()))
		t.wantRows(3)
		t.exec("DELETE FROM sierradb_checkpoints")
		t.ok(model.Wait(t.limited()))
		t.wantLogged("starts from the first event", 2)
	})
}

func TestReadModel_LogsAnOutageOnce(t *testing.T) {
	testModel(t, func(t *modelTest) {
		port := 50_000
		t.tables.After = func(statement string) error {
			if !strings.Contains(statement, "sierradb_checkpoints") {
				return nil
			}
			port++
			return fmt.Errorf("read tcp 127.0.0.1:%d: connection reset", port)
		}
		t.append("a", "Paid", 1)
		t.wantError(t.define(sqlProjection{}).Run(t.limited()), context.DeadlineExceeded, "")
		t.wantLogged("will try again", 1)
	})
}

func TestReadModel_LogsTheStackOfAPanicOnce(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 1)
		model := t.define(sqlProjection{Apply: func(context.Context, *sql.Tx, client.Event) error { panic("always") }})
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		t.wantError(model.Run(ctx), context.DeadlineExceeded, "")
		t.wantLogged("panic(string) at read_model_runner_test.go:", 2)
		t.wantLogged("stack=", 1)
		t.wantLogged("always", 0)
	})
}

func TestReadModel_NeedsItsTable(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.exec("DROP TABLE sierradb_checkpoints")
		t.append("a", "Paid", 1)
		t.wantError(t.define(sqlProjection{}).CatchUp(t.Context()), client.ErrNoCheckpoint, client.CheckpointTableSQL)
		t.wantRows(0)
	})
}

func TestReadModel_Notices(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 1)
		_, err := t.db.Forget(t.Context(), client.StreamID{ID: "a"})
		t.ok(err)
		ignoring := t.define(sqlProjection{})
		t.ok(ignoring.Wait(t.limited()))
		t.ok(ignoring.CatchUp(t.Context()))
		t.wantRows(0)

		t.append("b", client.ForgottenName, 1)
		err = t.define(sqlProjection{OnForgotten: addRow}).CatchUp(t.Context())
		t.wantError(err, client.ErrStuck, "named Forgotten has data")
		t.wantRows(0)
	})
}

func (t *modelTest) trim(stream string) {
	_, err := t.db.KeepLast(t.Context(), client.StreamID{ID: stream}, 0)
	t.ok(err)
}

func TestReadModel_StopsAtTrimmedEvents(t *testing.T) {
	for _, earlier := range []int{1, 300} { // more than a wait reads at once
		testModel(t, func(t *modelTest) {
			t.append("{s}kept", "Paid", earlier)
			t.append("{s}gone", "Paid", 1)
			t.trim("{s}gone")
			model := t.define(sqlProjection{})
			_, err := model.Lag(t.Context())
			for _, err := range []error{
				err, model.Run(t.limited()), model.CatchUp(t.limited()), model.Wait(t.limited()),
				model.WaitStream(t.limited(), client.StreamID{ID: "{s}kept"}),
			} {
				t.wantError(err, client.ErrIncompleteHistory, `"{s}gone" are trimmed`)
			}
			t.wantRows(0)
			t.ok(t.define(sqlProjection{AllowDeleted: true}).CatchUp(t.Context()))
			t.wantRows(earlier)
		})
	}
}

func TestWait_TakesNoTrimForALossOnceTheModelHasPassedIt(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 1)
		model := t.define(sqlProjection{})
		release := t.holdNextReply()
		result := t.beginWaits(model, 1) // it has read the checkpoint
		t.ok(model.CatchUp(t.Context()))
		t.trim("a")
		release()
		t.ok(<-result)
	})
}

func TestReadModel_TakesNoTrimForALossOnceAnotherInstanceHasPassedIt(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 1)
		var loads atomic.Int64
		held, released := make(chan struct{}), make(chan struct{})
		t.tables.After = func(statement string) error {
			if strings.Contains(statement, "FROM sierradb_checkpoints") && loads.Add(1) == 2 { // the first opens the run
				close(held)
				<-released
			}
			return nil
		}
		late := make(chan error)
		go func() { late <- t.define(sqlProjection{}).CatchUp(t.Context()) }()
		<-held
		t.ok(t.define(sqlProjection{}).CatchUp(t.Context()))
		t.trim("a")
		close(released)
		t.ok(<-late)
		t.wantRows(1)
	})
}

func TestReadModel_IgnoreForgottenHidesOnlyNotices(t *testing.T) {
	testModel(t, func(t *modelTest) {
		for _, payload := range []string{"umbrella", ""} {
			e := client.NewEvent{Stream: "a", Name: client.ForgottenName, Payload: []byte(payload)}
			_, err := t.db.WithStrict(false).Append(t.Context(), e)
			t.ok(err)
		}
		var seen []string
		model := t.define(sqlProjection{Apply: func(_ context.Context, _ *sql.Tx, e client.Event) error {
			seen = append(seen, string(e.Payload))
			return nil
		}})
		t.ok(model.CatchUp(t.Context()))
		if !slices.Equal(seen, []string{"umbrella"}) {
			t.Errorf("the handler has got %q", seen)
		}
	})
}
