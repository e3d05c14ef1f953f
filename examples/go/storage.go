package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/node"
	"sierradb/node/console"
	"sierradb/node/tcp"
	"sierradb/node/web"
)

// connect returns a client of the store at SIERRADB, or else of one in this process, and what closes both.
func connect(ctx context.Context, data string) (_ *client.Client, stop func() error, err error) {
	o := client.Options{Addr: os.Getenv("SIERRADB"), Strict: true, Logger: slog.Default()}
	stopStore := func() error { return nil }
	if o.Addr == "" {
		if o.Addr, stopStore, err = embedStore(filepath.Join(data, "store")); err != nil {
			return nil, nil, err
		}
	}
	db, err := client.New(o)
	if err != nil {
		return nil, nil, errors.Join(err, stopStore())
	}
	stop = func() error { return errors.Join(db.Close(), stopStore()) }
	if err := db.WaitForCluster(ctx); err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return db, stop, nil
}

// embedStore serves a store and its console on a free port of the loopback interface.
func embedStore(dir string) (addr string, stop func() error, _ error) {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	store, err := node.Open(dir, node.Options{Logger: log})
	if err != nil {
		return "", nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, errors.Join(err, store.Close())
	}
	browsers := tcp.NewLocal()
	users := func() *access.Users { return store.Policy().Users }
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, listener.Addr().String())
	}
	pages := web.Serve(browsers, web.NewMetrics(node.Version), console.New(dial, users), log)
	pages.Open(store)
	server := tcp.Serve(store, listener, tcp.Options{HTTP: browsers, Logger: log})
	slog.Info("the console is at http://" + listener.Addr().String())
	stop = func() error { return errors.Join(pages.Close(), server.Shutdown(context.Background()), store.Close()) }
	return listener.Addr().String(), stop, nil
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

func createTables(ctx context.Context, pool *sql.DB) error {
	for _, create := range tables {
		_, err := pool.ExecContext(ctx, create)
		if err != nil { // another instance may have created the table at the same moment
			_, err = pool.ExecContext(ctx, create)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
