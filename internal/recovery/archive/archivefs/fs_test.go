package archivefs_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sierradb/core/event"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/internal/recovery/inspect"
	"sierradb/node"
)

// site is a server with one bucket, and its archive.
type site struct {
	*testing.T
	store *archivetest.Memory
	data  string
}

func newSite(t *testing.T) *site {
	return &site{T: t, store: new(archivetest.Memory), data: t.TempDir()}
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// run starts the server, appends some events, and stops it, which ships them.
func (s *site) run(events int) {
	db, err := node.Open(s.data, node.Options{
		Buckets: 1, Partitions: 1, SegmentSize: 4 << 10, Archive: s.store, ArchiveInterval: time.Hour,
	})
	s.must(err)
	for i := range events {
		_, err := db.Append(context.Background(), event.Transaction{Events: []event.NewEvent{
			{Stream: "s" + strconv.Itoa(i), Name: "Happened", Payload: make([]byte, 200)},
		}})
		s.must(err)
	}
	s.must(db.Close())
}

func (s *site) open(o archivefs.Options) (*archivefs.FS, error) {
	dirs, err := archivefs.Directories(s.store)
	s.must(err)
	return archivefs.Open(s.store, dirs[0], o)
}

// verify returns how many events the archive shows, and whether it shows corruption.
func verify(fs *archivefs.FS) (events uint64, isCorrupt bool, err error) {
	report, err := inspect.Verify(fs, fs.Identity, 0, nil)
	return report.Events, len(report.Corruption) > 0, err
}

func (s *site) names(part string) []string {
	return slices.DeleteFunc(s.store.Names(), func(name string) bool { return !strings.Contains(name, part) })
}

// needed returns the names of the pieces that no other piece replaces.
func (s *site) needed() (names []string) {
	dirs, err := archivefs.Directories(s.store)
	s.must(err)
	dir := archive.LogDirectory(dirs[0], 0)
	listed, _, err := archive.ListPieces(s.store, dir)
	s.must(err)
	var reached uint64
	for _, p := range listed {
		if p.Last > reached {
			names = append(names, dir+p.Name())
			reached = p.Last
		} else {
			s.must(s.store.Delete(dir + p.Name()))
		}
	}
	return names
}

func TestOpen_LostPieceIsNeverAShorterLog(t *testing.T) {
	s := newSite(t)
	s.run(30)
	s.run(30)
	losses := map[string]func(name string, data []byte) error{
		"missing":   func(name string, _ []byte) error { return s.store.Delete(name) },
		"cut short": func(name string, data []byte) error { return s.store.Put(name, data[:len(data)/2]) },
		"flipped": func(name string, data []byte) error {
			data = slices.Clone(data)
			data[len(data)/2] ^= 4
			return s.store.Put(name, data)
		},
	}
	for _, name := range s.needed() {
		data, err := s.store.Get(name)
		s.must(err)
		for loss, lose := range losses {
			s.must(lose(name, data))
			fs, err := s.open(archivefs.Options{})
			if err == nil {
				_, _, err = verify(fs)
			}
			if _, isMissing := errors.AsType[*archivefs.MissingError](err); !isMissing {
				t.Errorf("%s is %s, and the error is %v", name, loss, err)
			}
			fs, err = s.open(archivefs.Options{AcceptMissing: true})
			s.must(err)
			if _, isCorrupt, err := verify(fs); err != nil || !isCorrupt || len(fs.Missing()) != 1 {
				t.Errorf("%s is %s, which is accepted: corrupt %v, missing %v, error %v", name, loss, isCorrupt, fs.Missing(), err)
			}
		}
		s.must(s.store.Put(name, data))
	}
}

// A server may join the pieces that a reader has listed.
func TestOpen_PiecesAreReplacedMeanwhile(t *testing.T) {
	s := newSite(t)
	s.run(3)
	s.run(3)
	fs, err := s.open(archivefs.Options{})
	s.must(err)
	listed := s.needed()
	s.run(30)
	for slices.Contains(s.needed(), listed[0]) {
		s.run(0)
	}
	if events, isCorrupt, err := verify(fs); events != 6 || isCorrupt || err != nil {
		t.Errorf("the reader finds %d events of 6, corruption: %v, error: %v", events, isCorrupt, err)
	}
}

func TestOpen_BehindPoint(t *testing.T) {
	s := newSite(t)
	s.run(20)
	earlier := make(map[string][]byte)
	for _, name := range s.names("/points/") {
		earlier[name], _ = s.store.Get(name)
	}
	s.run(20)
	for _, name := range s.names("/points/") {
		s.must(s.store.Delete(name))
	}
	if _, err := s.open(archivefs.Options{}); !errors.Is(err, archivefs.ErrNoPoint) {
		t.Errorf("without a point, the error is %v", err)
	}
	for name, data := range earlier {
		s.must(s.store.Put(name, data))
	}
	for behind, want := range map[bool]uint64{false: 20, true: 40} {
		fs, err := s.open(archivefs.Options{BehindPoint: behind})
		s.must(err)
		events, isCorrupt, err := verify(fs)
		if events != want || isCorrupt || err != nil || (fs.Behind() == 0) != behind {
			t.Errorf("BehindPoint %v: %d events, %d entries behind, corruption: %v, error: %v",
				behind, events, fs.Behind(), isCorrupt, err)
		}
	}
}
