// Package objectstore has the two places that can hold an archive: a bucket of S3, and a directory.
package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"sierradb/core/actor"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// Options configure a [Store].
type Options struct {
	// Limit is how long a request may take. It begins again with each page of a listing, and each MiB that is read.
	Limit time.Duration
	// DataDir is the directory of the database, in which the store must not lie, or "".
	DataDir string
	// Pauses are those between further tries of a read from S3, once any read has succeeded. A refusal gets them once an
	// object has been read. So neither a short outage nor the renewal of keys ends a long restore, and a wrong endpoint or
	// a missing right is still reported at once.
	Pauses []time.Duration
	// OnPause, unless it is nil, gets the error of each read before its first pause.
	OnPause func(error)
}

// RequestsMax is how many requests may be under way, with those that were given up and still hang. Each has one file
// descriptor, and may block a thread.
const RequestsMax = 24

// Store is an [archive.Store] that gives up on a request at its time limit, whatever that request waits for.
type Store struct {
	target   Target
	whole    Target // the same, with an absolute path
	backend  backend
	limit    time.Duration
	deadline time.Time // of Put; zero if there is none
	pauses   []time.Duration
	onPause  func(error)
	hasRead  *successes

	open     context.Context
	close    context.CancelCauseFunc
	requests chan struct{} // has an element for each that is under way
}

// successes says which reads have ever succeeded.
type successes struct {
	anything, object atomic.Bool
	nothingSince     atomic.Pointer[time.Time] // the beginning of the present outage, or nil
}

// A backend does the requests of a store. Its errors name the cause and the remedy.
type backend interface {
	put(r request, name string, data []byte) error
	get(r request, name string) ([]byte, error)
	probe(r request, name string) error
	list(r request, dir, after string) (listed, error)
	hasVersions() bool
	delete(r request, name string) error
	close()
}

// listed are the names in a directory, and those of them that are cold.
type listed struct{ names, cold []string }

// A request is cancelled when nobody waits for it any more.
type request struct {
	context.Context
	progress func() // begins the time limit again
}

var (
	errClosed  = errors.New("the archive is closed")
	errTooSlow = errors.New("it is too slow to store an object in time: check its connection, or raise backup.interval_ms")
	errHanging = errors.New("earlier requests still hang: check the connection or the mount, and restart the server if " +
		"they never end")
)

// Open returns a store. It sends no request, so a target that is down delays nothing.
func Open(t Target, o Options) (*Store, error) {
	var b backend = &directory{root: t.Dir, dataDir: o.DataDir}
	if t.Dir == "" {
		var err error
		if b, err = openS3(t); err != nil {
			return nil, err
		}
	}
	s := newStore(t, b, o.Limit)
	if t.Dir == "" {
		s.pauses, s.onPause = o.Pauses, o.OnPause
	}
	return s, nil
}

func newStore(t Target, b backend, limit time.Duration) *Store {
	s := &Store{target: t, backend: b, limit: limit, hasRead: new(successes), requests: make(chan struct{}, RequestsMax)}
	s.open, s.close = context.WithCancelCause(context.Background())
	s.whole = t
	if t.Dir != "" {
		s.whole.Dir = absolute(t.Dir)
	}
	return s
}

// Locate returns the path or URL under which a tool finds a directory of the store. It calls nothing of the system.
func (s *Store) Locate(dir string) string { return s.whole.Join(dir).String() }

// Close ends all requests, without waiting for them.
func (s *Store) Close() error {
	s.close(errClosed)
	s.backend.close()
	return nil
}

// Within implements [archive.Store].
func (s *Store) Within(limit actor.Instant) archive.Store {
	within := *s
	within.deadline = time.Now().Add(time.Duration(limit))
	return &within
}

// WithoutPauses returns the store for reads that the caller can do without.
func (s *Store) WithoutPauses() *Store {
	hasty := *s
	hasty.pauses = nil
	return &hasty
}

// Put implements [archive.Store].
func (s *Store) Put(name string, data []byte) error {
	ctx := s.open
	if !s.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, s.deadline, errTooSlow)
		defer cancel()
	}
	_, err := run(ctx, s, func(r request) (any, error) { return nil, s.backend.put(r, name, data) })
	return err
}

// Get implements [archive.Store].
func (s *Store) Get(name string) ([]byte, error) {
	data, err := read(s, func(r request) ([]byte, error) { return s.backend.get(r, name) })
	if err == nil {
		s.hasRead.object.Store(true)
	} else if errors.Is(err, vfs.ErrNotExist) {
		err = missingError(name)
	}
	return data, err
}

// readObject reads and closes the content of an object. size is what the store has announced, or -1.
func readObject(r request, name string, content io.ReadCloser, size int64) ([]byte, error) {
	defer content.Close()
	const step, trustedMax = 1 << 20, 64 << 20
	limit := archive.SizeMax(name)
	data := bytes.NewBuffer(make([]byte, 0, min(max(size, 0), limit, trustedMax)+bytes.MinRead))
	for max(size, int64(data.Len())) <= limit {
		_, err := io.CopyN(data, content, step)
		if errors.Is(err, io.EOF) && int64(data.Len()) <= limit {
			return data.Bytes(), nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		r.progress()
	}
	return nil, &archive.CorruptError{Object: name, Reason: fmt.Sprintf("it has more than %d bytes", limit)}
}

// missingError is the name of an object that does not exist.
type missingError string

func (e missingError) Error() string { return "the object " + string(e) + " is missing" }
func (e missingError) Unwrap() error { return vfs.ErrNotExist }

// List implements [archive.Store].
func (s *Store) List(dir string) ([]string, error) {
	names, _, err := s.ListCold(dir)
	return names, err
}

var _ archive.Inspector = (*Store)(nil)

// ListCold implements [archive.Inspector].
func (s *Store) ListCold(dir string) (names, cold []string, err error) {
	l, err := read(s, func(r request) (listed, error) { return s.backend.list(r, dir, "") })
	return l.names, l.cold, err
}

// ListAfter implements [archive.Inspector].
func (s *Store) ListAfter(dir, after string) ([]string, error) {
	l, err := read(s, func(r request) (listed, error) { return s.backend.list(r, dir, after) })
	return l.names, err
}

// Probe implements [archive.Inspector].
func (s *Store) Probe(name string) error {
	_, err := read(s, func(r request) (any, error) { return nil, s.backend.probe(r, name) })
	return err
}

// HasVersions implements [archive.Inspector].
func (s *Store) HasVersions() bool { return s.backend.hasVersions() }

// Delete implements [archive.Store].
func (s *Store) Delete(name string) error {
	_, err := run(s.open, s, func(r request) (any, error) { return nil, s.backend.delete(r, name) })
	return err
}

// refusalError is a failure that lasts until the keys or their rights change.
type refusalError struct{ error }

func (refusalError) Unwrap() error { return archive.ErrRefused }

// coldError says that an object can't be read for hours.
type coldError struct{ error }

func (coldError) Unwrap() error { return archive.ErrRefused }

// mayPass reports whether a failed read is worth another try.
func (s *Store) mayPass(err error) bool {
	if _, isCold := errors.AsType[coldError](err); isCold || errors.Is(err, vfs.ErrNotExist) || archive.IsCorrupt(err) {
		return false
	}
	if _, isRefusal := errors.AsType[refusalError](err); isRefusal {
		return s.hasRead.object.Load()
	}
	return s.hasRead.anything.Load()
}

// isOutageTooLong says whether all reads have failed for longer than one try and all pauses. Counting the tries would
// not do, because a server that stays silent takes the whole time limit for each.
func (s *Store) isOutageTooLong() bool {
	patience := s.limit
	for _, pause := range s.pauses {
		patience += pause
	}
	since := s.hasRead.nothingSince.Load()
	return since != nil && time.Since(*since) > patience
}

// read runs a request that may be repeated.
func read[T any](s *Store, do func(request) (T, error)) (T, error) {
	for try := 0; ; try++ {
		began := time.Now()
		value, err := run(s.open, s, do)
		if err == nil {
			s.hasRead.anything.Store(true)
		}
		if err == nil || !s.mayPass(err) {
			s.hasRead.nothingSince.Store(nil)
			return value, err
		}
		s.hasRead.nothingSince.CompareAndSwap(nil, &began)
		if try == len(s.pauses) || s.isOutageTooLong() {
			return value, err
		}
		if try == 0 && s.onPause != nil {
			s.onPause(err)
		}
		select {
		case <-time.After(s.pauses[try]):
		case <-s.open.Done():
			return value, err
		}
	}
}

// run does a request in a goroutine of its own, because nothing interrupts a call to a file system that hangs.
func run[T any](ctx context.Context, s *Store, do func(request) (T, error)) (none T, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", s.target, err)
		}
	}()
	if ctx.Err() != nil {
		return none, context.Cause(ctx)
	}
	select {
	case s.requests <- struct{}{}:
	default:
		return none, errHanging
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(s.limit, func() {
		cancel(fmt.Errorf("it is too slow, and has not answered in %v: check its connection", s.limit))
	})
	defer timer.Stop()
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := do(request{Context: ctx, progress: func() { timer.Reset(s.limit) }})
		<-s.requests
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		// The S3 library ends a cancelled listing without an error, as if it were complete.
		if ctx.Err() == nil {
			return r.value, r.err
		}
	case <-ctx.Done():
	}
	return none, context.Cause(ctx)
}
