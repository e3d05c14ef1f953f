package archive_test

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// lateStore fails one Put, of which an unfinished object appears as late as the contract of a store allows.
type lateStore struct {
	archivetest.Memory
	now, limit    actor.Instant
	puts, failing int
	left          string // the name of that object
	appearsAt     actor.Instant
}

func (s *lateStore) Within(actor.Instant) archive.Store { return s }

func (s *lateStore) Put(name string, data []byte) error {
	s.puts++
	if s.puts != s.failing {
		return s.Memory.Put(name, data)
	}
	s.left = name + vfs.TempSuffix
	s.appearsAt = s.now + s.limit
	return errors.New("the request has timed out")
}

// pass lets some time pass.
func (s *lateStore) pass(d actor.Instant) error {
	s.now += d
	if s.left == "" || s.now < s.appearsAt || s.now-d >= s.appearsAt {
		return nil
	}
	return s.Memory.Put(s.left, []byte("content"))
}

// hasLeftover says whether the unfinished object exists, or is still to come.
func (s *lateStore) hasLeftover() bool {
	return s.left != "" && (s.now < s.appearsAt || slices.Contains(s.Names(), s.left))
}

// Whichever Put fails, of a new piece or of one that replaces others, the shipper proves no deletion until it has found
// and removed what that Put has left (contract D15). It does so without waiting for the periodic listing.
func TestShipper_ProvesNothingAfterAFailedPut(t *testing.T) {
	t.Run("first", func(t *testing.T) { failEachPut(t, true) })
	t.Run("later", func(t *testing.T) { failEachPut(t, false) })
}

func failEachPut(t *testing.T, isFirst bool) {
	logs, id := growingLog(t, 5)
	o := &archive.Options{
		Salt: id.Salt, Buckets: 1, Partitions: id.Partitions, Interval: actor.Second, PutMax: 4 * actor.Second,
		PieceBytes: archive.PieceBytes,
	}
	for failing := 1; ; failing++ {
		store := &lateStore{limit: o.PutLimit(), failing: failing}
		s := archive.NewShipper(o, 0, "", 0)
		if isFirst {
			s.NoteFirst()
		}
		var jobs archive.Jobs
		for _, log := range logs {
			var p archive.Progress
			for end := store.now + 5*o.PutLimit(); store.now < end; {
				jobs = s.Visit(&archive.Visit{Log: log, Hooks: actor.NoHooks{}, Now: store.now, Finished: jobs}, &p)
				if p.Proof.Why != status.ArchiveUnsettled && store.hasLeftover() {
					t.Fatalf("Put %d has failed, and the shipper proves %+v in spite of %s", failing, p.Proof, store.left)
				}
				for _, job := range jobs {
					if job != nil {
						job.Run(store)
					}
				}
				must(t, store.pass(o.Interval/4))
			}
			if p.Proof.Why == status.ArchiveUnsettled || p.Shipped != log.Applied() {
				t.Fatalf("Put %d has failed, and the shipper stays at %+v", failing, p)
			}
		}
		if store.puts < failing {
			if store.puts <= len(logs) {
				t.Errorf("%d Puts for %d new pieces: none has replaced others", store.puts, len(logs))
			}
			return
		}
	}
}

// The first shipper of a bucket does not wait for late uploads, unless it finds pieces that disprove that it is first.
func TestShipper_FirstOneProvesAtOnce(t *testing.T) {
	r := newRig(t, 1)
	r.shipper.NoteFirst()
	r.pass(r.o.PutLimit())
	if p := r.progress.Proof; p.Why == status.ArchiveUnsettled || p.Clean == 0 {
		t.Errorf("in an empty archive, the proof is %+v", p)
	}
	r.changeLeader()
	r.shipper.NoteFirst()
	r.pass(r.o.PutLimit())
	if p := r.progress.Proof; p.Why != status.ArchiveUnsettled || p.Clean != 0 {
		t.Errorf("beside the pieces of another shipper, the proof is %+v", p)
	}
}

// growingLog returns n states of a log, each with one more transaction. Three of those fill a segment.
func growingLog(t *testing.T, n int) (logs []archive.Log, id core.Identity) {
	return branchingLog(t, n, "s")
}

// branchingLog is growingLog with a stream for the events after the first.
func branchingLog(t *testing.T, n int, later string) (logs []archive.Log, id core.Identity) {
	s, err := storetest.New(1, 1, 4)
	must(t, err)
	for stream := "s"; len(logs) < n; stream = later {
		payload := make([]byte, storetest.SegmentSize/4)
		_, err := s.AppendEvent(event.NewEvent{Stream: stream, Name: "Noted", Payload: payload})
		must(t, errors.Join(err, s.SaveCommits()))
		store, err := core.Open(s.FS.Clone(), core.Options{ReadOnly: true, Owner: "a test"})
		must(t, err)
		t.Cleanup(func() { must(t, store.Close()) })
		log, err := store.Bucket(0)
		must(t, err)
		logs = append(logs, log)
	}
	must(t, s.Close())
	id, _, err = core.ReadIdentity(s.FS)
	must(t, err)
	return logs, id
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
