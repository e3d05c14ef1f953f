package vfs

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"
)

// uncachedFile finds each read cold, like a file system that has no page cache.
type uncachedFile struct {
	File
	prefetches, waits int
	err               error
}

func (f *uncachedFile) ReadNow([]byte, int64) (int, error) { return 0, ErrCold }
func (f *uncachedFile) Prefetch(int64, int)                { f.prefetches++ }

func (f *uncachedFile) ReadAt(p []byte, _ int64) (int, error) {
	f.waits++
	return len(p), f.err
}

func TestAttempt_LoadsColdReadsTogether(t *testing.T) {
	var a Attempt
	f := &uncachedFile{err: ErrIO}
	for i := range int64(4 * PrefetchMax) {
		if _, err := a.ReadAt(f, make([]byte, 8), i/2); err != ErrCold || f.waits > 0 {
			t.Fatalf("read %d: %v after %d waits, want ErrCold at once", i, err, f.waits)
		}
	}
	a.Load()
	if f.prefetches != PrefetchMax || f.waits != PrefetchMax || a.Misses() != 0 {
		t.Errorf("%d prefetches and %d reads, and %d misses are left", f.prefetches, f.waits, a.Misses())
	}
	if _, err := a.ReadAt(f, make([]byte, 8), PrefetchMax-1); err != ErrIO {
		t.Errorf("the repeated read: %v, want the error of the disk", err)
	}
}

func TestAttempt_WaitsInTheEnd(t *testing.T) {
	var a Attempt
	f := new(uncachedFile)
	for off := range int64(loadedMax + 1) {
		if _, err := a.ReadAt(f, make([]byte, 8), off); (err == nil) != (off == loadedMax) {
			t.Fatalf("read %d: %v", off, err)
		}
		a.Load()
	}
}

// TestAttempt_ReadsARealFile passes whether the file system has cold pages or not.
func TestAttempt_ReadsARealFile(t *testing.T) {
	fs, err := OpenOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f, err := NewPool(fs, 4).Open("file", Write|Create)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := bytes.Repeat([]byte("0123456"), 30000)
	_, err = f.WriteAt(want, 0)
	if err := errors.Join(err, f.Sync(), f.Evict()); err != nil {
		t.Fatal(err)
	}
	for _, off := range []int64{150001, 150001, 3, 209999, 210000} {
		var a Attempt
		got := make([]byte, len(want))
		n, err := a.ReadAt(f, got, off)
		if err == ErrCold {
			a.Load()
			n, err = a.ReadAt(f, got, off)
		}
		if err != io.EOF || !bytes.Equal(got[:n], want[off:]) {
			t.Errorf("at %d: %d bytes and %v, want the rest of the file", off, n, err)
		}
	}
}

func TestColdGuess_FollowsTheLastReads(t *testing.T) {
	var g coldGuess
	quickReads := func(want int) {
		t.Helper()
		n := 0
		for ; g.isCold(); n++ {
			g.note(4096, time.Microsecond)
		}
		if n != want {
			t.Errorf("the file counts as cached after %d quick reads, want %d", n, want)
		}
	}
	g.begin()
	quickReads(doubtsAtFirst)
	g.note(4<<20, time.Millisecond)
	quickReads(0)
	g.note(4096, time.Millisecond)
	quickReads(doubtsAfterSlow)
}
