package client_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
)

// A fakePostgres answers as PostgreSQL does, from the tables of a modelTest. Like lib/pq, its driver waits for a reply
// until its socket is closed, whatever becomes of the context.
type fakePostgres struct {
	tables *sql.DB

	mu    sync.Mutex
	conns []*fakePostgresConn
	locks map[string]*fakePostgresConn
	log   []string // the statements of all transactions
}

func (p *fakePostgres) Driver() driver.Driver { return nil }

func (p *fakePostgres) Connect(context.Context) (driver.Conn, error) {
	socket, _ := net.Pipe()
	c := &fakePostgresConn{c: socket, server: p}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = append(p.conns, c)
	return c, nil
}

// failOver lets all connections fall silent, and ends their transactions.
func (p *fakePostgres) failOver() {
	p.mu.Lock()
	conns := p.conns
	p.mu.Unlock()
	for _, c := range conns {
		c.isSilent.Store(true)
		c.end((*sql.Tx).Rollback)
	}
}

type fakePostgresConn struct {
	c        net.Conn
	server   *fakePostgres
	tx       atomic.Pointer[sql.Tx]
	isSilent atomic.Bool
	isBroken atomic.Bool
}

func (c *fakePostgresConn) awaitReply() error {
	if !c.isSilent.Load() {
		return nil
	}
	_, err := c.c.Read(make([]byte, 1))
	c.isBroken.Store(true)
	return err
}

func (c *fakePostgresConn) end(how func(*sql.Tx) error) error {
	c.server.mu.Lock()
	for key, holder := range c.server.locks {
		if holder == c {
			delete(c.server.locks, key)
		}
	}
	c.server.mu.Unlock()
	if tx := c.tx.Swap(nil); tx != nil {
		return how(tx)
	}
	return nil
}

func (c *fakePostgresConn) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }
func (c *fakePostgresConn) IsValid() bool                       { return !c.isBroken.Load() }
func (c *fakePostgresConn) Ping(context.Context) error          { return c.awaitReply() }
func (c *fakePostgresConn) Close() error                        { return c.end((*sql.Tx).Rollback) }
func (c *fakePostgresConn) Commit() error {
	return errors.Join(c.awaitReply(), c.end((*sql.Tx).Commit))
}
func (c *fakePostgresConn) Rollback() error { return errors.Join(c.awaitReply(), c.Close()) }

func (c *fakePostgresConn) Begin() (driver.Tx, error) {
	if err := c.awaitReply(); err != nil {
		return nil, err
	}
	tx, err := c.server.tables.Begin()
	c.tx.Store(tx)
	return c, err
}

var advisoryLock = regexp.MustCompile(`^SELECT pg_(try_)?advisory_xact_lock\((\d+)\)`)

func (c *fakePostgresConn) ExecContext(_ context.Context, text string, _ []driver.NamedValue) (driver.Result, error) {
	if err := c.awaitReply(); err != nil {
		return nil, err
	}
	var result driver.Result = driver.RowsAffected(0)
	var err error
	for statement := range strings.SplitSeq(strings.TrimSuffix(text, "; "), "; ") {
		lock := advisoryLock.FindStringSubmatch(statement)
		c.server.mu.Lock()
		c.server.log = append(c.server.log, statement)
		if lock != nil {
			c.server.locks[lock[2]] = c
		}
		c.server.mu.Unlock()
		if err == nil && lock == nil && !strings.HasPrefix(statement, "SET LOCAL ") {
			result, err = c.tx.Load().Exec(statement)
		}
	}
	return result, err
}

func (c *fakePostgresConn) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	if err := c.awaitReply(); err != nil {
		return nil, err
	}
	if lock := advisoryLock.FindStringSubmatch(query); lock != nil {
		c.server.mu.Lock()
		defer c.server.mu.Unlock()
		return &oneValue{text: strconv.FormatBool(c.server.locks[lock[2]] == nil)}, nil
	}
	switch {
	case query == "SELECT version()":
		return &oneValue{text: "PostgreSQL"}, nil
	case strings.HasPrefix(query, "SELECT relnamespace"):
		return &oneValue{text: "public"}, nil
	}
	var row oneValue
	err := c.server.tables.QueryRow(query).Scan(&row.text)
	if strings.Contains(query, "to_regclass") {
		row.text = "1 " + row.text
	}
	return &row, err
}

type oneValue struct {
	text   string
	isRead bool
}

func (*oneValue) Columns() []string { return []string{"text"} }
func (*oneValue) Close() error      { return nil }

func (v *oneValue) Next(row []driver.Value) error {
	if v.isRead {
		return io.EOF
	}
	v.isRead = true
	row[0] = v.text
	return nil
}

// usePostgres gives the test a pool with eight idle connections.
func (t *modelTest) usePostgres() *fakePostgres {
	const connections = 8
	server := &fakePostgres{tables: t.pool, locks: map[string]*fakePostgresConn{}}
	t.pool = sql.OpenDB(server)
	t.Cleanup(func() { t.ok(server.tables.Close()) })
	t.pool.SetMaxOpenConns(connections)
	t.pool.SetMaxIdleConns(connections)
	for range connections {
		conn, err := t.pool.Conn(t.Context())
		t.ok(err)
		defer conn.Close()
	}
	return server
}

func (t *modelTest) within30s() context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

const silenceLogged = "gets no answer from its database"

func TestReadModel_GoesOnAfterASilentFailover(t *testing.T) {
	for _, c := range []struct {
		isInHandler bool
		connections int
	}{{false, 8}, {true, 8}, {false, 1}} {
		testModel(t, func(t *modelTest) {
			server := t.usePostgres()
			t.pool.SetMaxOpenConns(c.connections)
			failOver := sync.OnceFunc(server.failOver)
			model := t.define(sqlProjection{Apply: func(ctx context.Context, tx *sql.Tx, e client.Event) error {
				if e.Version == 1 {
					failOver()
				}
				return addRow(ctx, tx, e)
			}})
			t.start(model)
			t.append("a", "Paid", 1)
			t.ok(model.Wait(t.limited()))
			if !c.isInHandler {
				failOver()
			}
			t.append("a", "Paid", 1)
			<-t.within30s().Done() // a wait would remove the dead connections for the runner
			t.wantRows(2)
			if t.log.count(silenceLogged) == 0 || t.log.count("STUCK") > 0 {
				t.Errorf("the log is %s", &t.log.text)
			}
		})
	}
}

func TestWait_GoesOnAfterASilentFailover(t *testing.T) {
	testModel(t, func(t *modelTest) {
		server := t.usePostgres()
		model := t.define(sqlProjection{})
		t.append("a", "Paid", 1)
		t.ok(model.CatchUp(t.Context()))
		server.failOver()
		t.ok(model.Wait(t.Context()))
		server.failOver()
		_, err := model.Lag(t.within30s())
		t.ok(err)
		t.wantLogged(silenceLogged, 2)
	})
}

func TestReadModel_LetsAHandlerTakeItsTime(t *testing.T) {
	for _, connections := range []int{1, 8} {
		testModel(t, func(t *modelTest) {
			server := t.usePostgres()
			t.pool.SetMaxOpenConns(connections)
			t.tables.After = func(statement string) error {
				if strings.HasPrefix(statement, "ADD") {
					<-time.After(10 * time.Minute)
				}
				return nil
			}
			t.append("a", "Paid", 1)
			t.ok(t.define(sqlProjection{}).CatchUp(t.Context()))
			t.wantRows(1)
			t.wantLogged(silenceLogged, 0)
			if last := server.log[len(server.log)-1]; last != "SET LOCAL enable_seqscan TO DEFAULT" {
				t.Errorf("the last statement before the commit is %q", last)
			}
		})
	}
}
