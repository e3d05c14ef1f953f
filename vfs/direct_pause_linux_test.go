//go:build !portable

package vfs

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestDirect_PausesOnlyAfterSlowReadsBesideAWriter(t *testing.T) {
	defer func() { directRead = preadAsync }()
	f := func(read time.Duration, isWritten bool, want time.Duration) {
		t.Helper()
		dir := t.TempDir()
		fs, err := OpenOS(dir)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, "f"), make([]byte, directAlign), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		file, err := Direct(fs, func(string, int64) {}).Open("f", Read)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if !file.(*directFile).os.hasDirectIO() || !hasAsyncIO() {
			t.Skip("this system promises no direct reads in the temporary folder")
		}
		if isWritten {
			if err := os.Chtimes(filepath.Join(dir, "f"), time.Time{}, time.Unix(1, 0)); err != nil {
				t.Fatal(err)
			}
		}
		directRead = func(fd int, p []byte, off int64) (int, error) {
			<-time.After(read) // in virtual time
			return unix.Pread(fd, p, off)
		}
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			if _, err := file.ReadAt(make([]byte, 100), 0); err != nil || time.Since(began) != want {
				t.Errorf("a read of %v takes %v, want %v; error: %v", read, time.Since(began), want, err)
			}
		})
	}
	f(500*time.Millisecond, true, 5*time.Second)
	f(500*time.Millisecond, false, 500*time.Millisecond)
	f(10*time.Millisecond, true, 10*time.Millisecond)
}
