package client_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
)

// A switchedNetwork can break all its connections, and refuse new ones.
type switchedNetwork struct {
	isDown atomic.Bool
	conns  sync.Map
}

func (n *switchedNetwork) goDown() {
	n.isDown.Store(true)
	for conn := range n.conns.Range {
		conn.(net.Conn).Close()
	}
}

func TestLoops_LogTheBeginningAndTheEndOfAnOutage(t *testing.T) {
	loops := map[string]func(context.Context, *modelTest){
		"worker": func(ctx context.Context, t *modelTest) {
			_ = t.db.Work(ctx, client.Worker{Group: "g", Handle: func(context.Context, client.Job) error { return nil }})
		},
		"read model": func(ctx context.Context, t *modelTest) { _ = t.define(sqlProjection{}).Run(ctx) },
		"subscription": func(ctx context.Context, t *modelTest) {
			for range t.db.Follow(ctx, client.All(), client.Start) {
			}
		},
	}
	for name, loop := range loops {
		t.Run(name, func(t *testing.T) {
			testModel(t, func(t *modelTest) {
				_, err := t.db.Do(t.Context(), "EGROUP", "CREATE", "g", "FROM", "0")
				t.ok(err)
				var network switchedNetwork
				t.ok(t.db.Close())
				t.db, err = client.New(client.Options{
					Addr: "local:0", Logger: slog.New(slog.NewTextHandler(&t.log, nil)),
					Dial: func(ctx context.Context, kind, addr string) (net.Conn, error) {
						if network.isDown.Load() {
							return nil, errors.New("connection refused")
						}
						conn, err := t.dial(ctx, kind, addr)
						if err == nil {
							network.conns.Store(conn, true)
						}
						return conn, err
					},
				})
				t.ok(err)
				ctx, stop := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer running.Wait()
				defer stop()
				running.Go(func() { loop(ctx, t) })
				pass := func(seconds time.Duration) { <-time.After(seconds * time.Second) } // in virtual time
				pass(2)
				for lines, seconds := range []time.Duration{2, 12, 45} {
					network.goDown()
					pass(seconds)
					t.wantLogged("still waiting", lines)
					network.isDown.Store(false)
					pass(5)
					t.wantLogged("answers again", lines)
				}
			})
		})
	}
}
