package node

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/core/placement"
	"sierradb/core/route"
	"sierradb/internal/base/guard"
	"sierradb/internal/recovery/archive"
	"sierradb/node/internal/logging"
	"sierradb/node/internal/mount"
	"sierradb/node/internal/runner"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// Version is the version of the program. It must be raised before the first change of a command after a release, which
// .ci/compat checks.
const Version = "0.12.0"

// DB is a database that this process serves: real files, actors on goroutines,
// no listener. The server puts its listener on top (node/tcp); a program that
// embeds the database calls the methods. They may be called from any goroutine.
type DB struct {
	runner  *runner.Runner
	network Network // nil: there are no other nodes
	hooks   *logging.EventLogger
	log     *slog.Logger
	node    *Node
	report  Report
	journal *journal.Journal // kept here, since the store drops its reference when it is closed
	calls   sync.WaitGroup   // of Append and the reads
	surveys chan struct{}    // has a token for each unanswered survey: see survey

	others    map[int]RemoteFiles // the files of other nodes, by node: see filesOf
	opened    chan struct{}       // closed when the database is open
	removed   <-chan struct{}
	repairing sync.WaitGroup // of the goroutine that runs DB.repair
	closing   chan struct{}  // closed when the database closes
	pace      archivePace
	ballast   []byte // see ballastSize

	mu     sync.Mutex // guards closed and the calls into node
	closed bool
}

// Report says what opening did.
type Report struct {
	ID          uuid.UUID
	Buckets     int
	Partitions  int
	SegmentSize int64
	Phases      []Phase
	Warnings    []string
	Damaged     []error              // buckets that are not served, with file and offset
	Holes       []event.CorruptRange // corrupt places in buckets that are served
}

// Phase is one step of start-up.
type Phase struct {
	Name   string
	Took   time.Duration
	Detail string
}

// Open opens or creates the database in dir. A second process that opens the directory is refused with a
// *vfs.LockedError that names the pid of the first. A number of buckets or partitions other than the one that dir was
// made with is refused with a *core.FixedSettingError. Corrupt buckets don't keep the other buckets from being served:
// see [DB.Report].
func Open(dir string, o Options) (*DB, error) { return OpenContext(context.Background(), dir, o) }

// OpenContext is like [Open]. A node of a new cluster waits for the other nodes, at most until ctx ends.
func OpenContext(ctx context.Context, dir string, o Options) (*DB, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if disk := mount.From(ctx); disk != nil {
		return openIn(ctx, disk, dir, o)
	}
	if o.Existing && isBare(dir) { // opening would make the directory, maybe where a volume is to be mounted
		return nil, openError(dir, core.ErrNoDatabase)
	}
	disk, err := vfs.OpenOSReserving(dir, o.ReservedFiles)
	if err != nil {
		return nil, openError(dir, err)
	}
	return openIn(ctx, disk, dir, o)
}

// isBare says whether a directory has no part of a database, or does not exist.
func isBare(dir string) bool {
	for _, name := range []string{"store.state", "buckets"} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return true
}

// OpenMemory opens an empty database that ends with the process, for tests.
func OpenMemory(o Options) (*DB, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	return openIn(context.Background(), vfs.NewMem(vfs.MemOptions{}), "memory", o)
}

func openIn(ctx context.Context, disk vfs.FS, dir string, o Options) (*DB, error) {
	begin := time.Now()
	files := vfs.NewPool(disk, cmp.Or(o.OpenFiles, DefaultOpenFiles))
	seed, err := newSeed()
	if err != nil {
		return nil, err
	}
	db := &DB{surveys: make(chan struct{}, surveysMax), closing: make(chan struct{}), ballast: make([]byte, ballastSize),
		opened: make(chan struct{}), others: make(map[int]RemoteFiles)}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	db.log = o.Logger
	syncs := &syncWatch{log: o.Logger}
	files.Watcher = syncs
	hooks := logging.New(o.Logger, o.Meter, ballastSize)
	db.runner = runner.New(files, seed.Fork(1), hooks, func(reason string) { panic("node: stopped: " + reason) })
	db.runner.SetMeter(o.Meter)
	_, _ = db.runner.Loops(o.StartLoops) // whoever needs a missing loop tries again, and reports the error
	db.hooks = hooks
	startup := Startup{
		Rand: seed, LockOwner: lockOwner(), Boot: vfs.Boot(disk), Version: Version, Hooks: hooks,
		Found: hooks.Found, Maps: new(placement.Current), usage: &usage{commands: hooks.Served}, syncs: syncs,
		overlap: o.overlapRecovery, clock: db.runner.Now,
	}
	onOwnHistory := markClone(files, o.Logger)
	startup.TuneArchive = func(a *archive.Options) {
		a.Host, _ = os.Hostname() // it only helps an operator to tell archives apart
		a.OnOwnHistory = onOwnHistory
		db.pace.delayMax = time.Duration(a.Interval / 4)
		a.NewPause = db.pace.newPause
		opened := time.Now()
		a.Now = func() actor.Instant { return actor.Instant(time.Since(opened)) }
	}
	startup.Phase = func(name, detail string) {
		db.report.Phases = append(db.report.Phases, Phase{Name: name, Took: time.Since(begin), Detail: detail})
		begin = time.Now()
	}
	if needsNetwork(files, &o) {
		o = o.withDefaults()
		if err := db.join(ctx, files, o, &startup); err != nil {
			db.runner.Close()
			return nil, openError(dir, err)
		}
		if o.Nodes > 1 {
			startup.Phase("join the cluster", fmt.Sprintf("node %d of %d", o.Node, o.Nodes))
		}
	}
	if db.node, err = New(db.runner, files, o, startup); err != nil {
		return nil, errors.Join(openError(dir, err), db.disconnect())
	}
	files.SetPatience(slowSync) // recovery may wait, but no step (rule S30)
	db.runner.Add(callerID, newCaller(db.node))
	db.describe()
	db.removed = hooks.Removed()
	close(db.opened)
	if buckets := db.node.Repairing(); len(buckets) > 0 {
		db.repairing.Go(func() { db.repair(buckets, hooks) })
	}
	return db, nil
}

const (
	// recoveriesMax is how many buckets are recovered at once.
	recoveriesMax = 8
	// bucketsForRecovery is how many buckets a store must have for each recovery that runs at the same time.
	bucketsForRecovery = 4
	// memoryForRecovery is how much of the memory limit each of them needs. A recovery may hold two copies of a
	// transaction of 64 MiB, and as much garbage.
	memoryForRecovery = 256 << 20
)

// overlapRecovery recovers several buckets at once, because each of them mostly waits for its reads and syncs.
func (o Options) overlapRecovery(buckets int, recoverBucket func(int)) {
	workers := min(buckets/bucketsForRecovery, recoveriesMax)
	if o.Memory > 0 {
		workers = int(min(int64(workers), o.Memory/memoryForRecovery))
	}
	var taken atomic.Int64
	var running sync.WaitGroup
	work := func() {
		for b := int(taken.Add(1)) - 1; b < buckets; b = int(taken.Add(1)) - 1 {
			recoverBucket(b)
		}
	}
	for range workers - 1 {
		running.Go(work)
	}
	work()
	running.Wait()
}

func lockOwner() string { return fmt.Sprintf("process %d", os.Getpid()) }

// ballastSize is the size of a heap ballast: memory that a database allocates and never touches, so that it costs
// nothing but addresses. The garbage collector runs when there is as much garbage as there is memory in use. A node
// uses a few megabytes and makes garbage with each command: without ballast, the collector would take a third of the
// node's processor time.
const ballastSize = 32 << 20

// repairFor is how long a corrupt bucket waits for other nodes that may be about to start, as all do after a power cut.
const repairFor = time.Minute

// repair calls [Node.Repair] for each corrupt bucket, with growing pauses, until all buckets are served or the database
// closes. It runs on a goroutine that openIn starts, while the other buckets are served.
func (db *DB) repair(buckets []event.BucketID, hooks *logging.EventLogger) {
	pause := 100 * time.Millisecond // the others are connected soon after the start, if they run
	defer func() {
		for _, o := range db.others {
			o.Close()
		}
	}()
	for began := time.Now(); ; {
		tried := time.Now()
		buckets = slices.DeleteFunc(buckets, func(b event.BucketID) bool {
			if hooks.IsAccepted(b) {
				db.node.AcceptLoss(b)
			}
			return db.node.Repair(b, time.Since(began) < repairFor)
		})
		if len(buckets) == 0 {
			return
		}
		// A try reads the whole bucket, so a long wait for another node must not keep the disk busy.
		wait := pause
		pause = min(2*pause, time.Second)
		if time.Since(began) > repairFor {
			wait = min(max(wait, 10*time.Since(tried)), repairFor)
		}
		select {
		case <-db.closing:
			return
		case <-hooks.Accepts():
		case <-time.After(wait):
		}
	}
}

// newSeed draws the seed of all randomness of the node until it stops (rule S24).
func newSeed() (*actor.Rand, error) {
	var b [8]byte
	if _, err := crand.Read(b[:]); err != nil {
		return nil, fmt.Errorf("draw a random seed: %w", err)
	}
	return actor.NewRand(binary.LittleEndian.Uint64(b[:])), nil
}

// describe fills in the report from what the node has found at its start.
func (db *DB) describe() {
	s := db.node.Store()
	db.journal = s.Journal()
	db.report.ID = s.ID()
	db.report.Buckets = s.Buckets()
	db.report.Partitions = s.Partitions()
	db.report.SegmentSize = s.SegmentSize()
	db.report.Warnings = db.node.warnings
	db.report.Holes = db.node.corruptRanges
	for _, err := range db.node.corrupt {
		if err != nil {
			db.report.Damaged = append(db.report.Damaged, err)
		}
	}
}

// Report says what opening did.
func (db *DB) Report() Report { return db.report }

// Appended is the result of an append.
type Appended struct {
	Partition event.PartitionID
	First     event.Sequence   // of the first event; the others follow
	Events    []event.Assigned // in the order of the transaction
	Repeated  bool             // the same event ids had been appended before
}

// Append appends a transaction: all of its events or none. Key is its partition
// key; with a zero Key and one event it is derived from the stream id. It
// returns once the events are durable and visible. After event.ErrTimeout the
// outcome is unknown; call again with the same event ids to find out. If an event
// matches the condition Unless, the error is an *event.MatchedError. A condition
// that can't see the events of its own rule fails with event.ErrInvalid, unless it
// is Unchecked.
//
// An event with an ID keeps it, one without gets one. t must not be changed
// until Append returns, and not at all after an error of ctx.
func (db *DB) Append(ctx context.Context, t event.Transaction) (Appended, error) {
	t.Home = false
	a := &event.Append{Transaction: guard.CopyTransaction(t)}
	if err := prepare(&a.Transaction); err != nil {
		return Appended{}, err
	}
	err := commands.CheckConditionByDefault(&a.Transaction, db.report.Partitions, db.node.store.Format(), db.hooks,
		"DB.Append")
	if err != nil {
		return Appended{}, err
	}
	if err := guard.CheckExpected(&a.Transaction, db.node.store.Format()); err != nil {
		return Appended{}, err
	}
	if err := guard.CheckDueFormat(&a.Transaction, db.node.store.Format()); err != nil {
		return Appended{}, err
	}
	for _, cause := range guard.LikelyMistakes(&a.Transaction) {
		db.hooks.Observe(&guard.Warning{Caller: "DB.Append", Cause: cause})
	}
	a.Transaction.Partition = route.PartitionOf(a.Transaction.Key, db.report.Partitions)
	if err := db.do(ctx, &call{append: a}); err != nil {
		return Appended{}, err
	}
	if a.Err != nil {
		return Appended{}, a.Err
	}
	return Appended{Partition: a.Transaction.Partition, First: a.First, Events: a.Assigned, Repeated: a.Repeated}, nil
}

// prepare fills in the defaults that [DB.Append] promises, and checks the copy of a program's transaction.
func prepare(t *event.Transaction) error {
	for i := range t.Events {
		ev := &t.Events[i]
		ev.GivenID = ev.ID != uuid.Nil
		ev.GivenTime = ev.GivenTime || ev.Timestamp != 0
	}
	if err := guard.CheckTransaction(t); err != nil {
		return err
	}
	if t.Key == uuid.Nil {
		if t.Unless != nil { // it would see only the partition that this stream happens to be in
			return fmt.Errorf("%w: a transaction with a condition needs a partition key", event.ErrInvalid)
		}
		if len(t.Events) > 1 {
			return fmt.Errorf("%w: a transaction of several events needs a partition key", event.ErrInvalid)
		}
		t.Key, t.Home = route.HomeOf(t.Events[0].Stream), true
	}
	return nil
}

// Get returns the event with an id, and whether there is one.
func (db *DB) Get(ctx context.Context, id uuid.UUID) (event.Event, bool, error) {
	got := &collected{}
	q := &event.Query{Selection: event.Selection{Kind: event.GetEvent, ID: id, Limit: 1}, Sink: got}
	if err := db.ask(ctx, q); err != nil || !q.Found {
		return event.Event{}, false, err
	}
	return got.events[0], true, nil
}

// Range asks for a run of events.
type Range struct {
	From, To uint64 // inclusive bounds; event.NoVersion is the end
	Limit    int    // at most so many events
	Reverse  bool   // from To down to From
}

// All is the range of every event, a page of limit.
func All(limit int) Range { return Range{To: event.NoVersion, Limit: limit} }

// ScanStream returns a page of a stream's events by version, and whether more
// lie in the range. A zero key is the one derived from the stream id.
func (db *DB) ScanStream(ctx context.Context, stream event.StreamKey, r Range) ([]event.Event, bool, error) {
	defaultKey := stream.Key == uuid.Nil
	if defaultKey {
		stream.Key = route.HomeOf(stream.ID)
	}
	p := route.PartitionOf(stream.Key, db.report.Partitions)
	return db.scan(ctx, event.Selection{Kind: event.ScanStream, Partition: p, Stream: stream, Home: defaultKey}, r)
}

// ScanPartition returns a page of a partition's events by sequence, and whether
// more lie in the range.
func (db *DB) ScanPartition(ctx context.Context, p event.PartitionID, r Range) ([]event.Event, bool, error) {
	return db.scan(ctx, event.Selection{Kind: event.ScanPartition, Partition: p}, r)
}

func (db *DB) scan(ctx context.Context, s event.Selection, r Range) ([]event.Event, bool, error) {
	got := &collected{}
	s.From = r.From
	s.To = r.To
	s.Limit = r.Limit
	s.Reverse = r.Reverse
	if err := guard.CheckSelection(&s, db.report.Partitions); err != nil {
		return nil, false, err
	}
	q := &event.Query{Selection: guard.CopySelection(s), Sink: got}
	if err := db.ask(ctx, q); err != nil {
		return nil, false, err
	}
	return got.events, q.More, nil
}

func (db *DB) ask(ctx context.Context, q *event.Query) error {
	if err := db.do(ctx, &call{query: q}); err != nil {
		return err
	}
	return q.Err
}

// collected gathers copies of events.
type collected struct{ events []event.Event }

func (c *collected) Event(ev *event.Event) bool {
	c.events = append(c.events, ev.Clone())
	return true
}

// disconnect ends all actors and connections.
func (db *DB) disconnect() error {
	db.runner.Close()
	onLoops, onGoroutines := db.runner.LogBarriers()
	db.log.Debug("barriers of logs", "on_loops", onLoops, "on_goroutines", onGoroutines) // dev/chaos reads it
	if db.network == nil {
		return nil
	}
	return db.network.Close()
}

// Close finishes the calls in flight, stops the actors and releases the
// directory. Sessions must have been disconnected.
func (db *DB) Close() error {
	db.prepareStop(context.Background(), false)
	db.finishArchive()
	db.mu.Lock()
	if db.closed {
		db.mu.Unlock()
		return nil
	}
	db.closed = true
	db.mu.Unlock()
	close(db.closing)
	db.calls.Wait()
	for b := range db.report.Buckets {
		db.runner.Post(replica.ID(event.BucketID(b)), actor.Event{Kind: actor.Stop})
	}
	db.runner.Quiesce()
	var err error
	if store, ok := db.node.o.Archive.(io.Closer); ok {
		err = store.Close() // the runner waits for the requests that are under way
	}
	err = errors.Join(err, db.disconnect())
	db.hooks.Flush()
	db.repairing.Wait()
	return errors.Join(err, db.node.Close())
}
