package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// The first server of a loaded store writes index files, and then merges them for a while. That is the time to measure
// what merging costs others.

// settledAfter is for how long no index file appears, grows or goes once all merges are done.
const settledAfter = 3 * time.Second

var mergingTopics = []topic{
	{"ESVER of a cold stream, while files are merged", func(s *subject) question { return s.lastVersion(s.cold()) }},
	{"EAPPEND to a cold stream, while files are merged", func(s *subject) question { return s.append(s.cold()) }},
}

// whileMerging measures requests while the server merges index files, if it does, and then how much it has written.
func (g *growth) whileMerging(ctx context.Context, store int) error {
	s := g.subjects[store]
	for i, t := range mergingTopics {
		before, err := s.indexFiles()
		if err != nil {
			return err
		}
		numbers, err := g.ask(ctx, s, t)
		if err != nil {
			return err
		}
		if after, err := s.indexFiles(); err != nil {
			return err
		} else if before != after { // it has merged some meanwhile
			g.merging[i].rounds[store] = append(g.merging[i].rounds[store], numbers)
			fmt.Fprintf(g.stderr, "growth, %s, %s: %s\n", t.name, s, figures(numbers))
		}
	}
	if err := s.awaitMerges(ctx); err != nil {
		return err
	}
	written := float64(written(s.server.pid())) / float64(s.contents.Events())
	g.written.rounds[store] = append(g.written.rounds[store], []float64{written})
	fmt.Fprintf(g.stderr, "growth, %s: %.1f bytes were written for each event\n", s, written)
	return nil
}

// awaitMerges waits until the index files no longer change.
func (s *subject) awaitMerges(ctx context.Context) error {
	files := ""
	for since := time.Now(); time.Since(since) < settledAfter; time.Sleep(settledAfter / 30) {
		now, err := s.indexFiles()
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if now != files {
			files, since = now, time.Now()
		}
	}
	return nil
}

// indexFiles returns the names and sizes of all index files, and of those that are being written: a large one takes
// minutes.
func (s *subject) indexFiles() (string, error) {
	var files strings.Builder
	err := s.walk(func(name string, d fs.DirEntry) error {
		if !strings.Contains(filepath.Base(name), ".idx") {
			return nil
		}
		info, err := d.Info()
		if err == nil {
			fmt.Fprintln(&files, name, info.Size())
		}
		return err
	})
	return files.String(), err
}

// written returns how many bytes a process has given to the disk, 0 if that is unknown.
func written(pid int) (n int64) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(b)) {
		if _, err := fmt.Sscanf(line, "write_bytes: %d", &n); err == nil {
			break
		}
	}
	return n
}
