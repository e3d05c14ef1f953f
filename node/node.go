// Package node composes a node: the store of a data directory,
// one replica for each of its buckets, and sessions for its clients.
//
// The same composition runs in production and in the simulator. [New] opens the
// store in any vfs.FS and puts the replicas on any [Host]; [Open] does so with
// real files and a [Runner], which is also how a program embeds the database.
package node

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/core"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/vfs"
)

var _ replica.Log = (*bucket.Bucket)(nil)

// Startup is what a node has to know when it starts.
type Startup struct {
	Rand      *actor.Rand // seeds all randomness of this life of the node
	LockOwner string      // written into the lock file, "pid 4711"
	Hooks     actor.Hooks // nil in production
	Version   string      // of the program, for HELLO and INFO
	Store     *core.Store // if it is open already; New takes it over
	// Others are the directories of all other nodes, to mend damage from (see Node.Mend); nil: they are not at hand.
	Others []vfs.FS

	// Found returns the damaged places that reads have found in the log since the start; nil: nobody notes them.
	Found func() []event.DamageError

	// Phase is called at the end of each phase of start-up; nil: nobody wants to know.
	Phase func(name, detail string)
}

// Node is an open store with its actors. It is not safe for concurrent use:
// whoever runs the host serialises the calls.
type Node struct {
	host     Host
	o        Options
	store    *core.Store
	damaged  []error // by bucket: why it is not served and has no replica, nil if it has one
	info     commands.Info
	set      *commands.Set
	policy   access.Current
	alone    int // buckets that had no other voter at the start
	nextConn uint32
	mender   mender
	holes    []event.Hole               // that were there at the start
	found    func() []event.DamageError // see Startup.Found
}

// New recovers the store in fs and adds one replica for each bucket to host. A
// bucket with damaged files gets none: requests for it are refused with the
// file and the offset, the others are served.
func New(host Host, fs vfs.FS, o Options, startup Startup) (*Node, error) {
	o = o.withDefaults()
	if startup.Hooks == nil {
		startup.Hooks = actor.NoHooks{}
	}
	if startup.Phase == nil {
		startup.Phase = func(string, string) {}
	}
	store := startup.Store
	if store == nil {
		var err error
		if store, err = core.Open(fs, o.storeOptions(startup)); err != nil {
			return nil, err
		}
	}
	startup.Phase("recover the store", recovered(store))
	n := &Node{host: host, o: o, store: store, set: o.Commands, mender: mender{
		fs: fs, store: store, others: startup.Others, hooks: startup.Hooks,
	},
		damaged: make([]error, o.Buckets)}
	for i := range o.Buckets {
		if err := n.start(event.BucketID(i)); err != nil {
			store.Close()
			return nil, err
		}
	}
	if o.Memory > 0 {
		host.Add(event.MemoryBudget, newMemoryBudget(n))
	}
	startup.Phase("start the replicas", "")
	n.holes, n.found = n.Holes(), startup.Found
	n.info = commands.Info{Version: startup.Version, PeerID: store.ID().String(), Partitions: o.Partitions,
		Buckets: o.Buckets, Mode: "standalone", Sections: n.sections()}
	n.policy.Set(n.firstPolicy())
	host.Add(event.Reporter, newReporter(n))
	return n, nil
}

// storeOptions are the options with which the store of a node is opened.
func (o Options) storeOptions(startup Startup) core.Options {
	return core.Options{
		Buckets: o.Buckets, Partitions: o.Partitions, SegmentSize: o.SegmentSize, Existing: o.Existing,
		Rand: startup.Rand, Owner: startup.LockOwner, Hooks: startup.Hooks,
		Nodes: o.Nodes, Node: o.Node, Founding: o.Founding,
	}
}

// recovered says what recovery found, for the operator.
func recovered(store *core.Store) string {
	var segments int
	var entries, events uint64
	for i := range store.Buckets() {
		b, err := store.Bucket(event.BucketID(i))
		if err != nil {
			continue // reported as damaged
		}
		r := b.Report()
		segments, entries, events = segments+r.Segments, entries+r.Entries, events+r.Events
	}
	if entries == 0 {
		return fmt.Sprintf("%d buckets, no events yet", store.Buckets())
	}
	return fmt.Sprintf("%d buckets, %d events known to be committed, %d log entries in %d segments",
		store.Buckets(), events, entries, segments)
}

// start puts the replica of one bucket to work, or somebody in its place until the bucket is mended.
func (n *Node) start(id event.BucketID) error {
	if len(n.mender.others) > 0 && n.mender.isDamaged(id) {
		n.mender.buckets = append(n.mender.buckets, id)
		n.add(id, &replica.Awaited{Bucket: id, Partitions: n.partitionsOf(id)})
		return nil
	}
	b, err := n.store.Bucket(id)
	if err != nil {
		n.damaged[id] = err
		return nil
	}
	r, err := n.replica(id, b)
	if err != nil {
		return err
	}
	if r.Alone() {
		n.alone++
	}
	n.add(id, r)
	return nil
}

// add adds the actors of a bucket.
func (n *Node) add(id event.BucketID, replicaOf actor.Actor) {
	n.host.Add(replica.IndexerID(id), &replica.Indexer{Bucket: id}) // first: the replica sends it work when it starts
	n.host.Add(replica.ID(id), replicaOf)
}

// replica makes the replica of a bucket.
func (n *Node) replica(id event.BucketID, b *bucket.Bucket) (*replica.Replica, error) {
	r, err := replica.New(b, replica.Options{Bucket: id, Buckets: n.o.Buckets, Partitions: n.o.Partitions,
		QueueBytes: n.o.QueueBytes, Timeout: actor.Instant(n.o.Timeout), Names: n.store.Names(),
		Members: n.store.Members(), ID: n.store.RaftID(), RestoredAt: n.store.RestoredAt(), Nodes: n.nodes(),
		Node: uint32(n.store.Node()), Life: n.store.Life()})
	if err == nil && r.Voters() > n.nodes() {
		err = fmt.Errorf("%w: this directory is that of one of %d nodes, which can't go on alone: "+
			"start it with --node-count %d", event.ErrInvalid, r.Voters(), r.Voters())
	}
	return r, err
}

// nodes returns how many nodes the cluster has.
func (n *Node) nodes() int { return max(n.o.Nodes, len(n.store.Members())) }

// partitionsOf returns how many partitions a bucket has.
func (n *Node) partitionsOf(id event.BucketID) int {
	return (n.o.Partitions - int(id) + n.o.Buckets - 1) / n.o.Buckets
}

// sections are the parts of INFO that the node knows.
func (n *Node) sections() []commands.InfoSection {
	return []commands.InfoSection{{Name: "store", Fields: [][2]string{
		{"node_id", n.store.ID().String()},
		{"buckets", strconv.Itoa(n.o.Buckets)},
		{"partitions", strconv.Itoa(n.o.Partitions)},
		{"segment_size_bytes", strconv.FormatInt(n.store.SegmentSize(), 10)},
	}}}
}

// ID identifies the node; it is the same in every life of a data directory.
func (n *Node) ID() uuid.UUID { return n.store.ID() }

// Store gives read access to what recovery found, for reports.
func (n *Node) Store() *core.Store { return n.store }

// Holes returns the damaged places of all buckets that are served, and are not being mended: what was there is
// lost, all else is not.
func (n *Node) Holes() []event.Hole {
	var holes []event.Hole
	for i := range n.o.Buckets {
		b, err := n.store.Bucket(event.BucketID(i))
		if err != nil || slices.Contains(n.mender.buckets, event.BucketID(i)) {
			continue
		}
		for _, h := range b.Holes() {
			h.Unsure = slices.DeleteFunc(slices.Clone(h.Unsure), func(p event.PartitionID) bool {
				// A log doesn't know which are its own.
				return route.BucketOf(p, n.o.Buckets) != h.Bucket
			})
			holes = append(holes, h)
		}
	}
	return holes
}

// damagedPlaces counts the holes of the start and the places that reads have found since. The nodes of a cluster mend
// those.
func (n *Node) damagedPlaces() int {
	count := len(n.holes)
	if n.found == nil || n.nodes() > 1 {
		return count
	}
	for _, d := range n.found() {
		if !slices.ContainsFunc(n.holes, func(h event.Hole) bool { return h.File == d.File && h.Offset == d.Offset }) {
			count++
		}
	}
	return count
}

// Damaged returns, by bucket, why a bucket is not served; nil for the others, and for those that are being mended.
func (n *Node) Damaged() []error {
	damaged := make([]error, n.o.Buckets)
	for i := range damaged {
		if id := event.BucketID(i); !slices.Contains(n.mender.buckets, id) {
			_, damaged[i] = n.store.Bucket(id)
		}
	}
	return damaged
}

// Connect adds a session for a new client connection and returns its id.
func (n *Node) Connect() actor.ID {
	id, s := n.session("")
	n.host.Add(id, s)
	return id
}

// session makes the actor of a new connection.
func (n *Node) session(address string) (actor.ID, *commands.Session) {
	n.nextConn++
	id := sessionID(n.nextConn)
	n.host.Post(event.Reporter, actor.Event{From: id, Kind: sessionBegan, Body: &event.Client{ID: id.N, Address: address}})
	o := n.o.Session
	o.Policy, o.Address = &n.policy, address
	return id, commands.NewSession(n.set, n.router(), o)
}

// Disconnect removes a session. Its appends in flight go on, its subscriptions end.
func (n *Node) Disconnect(id actor.ID) {
	n.host.Remove(id)
	n.host.Post(event.MemoryBudget, actor.Event{From: id, Kind: event.SessionEnded})
	n.host.Post(event.Reporter, actor.Event{From: id, Kind: event.SessionEnded})
	for b, err := range n.damaged {
		if err == nil {
			n.host.Post(replica.ID(event.BucketID(b)), actor.Event{From: id, Kind: feed.SessionClosed})
		}
	}
}

// Close releases the files and the lock of the directory. All actors must have
// stopped.
func (n *Node) Close() error { return n.store.Close() }

// withDefaults fills in what is zero.
func (o Options) withDefaults() Options {
	if o.Buckets == 0 {
		o.Buckets = DefaultBuckets
	}
	if o.Partitions == 0 {
		o.Partitions = DefaultPartitions
	}
	if o.QueueBytes == 0 {
		o.QueueBytes = DefaultQueueBytes
	}
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Commands == nil {
		o.Commands = commands.Builtin()
	}
	if o.MemoryLentMin == 0 {
		o.MemoryLentMin = DefaultLentMin
	}
	o.Session.Budget = o.Memory > 0
	return o
}

// Check says what is wrong with options that were given.
func (o Options) Check() error {
	o = o.withDefaults()
	switch {
	case o.Buckets < 1 || o.Buckets > 1<<16-1:
		return fmt.Errorf("%w: bucket.count must be 1 to 65535, got %d", event.ErrInvalid, o.Buckets)
	case o.Partitions < o.Buckets || o.Partitions > 1<<16-1:
		return fmt.Errorf("%w: partition.count must be at least bucket.count (%d) and at most 65535, got %d",
			event.ErrInvalid, o.Buckets, o.Partitions)
	case o.SegmentSize != 0 && o.SegmentSize < SegmentSizeMin || o.SegmentSize > SegmentSizeMax:
		return fmt.Errorf("%w: segment.size_bytes must be %d to %d, got %d",
			event.ErrInvalid, SegmentSizeMin, int64(SegmentSizeMax), o.SegmentSize)
	case o.QueueBytes < 1 || o.QueueBytes > QueueBytesMax:
		return fmt.Errorf("%w: bucket.queue_bytes must be 1 to %d, got %d",
			event.ErrInvalid, int64(QueueBytesMax), o.QueueBytes)
	case o.Timeout < time.Millisecond:
		return fmt.Errorf("%w: append.timeout_ms must be at least 1", event.ErrInvalid)
	}
	return nil
}
