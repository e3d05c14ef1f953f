package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"

	"sierradb/core/actor"
	"sierradb/internal/archive"
)

const (
	// idleInterval is short, because a cluster takes at least 24 intervals to settle.
	idleInterval = 250 * time.Millisecond
	// idleIntervals is for how many intervals the requests are counted.
	idleIntervals = 40
)

// idle counts the requests that three nodes without clients send to S3.
func (a *archiving) idle(ctx context.Context) (string, error) {
	if a.s3 == nil {
		return "Not measured: only requests to S3 can be counted.\n", nil
	}
	t, err := a.newTarget()
	if err != nil {
		return "", err
	}
	endpoint, err := url.Parse("http://" + a.s3.Address)
	if err != nil {
		return "", err
	}
	var requests atomic.Int64
	var putAt atomic.Pointer[time.Time]
	forward := httputil.NewSingleHostReverseProxy(endpoint) // it keeps the Host header, which is signed
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.Method == http.MethodPut {
			putAt.Store(new(time.Now()))
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	c, err := a.startNodes(ctx, 3, a.settingsFor(t.through(proxy.URL), idleInterval))
	defer c.stop()
	if err != nil {
		return "", err
	}
	l := &pacedLoad{nodes: c.nodes, rate: 1000, window: 4 * idleInterval}
	if _, err := l.run(ctx); err != nil {
		return "", err
	}
	if err := t.await(ctx, c.nodes[0], int(l.acknowledged.Load())); err != nil {
		return "", err
	}
	// A shipper lists its pieces once more, some time after its election or after a failed Put. A new cluster hands some
	// buckets over after a few seconds, and each new leader ships an entry.
	settling := time.Duration(archive.SettleTime(actor.Instant(idleInterval))) + 8*idleInterval
	for range 3 {
		wait(ctx, settling-time.Since(*putAt.Load()))
	}
	before := requests.Load()
	wait(ctx, idleIntervals*idleInterval)
	after := requests.Load()
	// An archive that has stopped working would send nothing either.
	entries, err := t.entries(ctx)
	if err == nil {
		_, err = l.run(ctx)
	}
	if err == nil {
		err = t.await(ctx, c.nodes[0], entries+1)
	}
	return fmt.Sprintf("Requests of three nodes:\n\n"+
		"| until they have settled | in the next %d intervals of %s |\n| ---: | ---: |\n| %d | %d |\n",
		idleIntervals, idleInterval, before, after-before), err
}
