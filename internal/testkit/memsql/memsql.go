// Package memsql is a database in memory for the tests and benchmarks of read models, so that this module needs no SQL
// driver. It answers the statements of a read model as SQLite does. A handler can execute "ADD text", which adds a row.
package memsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A Database has one writer at a time, and readers that see only what is committed.
type Database struct {
	// After, if not nil, is called after each statement that has succeeded. Its error replaces the result.
	After func(statement string) error

	writer    chan struct{} // a lock that testing/synctest can wait for
	mu        sync.Mutex
	committed tables
}

type tables struct {
	checkpoints map[string]string // nil: there is no such table
	rows        []string
}

// Open returns a pool of connections. Call it once.
func (d *Database) Open() *sql.DB {
	d.writer = make(chan struct{}, 1)
	return sql.OpenDB(d.Connector())
}

// Connector returns the driver of a database that is open, for a test that wraps it.
func (d *Database) Connector() driver.Connector { return connector{d} }

// Rows returns the texts that handlers have added and committed.
func (d *Database) Rows() []string { return slices.Clone(d.snapshot().rows) }

func (d *Database) snapshot() *tables {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &tables{maps.Clone(d.committed.checkpoints), d.committed.rows}
}

var (
	selectRow = regexp.MustCompile(`^SELECT .* WHERE name = '(.*)'$`)
	insertRow = regexp.MustCompile(`^INSERT .* VALUES \('(.*)', '(.*)'\)$`)
	updateRow = regexp.MustCompile(`^UPDATE .* SET position = '(.*)' WHERE name = '(.*?)'( AND position = '(.*)')?$`)

	errNoTable = errors.New("no such table: sierradb_checkpoints")
)

func (t *tables) change(statement string) (changedRows int64, err error) {
	verb, rest, _ := strings.Cut(statement, " ")
	insert, update := insertRow.FindStringSubmatch(statement), updateRow.FindStringSubmatch(statement)
	switch {
	case verb == "ADD":
		t.rows = append(t.rows, rest)
	case verb == "CREATE":
		if t.checkpoints == nil {
			t.checkpoints = map[string]string{}
		}
	case t.checkpoints == nil:
		return 0, errNoTable
	case verb == "DROP":
		t.checkpoints = nil
	case verb == "DELETE":
		clear(t.checkpoints)
	case insert != nil:
		if _, exists := t.checkpoints[insert[1]]; exists {
			return 0, errors.New("UNIQUE constraint failed")
		}
		t.checkpoints[insert[1]] = insert[2]
	case update != nil:
		if old, exists := t.checkpoints[update[2]]; !exists || update[3] != "" && old != update[4] {
			return 0, nil
		}
		t.checkpoints[update[2]] = update[1]
	default:
		return 0, fmt.Errorf("unknown statement %q", statement)
	}
	return 1, nil
}

type connector struct{ db *Database }

func (c connector) Connect(context.Context) (driver.Conn, error) { return &conn{db: c.db}, nil }
func (c connector) Driver() driver.Driver                        { return nil }

type conn struct {
	db *Database
	tx *tables // nil: each statement commits
}

func (c *conn) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }
func (c *conn) Close() error                        { return c.Rollback() }

func (c *conn) Begin() (driver.Tx, error) {
	c.db.writer <- struct{}{}
	c.tx = c.db.snapshot()
	return c, nil
}

func (c *conn) Commit() error {
	if c.tx != nil {
		c.db.mu.Lock()
		c.db.committed = *c.tx
		c.db.mu.Unlock()
	}
	c.Rollback()
	return c.after("COMMIT")
}

func (c *conn) Rollback() error {
	if c.tx != nil {
		c.tx = nil
		<-c.db.writer
	}
	return nil
}

func (c *conn) ExecContext(_ context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	switch statement {
	case "COMMIT":
		return driver.ResultNoRows, c.Commit()
	case "ROLLBACK":
		return driver.ResultNoRows, c.Rollback()
	case "SAVEPOINT sierradb", "RELEASE SAVEPOINT sierradb":
		if c.tx == nil {
			return nil, errors.New("no such savepoint")
		}
		return driver.ResultNoRows, c.after(statement)
	}
	if c.tx == nil {
		c.Begin()
		defer c.Commit()
	}
	changed, err := c.tx.change(statement)
	if err != nil {
		return nil, err
	}
	return driver.RowsAffected(changed), c.after(statement)
}

func (c *conn) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	visible := c.tx
	if visible == nil {
		visible = c.db.snapshot()
	}
	name := selectRow.FindStringSubmatch(query)
	switch {
	case query == "SELECT sqlite_version()":
		return &oneText{text: "3"}, c.after(query)
	case name == nil:
		return nil, fmt.Errorf("unknown query %q", query)
	case visible.checkpoints == nil:
		return nil, errNoTable
	}
	return &oneText{text: visible.checkpoints[name[1]]}, c.after(query)
}

func (c *conn) after(statement string) error {
	if c.db.After == nil {
		return nil
	}
	return c.db.After(statement)
}

type oneText struct {
	text   string
	isRead bool
}

func (r *oneText) Columns() []string { return []string{"text"} }
func (r *oneText) Close() error      { return nil }

func (r *oneText) Next(row []driver.Value) error {
	if r.isRead {
		return io.EOF
	}
	r.isRead = true
	row[0] = r.text
	return nil
}
