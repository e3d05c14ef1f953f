package client_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/client"
	"sierradb/node"
	"sierradb/node/tcp"
)

// A slowConn reads 16 KiB and writes 64 KiB a second, in virtual time.
type slowConn struct {
	net.Conn
	isHung *atomic.Bool // the node gets nothing, but the system's buffers still take the bytes
}

const slowBytes = 16 << 10

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), slowBytes/4)])
	<-time.After(time.Duration(n) * time.Second / slowBytes)
	return n, err
}

func (c slowConn) Write(p []byte) (written int, _ error) {
	if c.isHung.Load() {
		return len(p), nil
	}
	for part := range slices.Chunk(p, slowBytes/4) {
		<-time.After(time.Duration(len(part)) * time.Second / slowBytes / 4)
		n, err := c.Conn.Write(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func testSlowLink(t *testing.T, addr string, test func(*testing.T, *client.Client, *atomic.Bool, *sharedText)) {
	synctest.Test(t, func(t *testing.T) {
		store, err := node.OpenMemory(node.Options{SegmentSize: 16 << 20})
		noError(t, err)
		ln := tcp.NewLocal()
		server := tcp.Serve(store, ln, tcp.Options{Loops: tcp.NoLoops})
		var isHung atomic.Bool
		var log sharedText
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := ln.Dial(ctx, network, addr)
			return slowConn{conn, &isHung}, err
		}
		logger := slog.New(slog.NewTextHandler(&log, nil))
		db, err := client.New(client.Options{Addr: addr, Dial: dial, Connections: 1, Logger: logger})
		noError(t, err)
		defer func() { noError(t, errors.Join(db.Close(), server.Shutdown(context.Background()), store.Close())) }()
		test(t, db, &isHung, &log)
	})
}

func TestSlowLink_NeedsNoRetry(t *testing.T) {
	for _, addr := range []string{"one:1", "one:1,two:1"} {
		testSlowLink(t, addr, func(t *testing.T, db *client.Client, _ *atomic.Bool, log *sharedText) {
			payload := strings.Repeat("x", 4<<20)
			stored, err := appendAndGet(t, db, client.NewEvent{Payload: []byte(payload)})
			if retries := log.count("retried"); err != nil || string(stored.Payload) != payload || retries > 0 {
				t.Errorf("%s: got %d bytes and %v after %d retries", addr, len(stored.Payload), err, retries)
			}
		})
	}
}

func TestSlowLink_LaterCommandsKeepNoHungNode(t *testing.T) {
	testSlowLink(t, "one:1", func(t *testing.T, db *client.Client, isHung *atomic.Bool, _ *sharedText) {
		noError(t, db.WaitForCluster(t.Context()))
		isHung.Store(true)
		go func() {
			for t.Context().Err() == nil {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				db.Do(ctx, "PING", strings.Repeat("x", 200<<10))
				<-ctx.Done()
				cancel()
			}
		}()
		began := time.Now()
		_, err := db.Do(t.Context(), "PING")
		if took := time.Since(began); !errors.Is(err, client.ErrConnection) || took != 30*time.Second {
			t.Errorf("got %v after %v, want a lost connection after the ReplyTimeout", err, took)
		}
	})
}

func TestRetry_LogsAnOutageOnce(t *testing.T) {
	testSlowLink(t, "one:1,two:1", func(t *testing.T, db *client.Client, isHung *atomic.Bool, log *sharedText) {
		noError(t, db.WaitForCluster(t.Context()))
		isHung.Store(true)
		_, _, err := db.StreamVersion(t.Context(), "s")
		if lines := log.count("\n"); !errors.Is(err, client.ErrConnection) || lines != 1 {
			t.Errorf("got %v, and %d lines in the log", err, lines)
		}
	})
}
