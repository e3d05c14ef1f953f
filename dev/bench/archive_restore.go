package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"sierradb/dev/bench/internal/bulk"
	"sierradb/internal/testkit/servertest"
)

// restoration measures how long a large store takes to get into its archive, and out of it.
func (a *archiving) restoration(ctx context.Context) (string, error) {
	t, err := a.newTarget()
	if err != nil {
		return "", err
	}
	shipping, err := a.shipLoaded(ctx, t)
	if err != nil {
		return "", err
	}
	stored, err := t.bytes(ctx)
	if err != nil {
		return "", err
	}
	r, err := a.restore(ctx, t, a.archiveEvents)
	if err != nil {
		return "", err
	}
	if r.events != a.archiveEvents {
		return "", fmt.Errorf("the restored store has %d events, expected %d", r.events, a.archiveEvents)
	}
	fmt.Fprintf(a.stderr, "archive-restore: the restore took %.1f s of processor time\n", r.toolProcessor.Seconds())
	var text strings.Builder
	fmt.Fprintf(&text, "%s events, %s MB in the archive:\n\n"+
		"| step | seconds | events a second | peak memory, MiB |\n| --- | ---: | ---: | ---: |\n",
		thousands(float64(r.events)), thousands(float64(stored)/1e6))
	row := func(name string, took time.Duration, memory int64) {
		fmt.Fprintf(&text, "| %s | %.1f | %s | %d |\n",
			name, took.Seconds(), thousands(float64(r.events)/took.Seconds()), memory>>20)
	}
	row("the server ships the whole store", shipping.took, shipping.memory)
	row("`sierradb restore`", r.tool, r.toolMemory)
	row("the first start builds the index", r.start, r.serverMemory)
	return text.String(), nil
}

// shipped is what the first point of a store has cost its server.
type shipped struct {
	took   time.Duration
	memory int64 // the most resident bytes, also while it built its index
}

// shipLoaded loads a store, lets a server ship it, and deletes it.
func (a *archiving) shipLoaded(ctx context.Context, t *archiveTarget) (got shipped, err error) {
	contents, err := bulk.New(bulk.Options{Events: a.archiveEvents, Seed: 1})
	if err != nil {
		return got, err
	}
	dir := a.newDir()
	if err := loadStore(ctx, contents, filepath.Join(dir, "data"), a.stderr); err != nil {
		return got, err
	}
	began := time.Now()
	s, err := a.startUnindexed(ctx, dir, append(a.shippingTo(t), a.settings...), a.archiveEvents)
	if err != nil {
		return got, err
	}
	defer func() { err = errors.Join(err, s.discard()) }()
	fmt.Fprintf(a.stderr, "archive-restore: the server has started in %.1f s\n", time.Since(began).Seconds())
	// A loaded store has the oldest format, so the shipping begins here.
	began = time.Now()
	if _, err := servertest.Ask(s.addr, "ECLUSTER", "UPGRADE"); err != nil {
		return got, fmt.Errorf("ECLUSTER UPGRADE: %w", err)
	}
	err = t.await(ctx, s, a.archiveEvents)
	got.took = time.Since(began)
	got.memory, _ = s.Memory("VmHWM") // it stays 0 on a system without /proc
	fmt.Fprintf(a.stderr, "archive-restore: it has shipped the store in %.1f s\n", got.took.Seconds())
	return got, err
}
