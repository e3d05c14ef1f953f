package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive/archivetest"
)

// TestDB_MisplacedFrames: two whole frames change places in their file, as a
// disk does that writes or reads the wrong sector. Both check, and neither is
// the event that the index leads to: no read may give them out, and no retry may
// be compared with them. (Found by simulation.)
func TestDB_MisplacedFrames(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(dir, Options{Buckets: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ctx := context.Background()
	ids := []uuid.UUID{uuid.New(), uuid.New()}
	for _, id := range ids {
		if _, err := db.Append(ctx, one(id)); err != nil {
			t.Fatal(err)
		}
	}
	swapLastFrames(t, filepath.Join(dir, "buckets/00000/0000000001.seg"), segment.Seed(db.node.Store().Salt(), 0, 1))

	corrupt := func(what string, err error) {
		t.Helper()
		var d *event.CorruptionError
		if !errors.As(err, &d) || d.File == "" {
			t.Errorf("%s: %v, expected damage that names its file", what, err)
		}
	}
	for _, id := range ids {
		_, _, err := db.Get(ctx, id)
		corrupt("get", err)
		_, err = db.Append(ctx, one(id))
		corrupt("retry", err)
	}
	_, _, err = db.ScanStream(ctx, event.StreamKey{ID: "s"}, All(10))
	corrupt("scan of a stream", err)
	_, _, err = db.ScanPartition(ctx, 0, All(10))
	corrupt("scan of a partition", err)
}

// TestDB_MisplacedFrames_OneID: the frames that change places hold events with one
// id, in two partitions. An id belongs to its partition, so a retry must not be
// compared with the other one, nor a read give it out. (Found by simulation, as an
// append that was told that its id is taken.)
func TestDB_MisplacedFrames_OneID(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(dir, Options{Buckets: 1, Partitions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ctx := context.Background()
	id := uuid.New()
	var retries []event.Transaction
	for p := range byte(2) {
		txn := one(id)
		txn.Key = uuid.UUID{6: 0x40, 8: 0x80, 10: p << 6} // of partition p
		txn.Events[0].Payload = []byte{'0' + p}
		got, err := db.Append(ctx, txn)
		if err != nil || got.Partition != event.PartitionID(p) {
			t.Fatalf("append: partition %d, %v", got.Partition, err)
		}
		retries = append(retries, txn)
	}
	swapLastFrames(t, filepath.Join(dir, "buckets/00000/0000000001.seg"), segment.Seed(db.node.Store().Salt(), 0, 1))
	for p, txn := range retries {
		if _, err := db.Append(ctx, txn); !errors.Is(err, event.ErrCorrupt) {
			t.Errorf("retry in partition %d: %v, expected damage", p, err)
		}
	}
	if ev, _, err := db.Get(ctx, id); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("get: %v, %v, expected damage", ev, err)
	}
}

// The archive would close the gap before a frame that has moved back, and expiries would then hit other events.
func TestArchive_RefusesMovedFrames(t *testing.T) {
	for _, isShippedBefore := range []bool{false, true} {
		dir, target := t.TempDir(), new(archivetest.Memory)
		var log bytes.Buffer
		life := func(archive ArchiveStore) (salt uint64) {
			logger := slog.New(slog.NewTextHandler(&log, nil))
			db, err := Open(dir, Options{Buckets: 1, Partitions: 1, SegmentSize: 64 << 10, Archive: archive, Logger: logger})
			if err != nil {
				t.Fatal(err)
			}
			for range 3 {
				if _, err := db.Append(t.Context(), one(uuid.New())); err != nil {
					t.Fatal(err)
				}
			}
			salt = db.node.Store().Salt()
			if err := db.Close(); err != nil {
				t.Fatal(err)
			}
			return salt
		}
		var first ArchiveStore
		if isShippedBefore {
			first = target
		}
		seed := segment.Seed(life(first), 0, 1)
		file := filepath.Join(dir, "buckets/00000/0000000001.seg")
		data, at := readFrames(t, file, seed)
		if err := os.WriteFile(file, slices.Insert(data, int(at[len(at)-2]), make([]byte, 4096)...), 0o600); err != nil {
			t.Fatal(err)
		}
		life(target)
		_, warning, _ := strings.Cut(log.String(), "may lack its last events")
		if !strings.Contains(warning, "a misdirected write has put entry") {
			t.Errorf("shipped before: %t; the log is\n%s", isShippedBefore, &log)
		}
	}
}

func one(id uuid.UUID) event.Transaction {
	return event.Transaction{Events: []event.NewEvent{{ID: id, GivenID: true, Stream: "s", Name: "Happened"}}}
}

// readFrames returns the bytes of a file, and the offsets of its frames.
func readFrames(t *testing.T, file string, seed uint32) (data []byte, at []int64) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for off := int64(0); off < int64(len(data)); off += segment.FrameAlign {
		if _, flaw := segment.DecodeFrame(seed, data[off:]); flaw == nil {
			at = append(at, off)
		}
	}
	return data, at
}

// swapLastFrames exchanges the last two frames of a file, which are of one size.
func swapLastFrames(t *testing.T, file string, seed uint32) {
	t.Helper()
	data, at := readFrames(t, file, seed)
	last, _ := segment.DecodeFrame(seed, data[at[len(at)-1]:])
	size := last.Size
	if n := len(at); n < 2 || at[n-1]-at[n-2] != size {
		t.Fatalf("frames at %v, the last of %d bytes: two of one size were expected", at, size)
	}
	a, b := data[at[len(at)-2]:][:size], data[at[len(at)-1]:][:size]
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(append(append([]byte(nil), b...), a...), at[len(at)-2]); err != nil {
		t.Fatal(err)
	}
}
