package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"sierradb/internal/testkit/servertest"
)

// An archiving is the measurement of a table about the archive.
type archiving struct {
	*bench
	s3 *servertest.Seaweed // nil if the archives are directories
}

// withArchive returns the function of a table that needs a place for archives.
func withArchive(
	measure func(*archiving, context.Context) (string, error),
) func(*bench, context.Context) (string, error) {
	return func(b *bench, ctx context.Context) (string, error) {
		a := &archiving{bench: b}
		place, err := a.startS3(ctx)
		if err != nil {
			return "", err
		}
		if a.s3 != nil {
			defer a.s3.Kill()
		}
		b.beside = append(b.beside, place)
		orderAppends() // no measurement is to wait for them
		return measure(a, ctx)
	}
}

// startS3 starts SeaweedFS if there is one, and says where the archives are.
func (a *archiving) startS3(ctx context.Context) (place string, err error) {
	const withoutS3 = "archive in a directory"
	if a.weedPath == "none" {
		return withoutS3, nil
	}
	name := a.weedPath
	if name == "auto" {
		name = "weed"
	}
	weed, err := findBinary("weed", name)
	if err != nil && a.weedPath == "auto" {
		fmt.Fprintln(a.stderr, "bench: no weed (SeaweedFS) in PATH: the archive is a directory")
		return withoutS3, nil
	}
	if err != nil {
		return "", err
	}
	// The servers and the tools inherit the keys.
	err = errors.Join(os.Setenv("AWS_ACCESS_KEY_ID", s3KeyID),
		os.Setenv("AWS_SECRET_ACCESS_KEY", s3Secret), os.Unsetenv("AWS_SESSION_TOKEN"))
	if err != nil {
		return "", err
	}
	a.s3, err = servertest.StartSeaweed(ctx, weed, a.newDir(), s3Bucket, s3Users)
	return "archive in SeaweedFS", err
}

// shippingTo returns the settings that give a server an archive.
func (o *options) shippingTo(t *archiveTarget) []string {
	return []string{"backup.to=" + t.to, fmt.Sprint("backup.interval_ms=", o.archiveInterval.Milliseconds())}
}

// restored is what a restore has made, and what that took.
type restored struct {
	events        int
	tool, start   time.Duration // of the restore, and of the first start, which builds the index
	toolMemory    int64         // the most resident bytes
	serverMemory  int64
	toolProcessor time.Duration
}

// restore restores an archive with up to so many events, starts a server on the result, and counts its events.
func (a *archiving) restore(ctx context.Context, t *archiveTarget, eventsMax int) (r restored, err error) {
	dir := a.newDir()
	began := time.Now()
	cmd := exec.CommandContext(ctx, a.binary, "restore", t.to, filepath.Join(dir, "data"))
	tool, err := servertest.Start(cmd, filepath.Join(dir, "restore-output"))
	if err != nil {
		return r, err
	}
	// The peak that wait4 reports would include the memory of this process, from before the exec.
	for !tool.Ended(5 * time.Millisecond) {
		peak, _ := tool.Memory("VmHWM") // it fails once the process has ended
		r.toolMemory = max(r.toolMemory, peak)
	}
	r.tool = time.Since(began)
	r.toolProcessor = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if !cmd.ProcessState.Success() {
		return r, fmt.Errorf("sierradb restore: %s: %s", cmd.ProcessState, tool.LastWords())
	}
	began = time.Now()
	s, err := a.startUnindexed(ctx, dir, a.settings, eventsMax)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.discard()) }()
	r.start = time.Since(began)
	r.serverMemory, _ = s.Memory("VmHWM") // it stays 0 on a system without /proc
	r.events, err = countEvents(s.addr)
	return r, err
}

// startUnindexed starts a server that has to index up to so many events first.
func (a *archiving) startUnindexed(ctx context.Context, dir string, settings []string, events int) (*server, error) {
	s, err := beginSierra(a.binary, dir, settings)
	if err != nil {
		return nil, err
	}
	return s.ready(ctx, startMax+time.Duration(events)*50*time.Microsecond, func() error {
		_, err := servertest.Ask(s.addr, "EPSEQ", "0")
		return err
	})
}

// countEvents returns how many events a single server has.
func countEvents(addr string) (int, error) {
	info, err := servertest.Ask(addr, "INFO", "store")
	for line := range strings.Lines(info.Text()) {
		if count, ok := strings.CutPrefix(line, "events:"); ok {
			return strconv.Atoi(strings.TrimSpace(count))
		}
	}
	return 0, cmp.Or(err, errors.New("INFO has no count of events"))
}
