package plan

import (
	"fmt"
	"strings"

	"sierradb/core/actor"
)

// Knobs are the settings of a run.
type Knobs struct {
	// Of the node.
	Buckets, Partitions int
	SegmentSize         int64
	JournalSize         int64 // 0: there is no journal
	QueueBytes          int64
	AppendTimeout       actor.Instant // of appends
	Inflight            int           // of a session
	InflightBytes       int
	OutputMax, ReplyMax int
	OutputTimeout       actor.Instant
	ScanCount           int           // of a scan that names none
	SubscriptionsMax    int           // of a connection at most; 0: the default
	MemoryBudget        int64         // lent to all sessions together; 0: there is no budget
	DeletionMemory      int64         // what deletions may take while there are faults; 0: any amount
	DeletionTables      bool          // a few trims or erasures make a table, unless DeletionMemory limits them
	FreeBytes           int           // what a session may hold without a loan
	SweepAfter          actor.Instant // so long deleted events may stay in files; 0: clients delete nothing
	KeepEvery           actor.Instant // so often retention policies are applied; 0: the default
	ScrubEvery          actor.Instant // from one round of the scrub to the next; 0: the default
	PlainSegments       int           // most nodes pack all but so many of the newest segments; 0: none packs
	TickSkew            int64         // milliseconds by which the clocks for ticks of neighbouring nodes start apart
	TickStep            actor.Instant // the resolution of those clocks; 0: a nanosecond
	OldFormat           bool          // the store begins in the format of the previous release
	UpgradeAfter        actor.Instant // with OldFormat: then an operator sends ECLUSTER UPGRADE; 0: never

	// Of the archive.
	ArchiveInterval  actor.Instant // from one round to the next; 0: there is no archive
	ArchiveUndo      actor.Instant // for so long it keeps deleted content
	ArchivePutLimit  actor.Instant // a Put must end within this time
	ArchiveListEvery actor.Instant // so often the objects are listed; 0: once an hour
	ArchivePiece     int64         // the most bytes of frames in a piece
	ArchiveMemory    int64         // for its jobs
	ErasuresOnly     bool          // EDELETED has ERASED, and never BACKUP, so that young trims can be undone
	StoreDelayMax    actor.Instant // of a request to the object store, and of its answer

	// Of the scheduler.
	TellMax, TurnMax actor.Instant
	BatchMax         int
	LateOneIn        int
	HoldEffects      bool   // effects leave at the end of a batch
	Sites            string // of Buggify, with commas, that are switched on beside those that the seed chooses

	// Of work. It costs time only in the drill "overload".
	EventWork int           // flow control counts an event as so many, so that few events reach its limits; 0: one
	EventCost actor.Instant // for a replica to evaluate an event, to apply one, or to take a lookup
	ReadCost  actor.Instant // of a read within a step of a replica

	// Of the disk.
	Sector           int
	SyncMin, SyncMax actor.Instant
	HollowReserve    bool          // the file of the reserve gets its length, but no blocks
	Shortcuts        bool          // readers gather cached frames, and the scrub reads past the cache, as on Linux
	ColdOneIn        int           // of so many reads one is cold while faults strike; 0: none
	LoadMax          actor.Instant // the time for the cold reads of one load

	// Of the cluster.
	Nodes         int           // 0: one
	Copies        int           // of a bucket; 0: each node has all, and the cluster has no map
	Founders      int           // with Copies: so many nodes found the cluster, and the others join
	Spares        int           // with Copies: so many of the Nodes join only when the plan says so
	RepairAfter   actor.Instant // with Copies: after so long a silence the replicas of a node are made anew
	LeaderTimeout actor.Instant // after so long a silence a follower suspects its leader; 0: the default
	Zones         string        // with Copies: a letter for each machine, which is its zone; "": there are none
	ZonesLate     bool          // the founders have no zone before their first restart
	NoTransfers   bool          // with Copies: a new replica begins empty, and gets its whole log from its leader
	LinkDelayMax  actor.Instant // usual delay of a message between nodes
	LinkLateOneIn int           // of so many messages one takes much longer; 0: none
	LinkDropOneIn int           // of so many messages one is lost while faults strike; 0: none
	LinkCopyOneIn int           // of so many messages one arrives twice; 0: none
	LinkInOrder   bool          // messages of a link don't overtake each other
	LinkBytes     int           // that a link takes in a millisecond; 0: any number

	// Of the clients.
	Clients             int
	Requests            int // of each client
	Depth               int // requests in flight on a connection
	Streams             int // ids that clients write to
	Keys                int // explicit partition keys
	Tags                int // that events share; 0: there are no tags and no conditions
	ThinkMax            actor.Instant
	PayloadMax          int
	ChunkMax            int           // most bytes of input that arrive together; 0: any number
	ReadMax             int           // most bytes that a client reads at a time; 0: any number
	TransitMax          actor.Instant // delay of bytes on the network
	MalformedOneIn      int           // of so many requests one is malformed; 0: none
	Retries             int           // attempts to repeat an append whose outcome is unknown
	Weights             []int         // how often each command is used, in the order of the workloads
	Skew                int           // how much more some streams are used than others; 0: all alike
	KeyShape            string        // "apart", "together" or "neighbours": see keyNumber in sim
	IdleMax             actor.Instant // longest pause between bursts of requests; 0: no pauses
	DialogueOneIn       int           // of so many requests one begins a dialogue; 0: none
	HalfCloseOneIn      int           // of so many bursts one ends with the client's side closed; 0: none
	InlineOneIn         int           // of so many simple requests one is sent as an inline command; 0: none
	Imports             bool          // while faults strike, clients name their connections as the tool import does
	NeverReads          bool          // one client reads nothing
	ClientSubscriptions int           // subscriptions that a client keeps open; 0: one
	ReadPauseOneIn      int           // of so many pushes one lets the client stop reading for a while; 0: none
	BulkMax             int           // of the node: bytes of an argument; 0: the default
	ArgsMax             int           // of the node: arguments of a command; 0: the default

	Workers  int           // consumers of groups; 0: there are none
	Chain    int           // appends of which each is sent after the reply to the one before, to any bucket and node
	ChainLag actor.Instant // of one link between nodes, during a second chain in the last phase; 0: there is none

	// Of the last phase; for [Simplifications].
	LastCuts string // power cuts of the world's own: "" tear, "whole" lose all or nothing, "nothing" lose nothing
	Drills   bool   // single faults are tried one after the other, when all others are over
	Drill    string // without Drills: the name of the only one that is tried; "": none
}

// NodeCount is how many nodes the cluster has.
func (k *Knobs) NodeCount() int { return max(1, k.Nodes) }

// drawCluster draws the settings that only a cluster has. Its runs have fewer requests, since
// each costs several times as much.
func drawCluster(r *actor.Rand, k *Knobs, nodes int, calm bool) {
	k.Nodes = nodes
	k.LinkDelayMax = choose(r, 20*actor.Microsecond, 200*actor.Microsecond, 2*actor.Millisecond, 5*actor.Millisecond)
	k.LinkLateOneIn = choose(r, 0, 10, 100, 1000)
	k.LinkDropOneIn = choose(r, 0, 10, 50, 500)
	k.LinkCopyOneIn = choose(r, 0, 3, 20)
	k.LinkInOrder = r.Chance(1, 2)
	k.LinkBytes = choose(r, 0, 0, 1000)
	k.Requests = k.Requests/2 + 1
	if calm {
		k.LinkDropOneIn = 0
	}
}

// TransactionMax is the number of events in the largest transactions that must succeed.
const TransactionMax = 150

// argsMax is a limit that allows the longest well-formed request: a transaction of
// TransactionMax events, each with five options.
const argsMax = 2 + 12*TransactionMax

func seconds(t actor.Instant) string { return fmt.Sprintf("%.6fs", float64(t)/float64(actor.Second)) }

// choose returns one of the values.
func choose[T any](r *actor.Rand, values ...T) T { return values[r.Intn(len(values))] }

// SiteLists returns the sites of Buggify that are switched on and off, whatever the seed chooses.
func (k *Knobs) SiteLists() (on, off []string) {
	const tables = "bucket/deletion-table"
	on = strings.Split(k.Sites, ",")
	if k.Drill == "overload" { // it counts the work of readers, which these sites change
		off = []string{"subscription/skip-nothing", "page/pass-few", "commands/cut-page"}
	}
	if k.Drill == "read-models" { // it counts messages, and demands that buckets sleep
		off = []string{
			"subscription/keep-nothing", "commands/cut-page", "guest/small-replies", "indexer/scrub-soon", "dealer/close-idle",
		}
	}
	if k.DeletionTables && k.DeletionMemory == 0 {
		return append(on, tables), off
	}
	return on, append(off, tables)
}

// drawMemory gives a third of the runs a small memory budget, and a quarter little memory for deletions. Most of the
// others keep few deletions in memory.
func (k *Knobs) drawMemory(r *actor.Rand) {
	if r.Chance(1, 3) {
		k.MemoryBudget = choose[int64](r, 1<<10, 4<<10, 16<<10)
		k.FreeBytes = choose(r, 600, 1500, 4000)
	}
	if r.Chance(1, 4) && k.Deletes() {
		k.DeletionMemory = choose[int64](r, 40, 200, 600)
	}
	k.DeletionTables = r.Chance(3, 4)
}

// drawFormat lets an eighth of the runs begin in the old format. Most of them are upgraded while the clients work.
// In a quarter of the runs, the first events get no commit times because they are imported.
func (k *Knobs) drawFormat(r *actor.Rand) {
	k.OldFormat = r.Chance(1, 8)
	if k.OldFormat {
		k.UpgradeAfter = choose(r, 0, 20*actor.Millisecond, 300*actor.Millisecond, 2*actor.Second)
	}
	k.Imports = r.Chance(1, 4)
}

func drawKnobs(r *actor.Rand, calm bool, shares []Share) Knobs {
	k := Knobs{
		Buckets:             choose(r, 1, 1, 2, 2, 4),
		SegmentSize:         choose[int64](r, 4<<10, 4<<10, 5000, 8<<10, 16<<10),
		QueueBytes:          choose[int64](r, 64<<20, 64<<20, 1<<10, 8<<10),
		AppendTimeout:       choose(r, 10*actor.Second, 2*actor.Second, 300*actor.Millisecond, 300*actor.Millisecond),
		Inflight:            choose(r, 1024, 1024, 4, 2, 1),
		InflightBytes:       choose(r, 8<<20, 8<<20, 700),
		OutputMax:           choose(r, 1<<20, 1<<20, 500),
		ReplyMax:            choose(r, 8<<20, 8<<20, 1500),
		OutputTimeout:       choose(r, 60*actor.Second, 60*actor.Second, actor.Second),
		ScanCount:           choose(r, 100, 3),
		TellMax:             choose(r, 0, 20*actor.Microsecond, 200*actor.Microsecond, 2*actor.Millisecond),
		TurnMax:             choose(r, 0, 10*actor.Microsecond, 100*actor.Microsecond, actor.Millisecond),
		BatchMax:            choose(r, 1, 2, 8, 64, 64),
		LateOneIn:           choose(r, 0, 0, 20, 200),
		HoldEffects:         r.Chance(1, 2),
		Sector:              choose(r, 512, 512, 4096),
		SyncMin:             choose(r, 0, 50*actor.Microsecond, actor.Millisecond),
		SyncMax:             choose(r, 100*actor.Microsecond, 2*actor.Millisecond, 20*actor.Millisecond),
		Clients:             r.Range(2, 5),
		Depth:               choose(r, 1, 4, 16, 40, 200),
		Streams:             choose(r, 1, 3, 8, 30),
		Keys:                choose(r, 1, 2, 5),
		ThinkMax:            choose(r, 0, actor.Millisecond, 20*actor.Millisecond, 100*actor.Millisecond),
		PayloadMax:          choose(r, 0, 20, 200, 800),
		ChunkMax:            choose(r, 0, 0, 1, 7, 100),
		ReadMax:             choose(r, 0, 0, 50, 400),
		TransitMax:          choose(r, 0, 100*actor.Microsecond, 5*actor.Millisecond),
		MalformedOneIn:      choose(r, 0, 20, 60),
		Retries:             choose(r, 0, 3, 6),
		Skew:                choose(r, 0, 1, 3),
		KeyShape:            choose(r, "apart", "together", "neighbours"),
		IdleMax:             choose(r, 0, 0, 300*actor.Millisecond, 2*actor.Second),
		DialogueOneIn:       choose(r, 0, 10, 30),
		HalfCloseOneIn:      choose(r, 0, 10, 40),
		InlineOneIn:         choose(r, 0, 5, 50),
		NeverReads:          r.Chance(1, 8),
		ArgsMax:             choose(r, 0, 0, argsMax),
		ClientSubscriptions: choose(r, 0, 1, 2, 4, 8),
		ReadPauseOneIn:      choose(r, 0, 0, 30, 200),
		SubscriptionsMax:    choose(r, 0, 0, 0, 1, 3),
	}
	if k.ReadMax > 0 {
		k.ClientSubscriptions = min(k.ClientSubscriptions, 2) // slow readers would need all of the run
	}
	if r.Chance(1, 12) {
		// Segments so large that space is reserved in steps. With slow connections they
		// would not be filled in time.
		k.SegmentSize = choose[int64](r, 64<<10, 128<<10)
		k.ChunkMax = 0
		k.ReadMax = 0
	}
	if r.Chance(1, 3) {
		k.BulkMax = int(k.SegmentSize) + 1024
	}
	k.Partitions = k.Buckets * choose(r, 1, 2, 4)
	k.Requests = r.Range(60, 160)
	if r.Chance(1, 4) {
		// Many runs have some tight limit. These have none: requests arrive faster than
		// the disk syncs, and batches form.
		k.QueueBytes = 64 << 20
		k.Inflight = 1024
		k.InflightBytes = 8 << 20
		k.OutputMax = 1 << 20
		k.OutputTimeout = 60 * actor.Second
		k.Depth = choose(r, 16, 40)
		k.ChunkMax = 0
		k.ReadMax = 0
		k.SyncMax = 20 * actor.Millisecond
	}
	k.SyncMax += k.SyncMin
	for _, share := range shares {
		n := share.Weight
		if share.Optional && r.Chance(1, 3) {
			n = 0
		}
		k.Weights = append(k.Weights, n*r.Range(1, 4))
	}
	if calm {
		k.QueueBytes = 64 << 20
		k.AppendTimeout = 10 * actor.Second
		k.OutputTimeout = 60 * actor.Second
	}
	return k
}

// AddJournal gives the nodes of a plan a journal, which fills up often in most seeds.
func (p *Plan) AddJournal() {
	p.Knobs.JournalSize = [...]int64{16 << 10, 16 << 10, 24 << 10, 128 << 10}[actor.Mix(p.Seed)%4]
}

// AddColdReads gives half of the plans cold reads, which every store has that is larger than its page cache. A profile
// may have chosen them already, and the drill "overload" makes its own. Most plans also get the shortcuts of Linux.
func (p *Plan) AddColdReads() {
	r := actor.NewRand(actor.Mix(p.Seed) + 0xc01d)
	if k := &p.Knobs; k.ColdOneIn == 0 && k.Drill != "overload" && r.Chance(1, 2) {
		k.ColdOneIn = choose(r, 2, 2, 8)
		k.LoadMax = 100 * actor.Microsecond
	}
	p.Knobs.Shortcuts = r.Chance(2, 3)
}
