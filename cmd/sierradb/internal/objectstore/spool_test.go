package objectstore

import (
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"sierradb/vfs"
)

// gated is a backend whose objects are their names, repeated. Each request waits for its outcome.
type gated struct {
	backend
	outcomes chan error
	gets     atomic.Int32
}

func contentOf(name string) string { return strings.Repeat(name, 4096)[:4096] }

func (g *gated) get(_ request, name string) ([]byte, error) {
	g.gets.Add(1)
	return []byte(contentOf(name)), <-g.outcomes
}

// spoolTest is a spool of 40 objects, all but the first of which are announced.
type spoolTest struct {
	*testing.T
	*gated
	disk  *vfs.Mem
	spool *Spool
	names []string
}

func withSpool(t *testing.T, capacity uint64, test func(s *spoolTest)) {
	synctest.Test(t, func(t *testing.T) {
		s := &spoolTest{T: t, gated: &gated{outcomes: make(chan error)}, disk: vfs.NewMem(vfs.MemOptions{Capacity: capacity})}
		for i := range 40 {
			s.names = append(s.names, "log/"+strconv.Itoa(i))
		}
		s.restart()
		s.spool.Announce(s.names[0], s.names[1:])
		s.expectGets(downloadsMax)
		test(s)
	})
}

func (s *spoolTest) restart() {
	var err error
	s.spool, err = NewSpool(newStore(Target{Dir: "archive"}, s.gated, forever), s.disk, "spool")
	must(s.T, err)
}

func (s *spoolTest) expectGets(want int32) {
	s.Helper()
	synctest.Wait()
	if got := s.gets.Load(); got != want {
		s.Errorf("%d requests were sent, expected %d", got, want)
	}
}

func (s *spoolTest) readAll() {
	s.Helper()
	for i, name := range s.names {
		s.spool.Announce(name, s.names[i+1:])
		if data, err := s.spool.Get(name); err != nil || string(data) != contentOf(name) {
			s.Fatalf("%s has %.20q: %v", name, data, err)
		}
	}
}

func TestSpool_DownloadsOnce(t *testing.T) {
	withSpool(t, 0, func(s *spoolTest) {
		close(s.outcomes)
		s.readAll()
		s.readAll()
		s.restart()
		s.readAll()
		s.expectGets(40)
		s.spool.Drop(s.names[7])
		s.readAll()
		s.expectGets(41)
	})
}

func TestSpool_LeavesRoom(t *testing.T) {
	withSpool(t, 20*4096, func(s *spoolTest) {
		close(s.outcomes)
		s.readAll()
		s.expectGets(40)
		if !s.spool.Overflowed() {
			s.Error("40 objects fit the room for 20")
		}
		for i := range 20 {
			must(s.T, vfs.WriteFile(s.disk, strconv.Itoa(i), make([]byte, 4096)))
			s.spool.MakeRoom()
		}
		s.readAll()
		s.expectGets(80)
	})
}

func TestSpool_BacksOffAfterFailures(t *testing.T) {
	withSpool(t, 0, func(s *spoolTest) {
		for range downloadsMax {
			s.outcomes <- errors.New("it is down")
		}
		s.expectGets(downloadsMax)
		s.spool.Announce(s.names[0], s.names[1:])
		s.expectGets(downloadsMax + 1)
		close(s.outcomes)
		s.readAll()
		s.expectGets(downloadsMax + 40)
	})
}

func TestSpool_WritesNothingAfterStop(t *testing.T) {
	withSpool(t, 0, func(s *spoolTest) {
		s.spool.Stop()
		close(s.outcomes)
		s.expectGets(downloadsMax)
		if names, err := s.disk.List("."); err != nil || len(names) > 0 {
			s.Errorf("the disk has %q: %v", names, err)
		}
	})
}
