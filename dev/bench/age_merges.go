package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"
)

// settledAfter is for how long no index file appears, grows or goes once all merges are done.
const settledAfter = 3 * time.Second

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
