package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/cmd/process"
)

// archiveRows stands for all of archiveParts.
const archiveRows = "archive"

// An archivePart is a table about the archive. Its function returns the text behind the command line.
type archivePart struct {
	name    string
	measure func(*archiving, context.Context) (string, error)
}

// The restore comes last, because the disk is busy with its gigabytes for a while.
var archiveParts = []archivePart{
	{"archive-size", (*archiving).size}, {"archive-loss", (*archiving).loss}, {"archive-latency", (*archiving).delay},
	{"archive-idle", (*archiving).idle}, {"archive-restore", (*archiving).restoration},
}

func isArchiveRows(name string) bool {
	return name == archiveRows || slices.ContainsFunc(archiveParts, func(p archivePart) bool { return p.name == name })
}

// An archiving is one run of those tables.
type archiving struct {
	*bench
	s3 *process.Seaweed // nil if the archives are directories
}

// archives measures the selected tables about the archive, and writes each when it is complete.
func (b *bench) archives(ctx context.Context, stdout io.Writer) error {
	if !slices.ContainsFunc(b.groups, isArchiveRows) {
		return nil
	}
	a := &archiving{bench: b}
	place, err := a.startS3(ctx)
	if err != nil {
		return err
	}
	if a.s3 != nil {
		defer a.s3.Kill()
	}
	orderAppends() // no measurement is to wait for them
	where := machine(b.dir, place)
	for _, part := range archiveParts {
		if !slices.Contains(b.groups, archiveRows) && !slices.Contains(b.groups, part.name) {
			continue
		}
		began := time.Now()
		text, err := part.measure(a, ctx)
		if err != nil {
			return fmt.Errorf("measure %s: %w", part.name, err)
		}
		fmt.Fprintf(b.stderr, "%s took %.0f s\n", part.name, time.Since(began).Seconds())
		if err := b.show(stdout, part.name, fmt.Sprintf("`%s` on %s.\n\n%s", b.command, where, text)); err != nil {
			return err
		}
	}
	return nil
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
	a.s3, err = process.StartSeaweed(ctx, weed, filepath.Join(a.dir, "seaweed"), s3Bucket, s3Users)
	return "archive in SeaweedFS", err
}

// newDir names a directory for a server.
func (a *archiving) newDir() string {
	a.runs++
	return filepath.Join(a.dir, fmt.Sprint(archiveRows, a.runs))
}

// settingsFor returns the settings of a server with an archive.
func (a *archiving) settingsFor(to string, interval time.Duration) []string {
	return append(slices.Clone(a.settings), "backup.to="+to, fmt.Sprint("backup.interval_ms=", interval.Milliseconds()))
}

// startNodes starts a single server or a cluster. The caller has to stop it, also after an error.
func (a *archiving) startNodes(ctx context.Context, nodes int, settings []string) (*cluster, error) {
	if nodes > 1 {
		const defaultBuckets = 4
		s := &scaling{bench: *a.bench}
		s.settings = settings
		return s.found(ctx, a.binary, nodes, 0, defaultBuckets)
	}
	c := &cluster{binary: a.binary, dir: a.newDir(), settings: settings}
	if err := c.start(); err != nil {
		return c, err
	}
	_, err := c.nodes[0].ready(ctx, startMax, c.nodes[0].ping)
	return c, err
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
	tool, err := process.Start(cmd, filepath.Join(dir, "restore-output"))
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
		_, err := process.Ask(s.addr, "EPSEQ", "0")
		return err
	})
}

// countEvents returns how many events a single server has.
func countEvents(addr string) (int, error) {
	info, err := process.Ask(addr, "INFO", "store")
	for line := range strings.Lines(info.Text()) {
		if count, ok := strings.CutPrefix(line, "events:"); ok {
			return strconv.Atoi(strings.TrimSpace(count))
		}
	}
	return 0, cmp.Or(err, errors.New("INFO has no count of events"))
}
