package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"sierradb/client"
	"sierradb/node/embedded"
)

// connect returns a client of the store at SIERRADB, or else of one in this process, and what closes it.
func connect(ctx context.Context, data string) (_ *client.Client, disconnect func() error, _ error) {
	addr := os.Getenv("SIERRADB")
	if addr == "" {
		store, err := embedded.Open(filepath.Join(data, "store"), embedded.Options{Addr: "127.0.0.1:0"})
		if err != nil {
			return nil, nil, err
		}
		slog.Info("the console is at http://" + store.Addr())
		return store.Client, store.Close, nil
	}
	db, err := client.New(client.Options{Addr: addr, Logger: slog.Default()})
	if err != nil {
		return nil, nil, err
	}
	if err := db.WaitForCluster(ctx); err != nil {
		return nil, nil, errors.Join(err, db.Close())
	}
	return db, db.Close, nil
}

// openPool opens the database at DATABASE_URL, or else a file of SQLite.
func openPool(data string, connections int) (*sql.DB, error) {
	driver, source := "pgx", os.Getenv("DATABASE_URL")
	if source == "" {
		// secure_delete overwrites the rows of forgotten customers.
		const options = "?_pragma=busy_timeout(10000)&_pragma=secure_delete(on)"
		driver, source = "sqlite", "file:"+url.PathEscape(filepath.Join(data, "catalog.db"))+options
	}
	pool, err := sql.Open(driver, source)
	if err == nil {
		pool.SetMaxOpenConns(connections)
	}
	return pool, err
}

// createTables stands in for a migration. It creates all tables or none, because checkpoints that are lost later must
// not come back empty beside full tables.
func createTables(ctx context.Context, pool *sql.DB) error {
	tx, err := pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	for _, create := range tables {
		if _, err := tx.ExecContext(ctx, create); err != nil {
			err = errors.Join(err, tx.Rollback())
			if _, missing := pool.ExecContext(ctx, "SELECT id FROM courses LIMIT 0"); missing != nil {
				return err
			}
			return nil // an earlier start or another instance has created them
		}
	}
	return tx.Commit()
}

// loadSecret returns SECRET. An embedded store may do without, and then gets a random one that lasts as long as it.
func loadSecret(data string) (string, error) {
	if secret := os.Getenv("SECRET"); secret != "" {
		return secret, nil
	}
	if os.Getenv("SIERRADB") != "" {
		return "", errors.New("SIERRADB needs SECRET: give all instances the same long, random text")
	}
	file := filepath.Join(data, "secret")
	secret, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(secret) == 0 {
		secret = []byte(rand.Text())
		err = os.WriteFile(file, secret, 0o600)
	}
	return string(secret), err
}
