package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/dev/bench/internal/bulk"
	"sierradb/internal/testkit/servertest"
	"sierradb/vfs"
)

// A subject is a store whose size is known, with its server. It knows what each reply must be.
type subject struct {
	contents *bulk.Contents
	dir      string
	server   *server
	asker    *servertest.Conn
	next     []uint32 // the next version of each stream
	chance   *actor.Rand
	trims    int // so far
	unpins   []func()
}

// newSubject describes a store that will be below dir.
func newSubject(o bulk.Options, dir string) (*subject, error) {
	contents, err := bulk.New(o)
	if err != nil {
		return nil, err
	}
	s := &subject{
		contents: contents, dir: dir, next: make([]uint32, contents.Streams()), chance: actor.NewRand(uint64(o.Events)),
	}
	for stream := range s.next {
		s.next[stream] = uint32(contents.Length(stream))
	}
	return s, nil
}

func (s *subject) String() string { return thousands(float64(s.contents.Events())) + " events" }

// data is the data directory of the server.
func (s *subject) data() string { return filepath.Join(s.dir, "data") }

// start starts the server and returns how long it took until the first reply about a stream.
func (s *subject) start(ctx context.Context, binary string, settings []string) (took time.Duration, err error) {
	began := time.Now()
	server, err := beginSierra(binary, s.dir, settings)
	if err != nil {
		return 0, err
	}
	most := startMax + time.Duration(s.contents.Events())*100*time.Microsecond
	q := s.lastVersion(0)
	var first resp3.Value
	s.server, err = server.ready(ctx, most, func() error {
		c, err := greet(server.addr)
		if err != nil {
			return err
		}
		if first, _, err = ask(c, q.command); err != nil {
			c.Close()
			return err
		}
		took, s.asker = time.Since(began), c
		return nil
	})
	if err != nil {
		return 0, err
	}
	return took, q.check(first)
}

// stop ends the server, if it runs.
func (s *subject) stop() error {
	if s.server == nil {
		return nil
	}
	s.asker.Close()
	err := s.server.stop()
	s.server = nil
	return err
}

// pose asks a question and checks the reply.
func (s *subject) pose(q question) (time.Duration, error) {
	v, took, err := ask(s.asker, q.command)
	if err == nil {
		err = q.check(v)
	}
	return took, err
}

// read reads all files once, so that those are in the page cache that fit.
func (s *subject) read(ctx context.Context) error {
	return s.walk(func(name string, _ fs.DirEntry) error {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, f)
		return errors.Join(err, f.Close(), ctx.Err())
	})
}

// pin keeps the present files in the page cache until the next call or unpin, if this process may lock so much memory.
func (s *subject) pin() error {
	earlier := s.unpins
	s.unpins = nil
	defer callAll(earlier)
	return s.walk(func(name string, _ fs.DirEntry) error {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		s.unpins = append(s.unpins, pin(f))
		return f.Close()
	})
}

func (s *subject) unpin() {
	callAll(s.unpins)
	s.unpins = nil
}

func callAll(functions []func()) {
	for _, f := range functions {
		f()
	}
}

// walk calls visit for each file of the data directory. The server may merge index files meanwhile, and remove the old
// ones.
func (s *subject) walk(visit func(name string, f fs.DirEntry) error) error {
	return filepath.WalkDir(s.data(), func(name string, f fs.DirEntry, err error) error {
		if err == nil && !f.IsDir() {
			err = visit(name, f)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// loadStore loads a store into a directory, which is made if it is missing, and says how far it is.
func loadStore(ctx context.Context, contents *bulk.Contents, dir string, progress io.Writer) error {
	files, err := vfs.OpenOS(dir)
	if err != nil {
		return err
	}
	began := time.Now()
	tenth := 0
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
