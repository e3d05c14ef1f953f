package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"sierradb/cmd/bench/bulk"
	"sierradb/vfs"

	"github.com/spf13/pflag"
)

// loadCommand is the first argument of a call that only loads a store.
const loadCommand = "load"

// runLoad loads a store as the arguments say, and returns the exit status.
func runLoad(ctx context.Context, args []string, stderr io.Writer) int {
	f := pflag.NewFlagSet("bench load", pflag.ContinueOnError)
	f.SortFlags = false
	f.SetOutput(stderr)
	dir := f.String("dir", "", "data directory to make; it must be empty or missing")
	events := f.Int("events", 1_000_000, "events, each with a payload of 256 bytes")
	streams := f.Int("streams", 0, "streams; 0: one for 20 events")
	seed := f.Uint64("seed", 1, "the same seed makes the same files")
	err := f.Parse(args)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	var contents *bulk.Contents
	switch {
	case err != nil:
	case f.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q: all settings are flags", f.Arg(0))
	case *dir == "":
		err = errors.New("--dir is missing: expected the data directory to make")
	default:
		contents, err = bulk.New(bulk.Options{Events: *events, Streams: *streams, Seed: *seed})
	}
	if err != nil {
		fmt.Fprintf(stderr, "bench load: %v\n", err)
		return 2
	}
	if err := loadStore(ctx, contents, *dir, stderr); err != nil {
		fmt.Fprintf(stderr, "bench load: %v\n", err)
		return 1
	}
	return 0
}

// loadStore loads a store into a directory, which is made if it is missing, and says how far it is.
func loadStore(ctx context.Context, contents *bulk.Contents, dir string, progress io.Writer) error {
	files, err := vfs.OpenOS(dir)
	if err != nil {
		return err
	}
	began, tenth := time.Now(), 0
	err = contents.Load(ctx, files, func(done int) {
		if now := done * 10 / contents.Events(); now > tenth {
			tenth = now
			fmt.Fprintf(progress, "loaded %s of %s events in %.1f s\n",
				thousands(float64(done)), thousands(float64(contents.Events())), time.Since(began).Seconds())
		}
	})
	if err != nil {
		return fmt.Errorf("load %s: %w", dir, err)
	}
	return nil
}
