package client

import (
	"context"
	"database/sql"
)

// A Database holds the tables and the checkpoint of a [ReadModel]. Its transactions have the type Tx. Get it from [SQL]
// or [Pgx].
type Database[Tx any] struct{ db sqlDatabase }

type sqlDatabase struct {
	exec  sqlExec
	text  sqlText
	begin func(ctx context.Context) (sqlTransaction, error)
}

type sqlTransaction struct {
	handle           any // what the handlers get
	exec             sqlExec
	text             sqlText
	commit, rollback func() error
}

type (
	sqlExec func(ctx context.Context, statement string) (changedRows int64, err error)
	sqlText func(ctx context.Context, query string) (string, error)
)

// SQL returns a database of database/sql for read models.
func SQL(db *sql.DB) Database[*sql.Tx] {
	return Database[*sql.Tx]{sqlDatabase{
		exec: execOfSQL(db.ExecContext),
		text: textOf(db.QueryRowContext),
		begin: func(ctx context.Context) (sqlTransaction, error) {
			tx, err := db.BeginTx(ctx, nil)
			if err != nil {
				return sqlTransaction{}, err
			}
			return sqlTransaction{tx, execOfSQL(tx.ExecContext), textOf(tx.QueryRowContext), tx.Commit, tx.Rollback}, nil
		},
	}}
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
		exec: execOfPgx(pool.Exec),
		text: textOf(pool.QueryRow),
		begin: func(ctx context.Context) (sqlTransaction, error) {
			tx, err := pool.Begin(ctx)
			if err != nil {
				return sqlTransaction{}, err
			}
			commit := func() error { return tx.Commit(ctx) }
			rollback := func() error { return tx.Rollback(ctx) }
			var text sqlText // stays nil for a wrapper of pgx that lacks the method
			if reader, ok := any(tx).(pgxReader[Row]); ok {
				text = textOf(reader.QueryRow)
			}
			return sqlTransaction{tx, execOfPgx(tx.Exec), text, commit, rollback}, nil
		},
	}}
}

func execOfPgx[Tag pgxTag](exec func(context.Context, string, ...any) (Tag, error)) sqlExec {
	return func(ctx context.Context, statement string) (int64, error) {
		tag, err := exec(ctx, statement)
		return tag.RowsAffected(), err
	}
}
