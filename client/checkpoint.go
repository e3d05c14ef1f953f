package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// The statements have no parameters, whose form differs between drivers. The characters of names and positions are
// checked instead.
var (
	readModelName  = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,64}$`)
	storedPosition = regexp.MustCompile(`^((types [0-9a-f,]* )?A[A-Za-z0-9_-]+)?$`)

	missingTable = regexp.MustCompile(`no such table|sierradb_checkpoints\W+does(n't| not) exist`)
)

// CheckpointTableSQL creates the table in which read models keep their checkpoints. Let a migration run it. A read
// model never does, because it would take a dropped table for a new database, and apply all events again.
//
// If the table was dropped, create it and insert the name and the position of each model in the same transaction. Each
// running instance logs its last position in the error NOCHECKPOINT, so take the furthest one. A model without a
// position needs a rebuild.
const CheckpointTableSQL = "CREATE TABLE IF NOT EXISTS sierradb_checkpoints " +
	"(name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)"

const (
	checkpointsTable = "sierradb_checkpoints"

	selectSchema = "SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass('sierradb_checkpoints')"
	// otherCase stands for the position in a row that only a collation takes for the model's, as that of MySQL does.
	otherCase = "the row of a name that differs only in case"
)

// A checkpointRow is the row of a read model in the table sierradb_checkpoints.
type checkpointRow struct {
	db          *watchedDatabase
	name        string
	idleTimeout time.Duration
	table       string // with its schema, once a run has resolved that
	isPostgres  bool   // known from then on, too
}

// A storedCheckpoint is the result of one read of a checkpointRow.
type storedCheckpoint struct {
	position string // Start if there is no row
	hasTable bool
	tableID  string // tells a table from a later one of the same name, if the database can
}

func (c *checkpointRow) read(ctx context.Context) (storedCheckpoint, error) {
	text, err := c.db.text(ctx, c.query())
	if err != nil {
		var coded interface{ SQLState() string }
		if missingTable.MatchString(err.Error()) || errors.As(err, &coded) && coded.SQLState() == "42P01" {
			return storedCheckpoint{}, nil
		}
		return storedCheckpoint{}, fmt.Errorf("load the checkpoint of the read model %s: %w", c.name, err)
	}
	stored := storedCheckpoint{position: text, hasTable: true}
	if c.isPostgres {
		stored.tableID, stored.position, _ = strings.Cut(text, " ")
	}
	return stored, c.check(stored.position)
}

func (c *checkpointRow) query() string {
	const form = "COALESCE(MAX(CASE REPLACE(name, '%s', '') WHEN '' THEN position ELSE '%s' END), '')"
	value := fmt.Sprintf(form, c.name, otherCase)
	if c.isPostgres {
		value = fmt.Sprintf("to_regclass('%s')::oid || ' ' || %s", strings.ReplaceAll(c.table, "'", "''"), value)
	}
	return fmt.Sprintf("SELECT %s FROM %s WHERE name = '%s'", value, c.table, c.name)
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

// open begins a run. Nothing else resolves the schema of the table.
func (c checkpointRow) open(ctx context.Context) (*runCheckpoint, error) {
	c.table = checkpointsTable
	version, err := c.db.text(ctx, "SELECT version()")
	if err != nil {
		if _, notSQLite := c.db.text(ctx, "SELECT sqlite_version()"); notSQLite != nil {
			return nil, fmt.Errorf("load the checkpoint of the read model %s: %w", c.name, err)
		}
	}
	c.isPostgres = strings.HasPrefix(version, "PostgreSQL")

	stored, err := c.read(ctx)
	if err != nil || !stored.hasTable {
		return nil, cmp.Or(err, c.errNoTable())
	}
	if c.isPostgres {
		schema, err := c.db.text(ctx, selectSchema)
		if err != nil {
			return nil, fmt.Errorf("find the schema of %s: %w", checkpointsTable, err)
		}
		c.table = schema + "." + checkpointsTable
	}
	return &runCheckpoint{checkpointRow: c, last: stored, writes: newWriteCheck(ctx, c.db, c.isPostgres)}, nil
}

func (c *checkpointRow) errNoTable() error {
	return fmt.Errorf("%w the read model %s finds no table %s: if the table was dropped, restore the model's "+
		"position, or rebuild the model from empty tables. For a new database, let a migration run %s",
		ErrNoCheckpoint, c.name, c.table, CheckpointTableSQL)
}

// A runCheckpoint is the checkpoint as one run knows it.
type runCheckpoint struct {
	checkpointRow
	last   storedCheckpoint // keeps its position when the table vanishes
	writes writeCheck
}

// load returns the stored position, or [Start] for a read model that is new or was reset.
func (c *runCheckpoint) load(ctx context.Context) (string, error) {
	stored, err := c.read(ctx)
	if err != nil {
		return "", err
	}
	isSameTable := stored.hasTable && c.last.hasTable && stored.tableID == c.last.tableID
	if !isSameTable && stored.position == Start && c.last.position != Start {
		c.last.hasTable = false
		return "", fmt.Errorf("%w the table %s was dropped, so the read model %s applies nothing until its row is "+
			"back: the last position that this instance has seen is %s", ErrNoCheckpoint, c.table, c.name, c.last.position)
	}
	if !stored.hasTable {
		return "", c.errNoTable()
	}
	c.last = stored
	return stored.position, nil
}
