package backup_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// ticksOf returns the tick of each transaction of clients, and whether the ticks of each log ascend.
func ticksOf(t *testing.T, fs vfs.FS) (ticks map[uuid.UUID]int64, ascend bool) {
	t.Helper()
	ticks, ascend = make(map[uuid.UUID]int64), true
	for _, log := range entries(t, fs) {
		var all []int64
		for _, e := range log {
			if e.Kind != segment.Transaction {
				continue
			}
			body, err := segment.DecodeBody(e.Index, e.Data)
			must(t, err)
			all = append(all, body.Tick)
			if !event.IsOwn(body.Partition, 8) {
				ticks[body.Transaction] = body.Tick
			}
		}
		ascend = ascend && slices.IsSorted(all)
	}
	return ticks, ascend
}

// TestRestore_RebucketKeepsTicks: the store has events without ticks, with ticks, and in one bucket with commit times
// too.
func TestRestore_RebucketKeepsTicks(t *testing.T) {
	s := newStore(t)
	s.SetTick(1000)
	must(t, s.Append(50, 300))
	_, _, err := s.DeleteSome()
	must(t, err, s.Append(50, 300), s.Compact())
	want, _ := ticksOf(t, s.FS.Clone())
	for _, buckets := range []int{1, 2, 3, 8} {
		_, to := restore(t, backup.PlanOptions{Buckets: buckets}, backup.Source{Name: "old", FS: s.FS})
		readLogs(t, to)
		if got, ascend := ticksOf(t, to); !ascend || !maps.Equal(got, want) {
			t.Errorf("%d buckets have other ticks, or they descend", buckets)
		}
	}

	s.SetTick(10) // as behind corruption
	must(t, s.Append(20, 10))
	_, to := restore(t, backup.PlanOptions{Buckets: 3}, backup.Source{Name: "old", FS: s.FS})
	if got, ascend := ticksOf(t, to); !ascend || len(got) != len(want)+20 {
		t.Errorf("%d transactions, whose ticks ascend: %t", len(got), ascend)
	}
}

// TestRestore_RebucketOldStore: events without ticks are merged by their times.
func TestRestore_RebucketOldStore(t *testing.T) {
	s, err := storetest.New(1, 2, 8)
	must(t, err)
	defer s.Close()
	for n := range 10 {
		must(t, s.Append(n, 10)) // n is their timestamp
	}
	setFormat(t, s.FS, 0)
	_, to := restore(t, backup.PlanOptions{Buckets: 1}, backup.Source{Name: "old", FS: s.FS})
	var ranks []segment.Rank
	for _, e := range entries(t, to)[0][1:] {
		body, err := segment.DecodeBody(e.Index, e.Data)
		must(t, err)
		ranks = append(ranks, body.Rank())
	}
	if id, _, err := core.ReadIdentity(to); err != nil || id.Format != segment.FormatMin || !slices.IsSorted(ranks) {
		t.Errorf("format %d, ranks %v, %v", id.Format, ranks, err)
	}
}

// TestRestore_RebucketGivesLateEventsCommitTimes: a read from a time finds the events of a bucket that never had commit
// times, also if they come long after the last commit time of another.
func TestRestore_RebucketGivesLateEventsCommitTimes(t *testing.T) {
	c := newCluster(t, []int{0}, []int{0})
	add := func(b event.BucketID, commitTime segment.CommitTime, timestamp int64) {
		txn := event.Transaction{Key: uuid.UUID{10: byte(b) << 6}, Partition: event.PartitionID(b),
			Events: []event.NewEvent{{Stream: "s", Name: "Came"}}}
		data := commitTime.AppendBody(nil, &txn, 0, []event.Assigned{{ID: uuid.UUID{byte(b)}, Timestamp: timestamp}}, 1, 0)
		must(t, c.Nodes[0].Get(b, []segment.Entry{{Kind: segment.Transaction, Term: 1, Index: 1, Data: data}}, 1))
	}
	add(0, segment.CommitTime{Stored: 100, Tick: 1}, 100)
	add(1, segment.CommitTime{Tick: 2}, 500)
	for now, want := range map[int64]int64{900: 500, 300: 300} {
		_, to := restore(t, backup.PlanOptions{Buckets: 1, Now: now}, backUp(t, c.Nodes...)...)
		if got := readLogs(t, to)[0].events[deletion.Numbered{Partition: 1}].stored; got != want {
			t.Errorf("at the time %d the stamp is %d, want %d", now, got, want)
		}
	}
}

// An old event with a timestamp in the future must not hold back the events with commit times behind it: they would get
// the latest commit time of another bucket, and their age would start again.
func TestRestore_RebucketFutureTimestamp(t *testing.T) {
	c := newCluster(t, []int{0}, []int{0})
	entry := func(b event.BucketID, n uint64, stored, timestamp int64) segment.Entry {
		txn := event.Transaction{Key: uuid.UUID{10: byte(b) << 6}, Partition: event.PartitionID(b),
			Events: []event.NewEvent{{Stream: "s", Name: "Came"}}}
		at := []event.Assigned{{ID: uuid.UUID{byte(b), byte(n)}, Version: event.Version(n), Timestamp: timestamp}}
		data := segment.CommitTime{Stored: stored}.AppendBody(nil, &txn, event.Sequence(n), at, n+1, n)
		return segment.Entry{Kind: segment.Transaction, Term: 1, Index: n + 1, Data: data}
	}
	must(t, c.Nodes[0].Get(0, []segment.Entry{entry(0, 0, 800, 800)}, 1),
		c.Nodes[0].Get(1, []segment.Entry{entry(1, 0, 0, 1<<40), entry(1, 1, 200, 200)}, 2))
	_, to := restore(t, backup.PlanOptions{Buckets: 1, Now: 900}, backUp(t, c.Nodes...)...)
	if got := readLogs(t, to)[0].events[deletion.Numbered{Partition: 1, Sequence: 1}].stored; got != 200 {
		t.Errorf("the stamp 200 has become %d", got)
	}
}

// withTimes returns a store in which bucket b has a transaction in partition b for each of times[b].
func withTimes(t *testing.T, times ...[]segment.CommitTime) []backup.Source {
	c := newCluster(t, slices.Repeat([][]int{{0}}, len(times))...)
	for b := range event.BucketID(len(times)) {
		txn := event.Transaction{Key: uuid.UUID{10: byte(b) << 6}, Partition: event.PartitionID(b),
			Events: []event.NewEvent{{Stream: "s", Name: "Came"}}}
		var log []segment.Entry
		for n := range uint64(len(times[b])) {
			at := []event.Assigned{{ID: uuid.UUID{byte(b), byte(n)}, Version: event.Version(n)}}
			data := times[b][n].AppendBody(nil, &txn, event.Sequence(n), at, n+1, n)
			log = append(log, segment.Entry{Kind: segment.Transaction, Term: 1, Index: n + 1, Data: data})
		}
		must(t, c.Nodes[0].Get(b, log, len(log)))
	}
	setFormat(t, c.Nodes[0].FS, 0) // as if the server had raised it after the plan was made
	return []backup.Source{{FS: c.Nodes[0].FS}}
}

// Events without a commit time count as stored at the first one of their log, and must not become older by a restore.
// Otherwise each new log begins at the earliest commit time of all, also if it gets no event. Of the three old
// logs, the new ones get the partitions of 0 and 1, of 1 and 2, of 2 and 0, and of 0 and 1.
func TestRestore_RebucketChoosesTheFirstCommitTime(t *testing.T) {
	f := func(want [4]int64, stored ...[]int64) {
		t.Helper()
		times := make([][]segment.CommitTime, len(stored))
		for b := range stored {
			for _, time := range stored[b] {
				times[b] = append(times[b], segment.CommitTime{Stored: time})
			}
		}
		_, to := restore(t, backup.PlanOptions{Buckets: 4, Now: 900}, withTimes(t, times...)...)
		for b, log := range readLogs(t, to) {
			if log.first != want[b] {
				t.Errorf("after the commit times %v, bucket %d begins at %d, want %d", stored, b, log.first, want[b])
			}
		}
	}
	f([4]int64{200, 200, 200, 200}, []int64{300}, []int64{200, 800}, []int64{400})
	f([4]int64{200, 200, 200, 200}, []int64{200}, []int64{300}, nil)
	f([4]int64{300, 200, 300, 300}, []int64{0, 300}, []int64{200}, []int64{400})
	f([4]int64{200, 800, 800, 200}, []int64{300}, []int64{200, 800}, []int64{0})
}

// The checksum of a frame outlasts the erasure of its event, so it must not confirm a guess of the content. A frame
// without a time or a tick has no room for noise.
func TestRestore_RebucketAddsNoise(t *testing.T) {
	for _, time := range []segment.CommitTime{{}, {Stored: 100}, {Tick: 100}} {
		times := []segment.CommitTime{time}
		p, err := backup.NewPlan(withTimes(t, times, times), backup.PlanOptions{Buckets: 1})
		must(t, err)
		var frames [][]byte
		for seed := range uint64(2) {
			to := newDisk()
			_, _, err := p.Restore(to, actor.NewRand(seed), nil)
			must(t, err)
			readLogs(t, to)
			log := entries(t, to)[0]
			frames = append(frames, log[len(log)-1].Data)
		}
		if isSame := slices.Equal(frames[0], frames[1]); isSame != (time == segment.CommitTime{}) {
			t.Errorf("with %+v, two restores write the same bytes: %t", time, isSame)
		}
	}
}
