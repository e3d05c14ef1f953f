// Package core opens the store of one node: a data directory with the node's identity and its replicas of buckets.
//
//	DIR/LOCK           held by the process that uses the directory
//	DIR/store.state    the node's identity and the settings that can't change
//	DIR/journal        a redo log that lets the buckets share syncs; an orderly shutdown removes it
//	DIR/placement      the placement map, which assigns the buckets to nodes
//	DIR/buckets/BBBBB  one directory for each bucket that the node has a replica of
//
// [Open] replays the journal and recovers every bucket. The node then runs Raft on each bucket (package node/replica).
// Tools open a store read-only, or read single files with functions such as [ReadIdentity]. docs/internals/format.md
// specifies the files and the numbered formats of a store.
package core

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/index"
	"sierradb/core/journal"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/internal/base/reserve"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Options are the settings of a store. Buckets, Partitions and SegmentSize are fixed when the
// store is created.
type Options struct {
	Buckets     int   // 1 to 65536
	Partitions  int   // 1 to 65536
	SegmentSize int64 // in bytes; 0: DefaultSegmentSize. An existing store keeps its own, with a warning
	Rand        *actor.Rand
	Owner       string      // written into the lock file for others to read: "pid 123"
	Hooks       actor.Hooks // nil: none
	// Boot identifies the present boot of the machine; see [vfs.Boot]. If Boot is empty, a replica in a cluster can't
	// tell a crash of the process from a crash of the machine, and assumes the latter.
	Boot string
	// JournalSize is the size in bytes of a journal through which several buckets share their syncs; 0: there is none.
	JournalSize int64
	// TableBytes limits the memtable of each bucket's index, which has the newest events; 0: only the number of events
	// is limited.
	TableBytes int64
	// QueueBytes limits the memory of the appends that wait in one bucket; 0: no limit.
	QueueBytes int64
	// PlainSegments is how many of the newest segments of each bucket are not packed; 0: nothing is packed.
	PlainSegments int
	// Existing makes Open fail with [ErrNoDatabase] instead of creating a store.
	Existing bool
	// Node is the index of this node in its cluster, from 0. It is fixed when the store is created.
	Node int
	// Nodes is the present number of nodes of the cluster; 0: the number of its founding members.
	Nodes int
	// Founding is what the nodes of a new cluster agreed on. If Founding is nil, a new store belongs to a single node,
	// and an existing store keeps the founding that it has.
	Founding *Founding
	// RaftID is the Raft id of a new store whose node joins a cluster that exists; else 0.
	RaftID uint64
	// Map is the placement map of the cluster that a new store joins, or nil. With a map, the store begins without
	// replicas.
	Map *placement.Map
	// ID is the node id of a new store; zero: a random id.
	ID uuid.UUID
	// ReadOnly makes Open change nothing but the lock file, and fail if there is no store. Buckets and Partitions may
	// then be 0, which accepts the counts of the store.
	ReadOnly bool
	// Overlap calls do for each number below n, on any goroutines, and returns when all calls have. Open recovers the
	// buckets with it; nil: one after the other.
	Overlap func(n int, do func(i int))
}

// DefaultSegmentSize is the segment size in bytes of a new store if none is given.
const DefaultSegmentSize = 256 << 20

// FixedSettingError reports a setting that differs from the value with which the store was
// created, and that can't be changed. It matches event.ErrInvalid.
type FixedSettingError struct {
	Setting              string // "bucket.count" or "partition.count"
	Configured, Existing int
}

func (e *FixedSettingError) Error() string {
	return fmt.Sprintf("%s is %d, but this data directory was made with %d, which can't be changed; start with %s = %d",
		e.Setting, e.Configured, e.Existing, e.Setting, e.Existing)
}

// Is makes errors.Is(err, event.ErrInvalid) true.
func (e *FixedSettingError) Is(target error) bool { return target == event.ErrInvalid }

// CountMax is the largest number of buckets, and of partitions.
const CountMax = 1 << 16

// Store is an open data directory. Its methods are safe for concurrent use, except Close. Each bucket, with the methods
// that take its id, must be used by one goroutine at a time.
type Store struct {
	// Warnings are messages for the operator's log.
	Warnings []string

	fs           vfs.FS
	o            Options // as given to Open
	identity     identity
	life         uint64 // see Life
	series       uint64 // see marks.go; a single node stores its series only with its first map
	lock         io.Closer
	identityFile *identityFile // open, and locked
	format       format
	journal      *journal.Journal // nil if there is no journal; else the same value as fs
	reserve      *reserve.Reserve
	blocks       packed.Cache
	names        index.Names
	keys         *sorted.Cache
	deletions    deletion.Memory
	backlog      deletion.Backlog
	outlines     *segment.Outlines
	buckets      []*bucket.Bucket
	errs         []error        // by bucket: why it could not be opened, or ErrNoReplica
	replicas     []ReplicaInfo  // by bucket
	mapAtOpen    *placement.Map // the map that the store had when it was opened
	savedMap     *placement.Map // the last one that SaveMap has stored since
	hasMap       bool           // store.state says that the store has a map
}

// Open opens the store in the root of fs, or creates a store if there is none. A corrupt bucket does not make Open
// fail: [Store.Bucket] returns its error, and the other buckets can be used. Open returns a *vfs.LockedError if another
// process uses the directory, and a *FixedSettingError if the store was created with other counts. Errors name files
// relative to the root of fs; the caller adds the name of the directory.
func Open(fs vfs.FS, o Options) (*Store, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	if o.Hooks == nil {
		o.Hooks = actor.NoHooks{}
	}
	// There are two locks. The file LOCK names the process that uses the directory, but somebody may delete that file.
	// store.state can't be deleted without losing the store, so it is locked, too, for as long as it is open.
	lock, err := fs.Lock("LOCK", o.Owner)
	if err != nil {
		return nil, err
	}
	s := &Store{fs: fs, o: o, lock: lock, identityFile: newIdentityFile(fs, o.Hooks), reserve: reserve.New(fs)}
	s.keys = sorted.NewCache(defaultCacheBytes)
	s.reserve.OnUnallocated = func() { o.Hooks.Observe(&reserve.Unallocated{}) }
	if err := s.open(fs, o); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (o *Options) validate() error {
	switch {
	case o.SegmentSize != 0 && (o.SegmentSize < segment.SizeMin || o.SegmentSize > segment.SizeMax):
		return fmt.Errorf("%w: segment.size_bytes must be %d to %d, got %d",
			event.ErrInvalid, segment.SizeMin, int64(segment.SizeMax), o.SegmentSize)
	case journal.CheckSize(o.JournalSize) != nil:
		return journal.CheckSize(o.JournalSize)
	case o.ReadOnly && o.Buckets == 0 && o.Partitions == 0:
		return nil
	case o.Buckets < 1 || o.Buckets > CountMax:
		return fmt.Errorf("%w: bucket.count must be 1 to %d, got %d", event.ErrInvalid, CountMax, o.Buckets)
	case o.Partitions < 1 || o.Partitions > CountMax:
		return fmt.Errorf("%w: partition.count must be 1 to %d, got %d", event.ErrInvalid, CountMax, o.Partitions)
	case !o.ReadOnly && o.Rand == nil:
		return fmt.Errorf("%w: a new store needs a source of randomness", event.ErrInvalid)
	case o.Founding != nil:
		return o.Founding.validate(o.Node, o.RaftID)
	}
	return nil
}

// open reads store.state, replays the journal, and recovers the buckets.
func (s *Store) open(fs vfs.FS, o Options) error {
	f := s.identityFile
	if err := f.load(o, vfs.Write); err != nil {
		return err
	}
	if err := lockState(f.file); err != nil {
		return err
	}
	s.identity, s.series = f.id, f.id.series
	s.format.file = f
	s.format.logs.Store(uint32(f.id.logs))
	s.outlines = segment.NewOutlines(s.identity.segmentSize)
	s.Warnings = append(s.Warnings, f.warnings...)
	if err := s.checkFixed(o); err != nil {
		return err
	}
	if !o.ReadOnly {
		if err := s.upgrade(); err != nil {
			return err
		}
	}
	if err := s.openJournal(); err != nil {
		return err
	}
	s.hasMap = s.identity.placed
	if s.hasMap {
		if err := s.loadMap(); err != nil {
			return err
		}
	}
	if !o.ReadOnly {
		if err := s.makeDirs(); err != nil {
			return err
		}
		if err := s.beginLife(o.Nodes); err != nil {
			return err
		}
	}
	n := s.identity.buckets
	s.buckets = make([]*bucket.Bucket, n)
	s.errs = make([]error, n)
	s.replicas = make([]ReplicaInfo, n)
	for i := range n {
		s.errs[i] = s.loadReplica(event.BucketID(i))
	}
	s.openBuckets()
	if o.ReadOnly || slices.ContainsFunc(s.errs, func(err error) bool { return err != nil && err != ErrNoReplica }) {
		return nil
	}
	if err := f.markComplete(); err != nil {
		return err
	}
	s.identity = f.id
	return nil
}

// openBuckets recovers the buckets of which the store has a replica.
func (s *Store) openBuckets() {
	open := func(i int) {
		if s.errs[i] == nil {
			s.buckets[i], s.errs[i] = s.openBucket(event.BucketID(i), s.identity.bucketsMade)
		}
	}
	if s.o.Overlap != nil {
		s.o.Overlap(len(s.buckets), open)
		return
	}
	for i := range s.buckets {
		open(i)
	}
}

// tableEvents is how many events the memtable of a bucket's index takes before it is written to a file. So many events
// need 8 MB, and some more for the names of their streams.
const tableEvents = 1 << 17

// Names returns the streams whose partition key is not their default key. All buckets share this table.
func (s *Store) Names() *index.Names { return &s.names }

// defaultCacheBytes is for the tools, which have no memory limit to divide.
const defaultCacheBytes = 16 << 20

// ResizeCaches divides some memory between the cache for index files and the outlines of medium transactions.
func ResizeCaches(s *Store, bytes int64) {
	const outlinesMax = 64 << 20 // the garbage collector has to scan them
	outlines := min(bytes/8, outlinesMax)
	s.outlines.Resize(int(outlines))
	s.keys.Resize(bytes - outlines)
}

// Cache returns the cache that the index files of all buckets share.
func (s *Store) Cache() *sorted.Cache { return s.keys }

// DeletionMemory counts the memory that the deletions of all buckets take.
func (s *Store) DeletionMemory() *deletion.Memory { return &s.deletions }

// Backlog counts what compaction has to do in all buckets.
func (s *Store) Backlog() *deletion.Backlog { return &s.backlog }

func (s *Store) openBucket(id event.BucketID, existing bool) (*bucket.Bucket, error) {
	voters := max(len(s.Members()), s.o.Nodes)
	if s.identity.placed || !existing && s.identity.bucketsMade {
		voters = placement.DefaultFactor // with a map, a bucket can get further replicas at any time
	}
	return bucket.Open(s.fs, bucketDir(id), bucket.Options{
		Bucket: id, Partitions: s.identity.partitions, SegmentSize: s.identity.segmentSize, Salt: s.identity.salt,
		Voters: voters, Marks: s.marks(), Hooks: s.o.Hooks, Existing: existing, ReadOnly: s.o.ReadOnly,
		TableEvents: tableEvents, TableBytes: s.o.TableBytes, Names: &s.names, Outlines: s.outlines,
		RestoredAt: s.identity.group.restoredAt, DeletionMemory: &s.deletions, QueueBytes: s.o.QueueBytes,
		Format: s.format.ofLogs(), RaiseFormat: s.format.raiseLogs, CurrentFormat: s.format.ofLogs,
		Journalled: s.journal != nil, Reserve: s.reserve, PlainSegments: s.o.PlainSegments, Blocks: &s.blocks,
		ParentRestoredAt: parentRestoredAt(s.Cluster(), s.RestoredAt()), Backlog: &s.backlog, Keys: s.keys,
		Buckets: s.identity.buckets,
	})
}

// Reopen closes a bucket, calls change to modify its files, and opens the bucket again, even if change has failed.
// Meanwhile nobody may use the bucket or call [Store.Bucket].
func (s *Store) Reopen(id event.BucketID, change func() error) error {
	var err error
	if b := s.buckets[id]; b != nil {
		err = b.Close()
	}
	if drainErr := s.journal.Drain(); drainErr != nil { // change and recovery read the segments directly
		s.buckets[id], s.errs[id] = nil, drainErr
		return drainErr
	}
	if err == nil {
		err = change()
	}
	s.buckets[id] = nil // the old index can be freed before the new index is built
	s.o.Hooks.Observe(&fact.Reopened{Bucket: id, Changed: true})
	s.buckets[id], s.errs[id] = s.openBucket(id, s.identity.bucketsMade)
	return err
}

// checkFixed compares the options with the settings of the existing store.
func (s *Store) checkFixed(o Options) error {
	if o.Buckets != 0 && o.Buckets != s.identity.buckets {
		return &FixedSettingError{Setting: "bucket.count", Configured: o.Buckets, Existing: s.identity.buckets}
	}
	if o.Partitions != 0 && o.Partitions != s.identity.partitions {
		return &FixedSettingError{Setting: "partition.count", Configured: o.Partitions, Existing: s.identity.partitions}
	}
	if o.SegmentSize != 0 && o.SegmentSize != s.identity.segmentSize {
		s.Warnings = append(s.Warnings, fmt.Sprintf("segment.size_bytes is %d, but this data directory was made with "+
			"%d, which stays in use", o.SegmentSize, s.identity.segmentSize))
	}
	if !o.ReadOnly {
		return s.identity.checkFounding(o.Node, o.Founding)
	}
	return nil
}

func bucketDir(id event.BucketID) string { return fmt.Sprintf("buckets/%05d", id) }

// makeDirs creates the directories of the buckets. It runs at every start, because an earlier
// start may have been interrupted, and what a killed process created may not be durable yet.
func (s *Store) makeDirs() error {
	fs := s.fs
	if err := fs.MkdirAll("buckets"); err != nil {
		return err
	}
	for i := 0; i < s.identity.buckets && !s.identity.placed; i++ {
		// A directory that was lost from a complete store is created again, empty. Its bucket
		// then reports that raft.state is missing.
		if err := fs.MkdirAll(bucketDir(event.BucketID(i))); err != nil {
			return err
		}
	}
	for _, dir := range []string{"buckets", "."} {
		if err := fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// Bucket returns a bucket, or the reason why it can't be used: ErrNoReplica if only other nodes have it.
func (s *Store) Bucket(id event.BucketID) (*bucket.Bucket, error) {
	if int(id) >= len(s.buckets) {
		return nil, fmt.Errorf("%w: bucket must be 0 to %d, got %d", event.ErrInvalid, len(s.buckets)-1, id)
	}
	return s.buckets[id], s.errs[id]
}

// ID returns the id of this node. It was chosen when the store was created.
func (s *Store) ID() uuid.UUID { return s.identity.node }

// Cluster returns the id of the cluster that the node belongs to.
func (s *Store) Cluster() uuid.UUID { return s.identity.cluster }

// Identity returns what was fixed when the store was created. It must not be called while the actors of a node run.
func (s *Store) Identity() Identity { return s.identity.public() }

// Node returns the index of this node in its cluster, from 0.
func (s *Store) Node() int { return int(s.identity.group.node) }

// Members returns the replicas with which each bucket was founded, in the order of their nodes. A single node has one
// member, with Raft id 1.
func (s *Store) Members() []event.Member { return s.identity.group.list() }

// Founding returns what the nodes of the cluster agreed on.
func (s *Store) Founding() *Founding {
	return &Founding{
		Cluster: s.Cluster(), Salt: s.Salt(), Members: s.Members(), RestoredAt: s.RestoredAt(), Format: s.Format(),
	}
}

// RaftID returns the Raft id of a node that joined its cluster after the founding, else 0.
func (s *Store) RaftID() uint64 { return s.identity.group.joinedID }

// RestoredAt returns the term up to which changes of members don't count; see [Founding.RestoredAt].
func (s *Store) RestoredAt() uint64 { return s.identity.group.restoredAt }

// Exists reports whether there is a store in the root of fs.
func Exists(fs vfs.FS) (bool, error) {
	f, err := fs.Open(stateName, vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, f.Close()
}

// Formed reports whether all nodes of the cluster are known to have stored the founding. Until then no replica may
// vote, or two different foundings could each find a majority. A single node is formed from the start.
func (s *Store) Formed() bool { return s.identity.group.isFormed() }

// SetFormed records, durably, that all nodes have stored the founding. It must not be called at
// the same time as other methods.
func (s *Store) SetFormed() error {
	f := s.identityFile
	if s.Formed() {
		return nil
	}
	f.id.group.formed = true
	if err := f.save(); err != nil {
		return err
	}
	s.identity = f.id
	return nil
}

// beginLife numbers this life of a node in a cluster: it writes store.state, and takes the number of that write. The
// write also records whether a node that was founded alone has peers now. Otherwise only its logs would say so, and the
// end of a log may be lost.
func (s *Store) beginLife(nodes int) error {
	if s.series == 0 { // a single node may get peers later in this life, when its buckets are open
		s.series = s.identityFile.id.seq + 1
	}
	group := &s.identityFile.id.group
	grown := nodes > 1 && len(s.Members()) == 1 && group.joinedID == 0
	if max(len(s.Members()), nodes) > 1 || group.grown != grown || s.identity.placed {
		group.grown, s.identityFile.id.series = grown, s.series
		if err := s.identityFile.save(); err != nil {
			return err
		}
		s.identity = s.identityFile.id
	}
	s.life = s.identity.seq
	return nil
}

// Life returns the number of this life of the node. A life is one run, from a start to a stop or a crash. In a cluster
// each life has a greater number than the last, so that other nodes recognize late messages of an earlier life. For a
// single node the number means nothing.
func (s *Store) Life() uint64 { return s.life }

// Buckets returns the number of buckets.
func (s *Store) Buckets() int { return s.identity.buckets }

// Partitions returns the number of partitions, of all buckets together.
func (s *Store) Partitions() int { return s.identity.partitions }

// SegmentSize returns the segment size in bytes.
func (s *Store) SegmentSize() int64 { return s.identity.segmentSize }

// Salt returns the store's secret salt, which may only be sent to nodes of the same cluster.
// Whoever knows it can choose event ids whose hashes collide.
func (s *Store) Salt() uint64 { return s.identity.salt }

// Close closes all buckets and releases the lock. No bucket may be in use any more.
func (s *Store) Close() error {
	var errs []error
	for _, b := range s.buckets {
		if b != nil {
			errs = append(errs, b.Close())
		}
	}
	s.buckets, s.errs = nil, nil
	if err := s.endJournal(); !vfs.IsShortage(err) {
		errs = append(errs, err)
	}
	if err := s.identityFile.close(); !vfs.IsShortage(err) { // every write to the file has been synced
		errs = append(errs, err)
	}
	if s.lock != nil {
		errs = append(errs, s.lock.Close())
		s.lock = nil
	}
	return errors.Join(errs...)
}
