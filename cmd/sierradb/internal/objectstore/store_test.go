package objectstore

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStore_Conforms(t *testing.T) {
	useKeys(t)
	b := new(bucket)
	must(t, b.objects.Put("a/b/", nil))          // as a console creates a folder
	must(t, b.objects.Put("a/bc/stranger", nil)) // its prefix begins like that of the store
	for name, target := range map[string]string{"directory": t.TempDir(), "s3": urlOf(serve(t, b.ServeHTTP))} {
		t.Run(name, func(t *testing.T) { conform(t, open(t, target, Options{Limit: forever})) })
	}
}

func conform(t *testing.T, s *Store) {
	expectNames := func(dir string, want ...string) {
		t.Helper()
		names, err := s.List(dir)
		slices.Sort(names)
		if err != nil || !slices.Equal(names, want) {
			t.Errorf("%q has %q, expected %q: %v", dir, names, want, err)
		}
	}
	expectNames("")
	expectNames("x/log/")
	must(t, s.Delete("x/log/1"))
	objects := map[string][]byte{
		"top": []byte("a"), "x/empty": {}, "x/log/1": bytes.Repeat([]byte("0123456789"), 250_000),
		"x/log/2": []byte("b"), "x/log/3": []byte("c"), "x/log/4": []byte("d"), "x/log/5": []byte("e"),
	}
	must(t, s.Put("x/log/2", []byte("the one that is replaced")))
	for name, data := range objects {
		must(t, s.Within(actor.Instant(forever)).Put(name, data))
	}
	for name, want := range objects {
		if data, err := s.Get(name); err != nil || !bytes.Equal(data, want) {
			t.Errorf("%s has %d bytes, expected %d: %v", name, len(data), len(want), err)
		}
	}
	expectNames("", "top", "x/")
	expectNames("x/", "empty", "log/")
	expectNames("x/log/", "1", "2", "3", "4", "5")

	must(t, s.Delete("x/log/3"))
	must(t, s.Delete("x/log/3"))
	for _, name := range []string{"x/log/3", "y/log/3"} {
		_, err := s.Get(name)
		if !errors.Is(err, vfs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
		expectError(t, err, name+" is missing")
	}

	late := s.Within(0)
	expectError(t, late.Put("x/log/6", nil), "too slow", "raise backup.interval_ms")
	must(t, late.Delete("x/log/4")) // the deadline is only that of Put
	expectNames("x/log/", "1", "2", "5")

	must(t, s.Close())
	expectError(t, late.Delete("top"), "closed")
}

// hanging is a file system whose reads never end.
type hanging struct {
	backend
	entered, released chan struct{}
}

func (h hanging) get(request, string) ([]byte, error) {
	h.entered <- struct{}{}
	<-h.released
	return nil, nil
}

func newHanging(t *testing.T, limit time.Duration) (*Store, hanging) {
	h := hanging{backend: new(directory), entered: make(chan struct{}, 2*RequestsMax), released: make(chan struct{})}
	t.Cleanup(func() { close(h.released) })
	return newStore(Target{Dir: "/mnt"}, h, limit), h
}

func TestStore_CloseEndsWhatHangs(t *testing.T) {
	s, h := newHanging(t, forever)
	go func() {
		<-h.entered
		_ = s.Close()
	}()
	_, err := s.Get("x")
	expectError(t, err, "closed")
}

func TestStore_HangingRequestsDoNotPileUp(t *testing.T) {
	s, _ := newHanging(t, time.Millisecond)
	for range RequestsMax {
		_, err := s.Get("x")
		expectError(t, err, "/mnt", "has not answered in 1ms")
	}
	_, err := s.Get("x")
	expectError(t, err, "still hang")
}
