package client

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"net"
	"sync"
)

// A Database holds the tables and the checkpoint of a [ReadModel]. Its transactions have the type Tx. Get it from [SQL]
// or [Pgx].
type Database[Tx any] struct{ db sqlDatabase }

type sqlDatabase struct {
	exec sqlExec
	text sqlText
	// begin passes the socket of its connection to a function as soon as it has one, unless the driver hides it.
	begin func(ctx context.Context, useSocket func(net.Conn)) (sqlTransaction, error)
	// dropDead removes the idle connections that get no answer from the pool.
	dropDead func(ctx context.Context)
}

type sqlTransaction struct {
	handle           any // what the handlers get
	exec             sqlExec
	text             sqlText
	send             sqlSend
	commit, rollback func() error // rollback is also called after commit
}

type (
	sqlExec func(ctx context.Context, statement string) (changedRows int64, err error)
	sqlText func(ctx context.Context, query string) (string, error)
)

// SQL returns a database of database/sql for read models. Let its pool open at least two connections, because the
// runner may need a second one to tell a slow statement from a lost connection.
func SQL(db *sql.DB) Database[*sql.Tx] {
	pool := sqlPool{db}
	return Database[*sql.Tx]{sqlDatabase{exec: pool.exec, text: pool.text, begin: pool.begin, dropDead: pool.dropDead}}
}

// An sqlPool takes each connection by itself, so that it can close its socket. That is the only way to interrupt a
// driver such as lib/pq, which asks the server to cancel a statement, and then waits for the reply.
type sqlPool struct{ db *sql.DB }

// take passes a connection to use, and returns it unless that fails. Like database/sql, it tries another one if the
// driver says that nothing was sent.
func (p sqlPool) take(ctx context.Context, use func(*sql.Conn, net.Conn) error) (*sql.Conn, error) {
	for others := p.db.Stats().Idle; ; others-- {
		conn, err := p.db.Conn(ctx)
		if err != nil {
			return nil, err
		}
		var socket net.Conn
		_ = conn.Raw(func(ofDriver any) error { // use reports a connection that is closed
			socket = socketOf(ofDriver)
			return nil
		})
		if err = use(conn, socket); err == nil {
			return conn, nil
		}
		conn.Close()
		if others == 0 || !errors.Is(err, driver.ErrBadConn) {
			return nil, err
		}
	}
}

// run makes one call on a connection, whose socket it closes if ctx ends meanwhile.
func (p sqlPool) run(ctx context.Context, call func(*sql.Conn) error) error {
	conn, err := p.take(ctx, func(conn *sql.Conn, socket net.Conn) error {
		if socket == nil {
			return call(conn)
		}
		stop := context.AfterFunc(ctx, func() { socket.Close() })
		err := call(conn)
		if !stop() {
			_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // the pool must not keep the connection
		}
		return err
	})
	if err == nil {
		conn.Close()
	}
	return err
}

func (p sqlPool) exec(ctx context.Context, statement string) (changedRows int64, err error) {
	err = p.run(ctx, func(conn *sql.Conn) error {
		changedRows, err = execOfSQL(conn.ExecContext)(ctx, statement)
		return err
	})
	return changedRows, err
}

func (p sqlPool) text(ctx context.Context, query string) (text string, err error) {
	err = p.run(ctx, func(conn *sql.Conn) error { return conn.QueryRowContext(ctx, query).Scan(&text) })
	return text, err
}

func (p sqlPool) begin(ctx context.Context, useSocket func(net.Conn)) (sqlTransaction, error) {
	var tx *sql.Tx
	conn, err := p.take(ctx, func(conn *sql.Conn, socket net.Conn) (err error) {
		useSocket(socket)
		tx, err = conn.BeginTx(ctx, nil)
		return err
	})
	if err != nil {
		return sqlTransaction{}, err
	}
	rollback := func() error {
		defer conn.Close()
		return tx.Rollback()
	}
	exec, text := execOfSQL(tx.ExecContext), textOf(tx.QueryRowContext)
	return sqlTransaction{tx, exec, text, sendOfSQL(conn, tx), tx.Commit, rollback}, nil
}

// dropDead pings the idle connections at the same time, because one after the other would take too long.
func (p sqlPool) dropDead(ctx context.Context) {
	var pings sync.WaitGroup
	for range p.db.Stats().Idle {
		pings.Go(func() { _ = p.run(ctx, func(conn *sql.Conn) error { return conn.PingContext(ctx) }) })
	}
	pings.Wait()
}

func execOfSQL(exec func(context.Context, string, ...any) (sql.Result, error)) sqlExec {
	return func(ctx context.Context, statement string) (int64, error) {
		result, err := exec(ctx, statement)
		if err != nil {
			return 0, err
		}
		rows, _ := result.RowsAffected() // a driver may have no count for a statement that changes no rows
		return rows, nil
	}
}

func textOf[Row pgxRow](queryRow func(context.Context, string, ...any) Row) sqlText {
	return func(ctx context.Context, query string) (text string, err error) {
		err = queryRow(ctx, query).Scan(&text)
		return text, err
	}
}

// These interfaces describe pgx, so that this package need not import it.
type (
	pgxTag            interface{ RowsAffected() int64 }
	pgxRow            interface{ Scan(...any) error }
	pgxTx[Tag pgxTag] interface {
		Exec(context.Context, string, ...any) (Tag, error)
		Commit(context.Context) error
		Rollback(context.Context) error
	}
	pgxReader[Row any] interface {
		QueryRow(context.Context, string, ...any) Row
	}
	pgxPool[Tx, Tag, Row any] interface {
		Begin(context.Context) (Tx, error)
		Exec(context.Context, string, ...any) (Tag, error)
		QueryRow(context.Context, string, ...any) Row
		Reset() // a single connection lacks it, and can neither be shared nor reconnect
	}
)

// Pgx returns a *pgxpool.Pool as a database for read models, whose handlers get a pgx.Tx.
func Pgx[Tx pgxTx[Tag], Tag pgxTag, Row pgxRow](pool pgxPool[Tx, Tag, Row]) Database[Tx] {
	return Database[Tx]{sqlDatabase{
		exec:     execOfPgx(pool.Exec),
		text:     textOf(pool.QueryRow),
		dropDead: func(context.Context) { pool.Reset() },
		begin: func(ctx context.Context, useSocket func(net.Conn)) (sqlTransaction, error) {
			tx, err := pool.Begin(ctx)
			if err != nil {
				return sqlTransaction{}, err
			}
			useSocket(socketOf(tx))
			commit := func() error { return tx.Commit(ctx) }
			rollback := func() error { return tx.Rollback(ctx) }
			var text sqlText // stays nil for a wrapper of pgx that lacks the method
			if reader, ok := any(tx).(pgxReader[Row]); ok {
				text = textOf(reader.QueryRow)
			}
			return sqlTransaction{tx, execOfPgx(tx.Exec), text, sendOfPgx(tx), commit, rollback}, nil
		},
	}}
}

func execOfPgx[Tag pgxTag](exec func(context.Context, string, ...any) (Tag, error)) sqlExec {
	return func(ctx context.Context, statement string) (int64, error) {
		tag, err := exec(ctx, statement)
		return tag.RowsAffected(), err
	}
}
