// Package storetest makes stores for tests of what works on their files: every bucket gets a
// log of transactions, as a leader would write it, but without Raft.
package storetest

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Store appends to a store.
type Store struct {
	FS *vfs.Mem

	store      *core.Store
	rand       *actor.Rand
	partitions int
	founding   *core.Founding // nil: a node alone
	versions   map[event.StreamKey]event.Version
	sequences  []event.Sequence
	commits    []uint64  // by bucket
	histories  []history // by bucket
	tableBytes int64     // of the next start
	now        int64     // transactions so far
	tick       int64     // the last one; 0: transactions get none
}

// SegmentSize is small, so that short logs have several segments.
const SegmentSize = segment.SizeMin

// New creates a store of a node alone.
func New(seed uint64, buckets, partitions int) (*Store, error) {
	return NewOfCluster(seed, buckets, partitions, 1)
}

// NewOfCluster creates the store of the first of several nodes.
func NewOfCluster(seed uint64, buckets, partitions, nodes int) (*Store, error) {
	s := &Store{FS: vfs.NewMem(vfs.MemOptions{}), rand: actor.NewRand(seed), partitions: partitions,
		versions: make(map[event.StreamKey]event.Version), sequences: make([]event.Sequence, partitions),
		commits: make([]uint64, buckets), histories: make([]history, buckets)}
	if nodes > 1 {
		s.founding = core.NewFounding(s.rand, nodes)
	}
	return s, s.open()
}

func (s *Store) open() (err error) {
	s.store, err = core.Open(s.FS, core.Options{
		Buckets: len(s.commits), Partitions: s.partitions, SegmentSize: SegmentSize, Founding: s.founding,
		Rand: s.rand, Owner: "a test", TableBytes: s.tableBytes,
	})
	return err
}

// Restart closes the store and opens it again, as after the death of a server. torn says that it died while
// it was writing.
func (s *Store) Restart(torn bool) error {
	if torn {
		if err := s.tear(); err != nil {
			return err
		}
	}
	if err := errors.Join(s.store.Close(), s.open()); err != nil {
		return err
	}
	for i := range s.commits {
		b, err := s.store.Bucket(event.BucketID(i))
		if err != nil {
			return err
		}
		for _, e := range b.Unapplied() {
			if err := b.Apply(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// tear leaves a part of a write behind the log of each bucket.
func (s *Store) tear() error {
	last := make(map[string]string) // segment by directory
	for _, name := range s.FS.Names() {
		data, err := s.FS.ReadFile(name)
		if err == nil && path.Ext(name) == ".seg" && len(bytes.Trim(data, "\x00")) > 0 {
			last[path.Dir(name)] = name
		}
	}
	for _, name := range slices.Sorted(maps.Values(last)) {
		f, err := s.FS.Open(name, vfs.Write)
		if err != nil {
			return err
		}
		data, err := s.FS.ReadFile(name)
		if err == nil {
			end := len(bytes.TrimRight(data, "\x00"))
			_, err = f.WriteAt([]byte("what is left of a write"), int64(end)+segment.FrameMin)
		}
		if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// Reserve reserves space for n more entries of size bytes in each bucket, as a server does ahead.
func (s *Store) Reserve(n int, size int64) error {
	for i := range s.commits {
		b, err := s.store.Bucket(event.BucketID(i))
		if err == nil {
			err = b.Reserve(n, int64(n)*size)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Append appends n transactions of one to three events with payloads of up to size bytes, and
// commits them. It leaves raft.state as it is.
func (s *Store) Append(n, size int) error {
	for range n {
		stream := fmt.Sprintf("stream-%d", s.rand.Intn(50))
		key := route.KeyOf(stream)
		txn := event.Transaction{
			ID: event.NewTransactionID(s.rand), Key: key, Partition: route.PartitionOf(key, s.partitions),
		}
		id := route.BucketOf(txn.Partition, len(s.commits))
		var placed []event.Assigned
		for range s.rand.Range(1, 3) {
			payload := make([]byte, s.rand.Intn(size+1))
			s.rand.Read(payload)
			name := event.StreamKey{Key: key, ID: stream}
			placed = append(placed, event.Assigned{
				ID: event.NewID(s.rand, 1_700_000_000_000, key), Version: s.versions[name], Timestamp: int64(n),
			})
			s.versions[name]++
			txn.Events = append(txn.Events, event.NewEvent{Stream: stream, Name: "Happened", Payload: payload})
		}
		if len(placed) == 1 {
			txn.ID = placed[0].ID
		}
		first := s.sequences[txn.Partition]
		s.sequences[txn.Partition] += event.Sequence(len(placed))
		if err := s.commit(id, s.nextCommitTime(id, false), &txn, first, placed); err != nil {
			return err
		}
	}
	return nil
}

// AppendEvent appends and commits one event under the default key of its stream, and returns it without its content.
func (s *Store) AppendEvent(ev event.NewEvent) (Written, error) {
	key := route.HomeOf(ev.Stream)
	partition := route.PartitionOf(key, s.partitions)
	name := event.StreamKey{Key: key, ID: ev.Stream}
	w := Written{Bucket: route.BucketOf(partition, len(s.commits)), Event: event.Event{
		ID: event.NewID(s.rand, s.Now(), key), Key: key, Partition: partition, Sequence: s.sequences[partition],
		Stream: ev.Stream, Version: s.versions[name],
	}}
	s.sequences[partition]++
	s.versions[name]++
	txn := event.Transaction{ID: w.ID, Key: key, Partition: partition, Events: []event.NewEvent{ev}}
	placed := []event.Assigned{{ID: w.ID, Version: w.Version, Timestamp: s.Now()}}
	return w, s.commit(w.Bucket, s.nextCommitTime(w.Bucket, false), &txn, w.Sequence, placed)
}

func (s *Store) commit(
	id event.BucketID, commitTime segment.CommitTime, txn *event.Transaction, first event.Sequence,
	placed []event.Assigned,
) error {
	b, err := s.store.Bucket(id)
	if err != nil {
		return err
	}
	index := b.LastIndex() + 1
	e := segment.Entry{Kind: segment.Transaction, Term: 1, Index: index,
		Data: commitTime.AppendBody(nil, txn, first, placed, index, s.commits[id])}
	if err := errors.Join(b.SaveState(segment.State{Term: 1, Vote: 1, Commit: b.HardState().Commit}, false),
		b.Append([]segment.Entry{e})); err != nil {
		return err
	}
	if err := s.sync(id); err != nil {
		return err
	}
	s.commits[id] = index
	return b.Apply(e)
}

// Change appends a change of members to the first bucket, and returns its index.
func (s *Store) Change(data []byte) (uint64, error) {
	b, err := s.store.Bucket(0)
	if err != nil {
		return 0, err
	}
	e := segment.Entry{Kind: segment.ConfChange, Term: 1, Index: b.LastIndex() + 1, Data: data}
	err = errors.Join(b.Append([]segment.Entry{e}), s.sync(0))
	s.commits[0] = e.Index
	return e.Index, errors.Join(err, b.Apply(e))
}

func (s *Store) sync(id event.BucketID) error {
	b, err := s.store.Bucket(id)
	if err != nil {
		return err
	}
	files, dirs := b.Unsynced(nil, nil)
	for _, f := range files {
		err = errors.Join(err, f.Sync())
	}
	for _, d := range dirs {
		err = errors.Join(err, s.FS.SyncDir(d))
	}
	return err
}

// SaveCommits writes the commit indexes into raft.state, as a server does that has nothing
// else to do.
func (s *Store) SaveCommits() error {
	for i, commit := range s.commits {
		b, err := s.store.Bucket(event.BucketID(i))
		if err == nil {
			err = b.SaveState(segment.State{Term: 1, Vote: 1, Commit: commit}, true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// WriteIndex writes index files of all that is committed.
func (s *Store) WriteIndex() error {
	err := s.SaveCommits()
	for i := 0; i < len(s.commits) && err == nil; i++ {
		var b *bucket.Bucket
		if b, err = s.store.Bucket(event.BucketID(i)); err == nil {
			err = b.Finish()
		}
	}
	return err
}

// Commits returns the number of committed entries of each bucket.
func (s *Store) Commits() []uint64 { return slices.Clone(s.commits) }

// Close closes the store; its files stay.
func (s *Store) Close() error { return s.store.Close() }

// Entries opens a store as a server would and returns the log of each bucket. A bucket that
// can't be opened is an error.
func Entries(fs vfs.FS) (logs [][]segment.Entry, err error) {
	s, err := core.Open(fs, core.Options{ReadOnly: true, Owner: "a test"})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	for i := range s.Buckets() {
		b, err := s.Bucket(event.BucketID(i))
		if err != nil {
			return nil, err
		}
		var log []segment.Entry
		for index := uint64(1); index <= b.LastIndex(); index++ {
			e, err := b.Entry(index)
			if err != nil {
				return nil, err
			}
			log = append(log, e)
		}
		logs = append(logs, log)
	}
	return logs, nil
}

// Files returns the content of all files but the lock.
func Files(fs *vfs.Mem) (map[string]string, error) {
	files := make(map[string]string)
	for _, name := range fs.Names() {
		b, err := fs.ReadFile(name)
		if err != nil {
			return nil, err
		}
		files[name] = string(b)
	}
	delete(files, "LOCK")
	return files, nil
}

// Differences names the files in which two directories differ, in ascending order.
func Differences(a, b map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if a[name] != b[name] {
			names = append(names, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(b)) {
		if _, both := a[name]; !both {
			names = append(names, name)
		}
	}
	return names
}
