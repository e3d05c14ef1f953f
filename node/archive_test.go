package node

import (
	"bytes"
	"errors"
	"log/slog"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
)

// restoreArchive restores the only archive of a store into a new directory.
func restoreArchive(t *testing.T, store ArchiveStore) string {
	t.Helper()
	dirs, err := archivefs.Directories(store)
	if err != nil || len(dirs) != 1 {
		t.Fatalf("the store has the archives %q: %v", dirs, err)
	}
	from, err := archivefs.Open(store, dirs[0], archivefs.Options{})
	if err != nil {
		t.Fatal(err)
	}
	plan, err := backup.NewPlan([]backup.Source{{Name: "archive", FS: from}}, backup.PlanOptions{})
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "restored")
	to, err := vfs.OpenOS(dir)
	if err == nil {
		_, _, err = plan.Restore(to, actor.NewRand(1), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// The interval is so long that only the stops can have shipped the events.
func TestArchive_StopShipsAll(t *testing.T) {
	store, dir := new(archivetest.Memory), t.TempDir()
	const lives, each = 3, 100
	for life := range lives {
		db, err := Open(dir, Options{SegmentSize: 4 << 10, Archive: store, ArchiveInterval: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		c := connect(t, db)
		for i := range each {
			c.do("EAPPEND", "s"+strconv.Itoa(i%7), "Happened", "PAYLOAD", strconv.Itoa(life))
		}
		db.Disconnect(c.id)
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	db, err := Open(restoreArchive(t, store), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	events, _ := connect(t, db).do("EPREAD", "*", "FROM", "0", "COUNT", "1000").Get("events")
	if len(events.Elems) != lives*each {
		t.Errorf("the restored store has %d events of %d", len(events.Elems), lives*each)
	}
}

// A program that opens its store only for moments has to ship again after a crash.
func TestArchive_StopWaitsForTheLease(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	store, dir := new(archivetest.Memory), t.TempDir()
	for range 2 {
		db, err := Open(dir, Options{Archive: store, ArchiveInterval: ArchiveIntervalMin})
		if err != nil {
			t.Fatal(err)
		}
		c := connect(t, db)
		c.do("EAPPEND", "s", "Happened")
		db.Disconnect(c.id)
		lease := archive.LeaseName(archive.Directory(db.node.store.Cluster(), 0))
		if err := errors.Join(db.Close(), store.Put(lease, []byte("not released"))); err != nil {
			t.Fatal(err)
		}
	}
	db, err := Open(restoreArchive(t, store), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if version := connect(t, db).do("ESVER", "s"); version.Int != 1 {
		t.Errorf("the restored stream has the version %s", &version)
	}
}

// fullStore takes no object.
type fullStore struct{ archivetest.Memory }

func (*fullStore) Put(string, []byte) error { return vfs.ErrNoSpace }

func (s *fullStore) Within(actor.Instant) ArchiveStore { return s }

func TestArchive_StopWarnsOfUnshippedEvents(t *testing.T) {
	var log bytes.Buffer // the handler has a lock
	db, err := OpenMemory(Options{Archive: new(fullStore), Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	// An archive without a point has no age that could be reported.
	_, warning, hasWarned := strings.Cut(log.String(), "the archive may lack its last events")
	if !hasWarned || strings.Contains(warning, "age=") {
		t.Errorf("the log is %s", &log)
	}
}

func TestArchivePace(t *testing.T) {
	p, now := new(archivePace), time.Unix(1, 0)
	second := paceBytes * runtime.GOMAXPROCS(0)
	for i, want := range []time.Duration{0, time.Second, 2 * time.Second, 0} {
		if got := p.wait(now, now.Add(2*time.Second), second); got != want {
			t.Errorf("step %d waits %v, expected %v", i, got, want)
		}
	}
	p.end()
	if got := p.wait(now, now.Add(time.Hour), second); got != 0 {
		t.Errorf("a step waits %v during a stop", got)
	}
}
