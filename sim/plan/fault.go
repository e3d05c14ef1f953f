package plan

import (
	"fmt"
	"strings"

	"sierradb/core/actor"
	"sierradb/vfs"
)

// FaultKind says what goes wrong.
type FaultKind string

// The faults. Some strike at the time At. Those of an operation strike at file
// operation Op of life Life. Those of a sync strike at sync Op of life Life, or without
// Op at the first sync after At.
const (
	Kill          FaultKind = "kill"          // the process dies; what it wrote stays pending
	KillThenPower FaultKind = "kill+power"    // the process dies, starts again, and after For power is lost (rule S3)
	KillInRoll    FaultKind = "kill-in-roll"  // the same, while the Op-th sync that covers a new name is in flight
	PowerInSync   FaultKind = "power-in-sync" // power is lost while the Op-th sync of the run is in flight
	// PowerInBatch loses power while the Op-th sync of the run that covers two sectors
	// or more is in flight, so that a part of a batch of entries survives.
	PowerInBatch FaultKind = "power-in-batch"
	Power        FaultKind = "power"    // power is lost
	Down         FaultKind = "down"     // the process dies, and starts again after For
	Shutdown     FaultKind = "shutdown" // an orderly stop

	KillAtOp  FaultKind = "kill-at-op"  // the process dies at an operation
	PowerAtOp FaultKind = "power-at-op" // power is lost at an operation

	WriteError FaultKind = "write-error" // a change of a file fails
	ReadError  FaultKind = "read-error"  // a read fails
	DiskErrors FaultKind = "disk-errors" // for For every change of a file fails; with Drop every read, too

	ReadErrors FaultKind = "read-errors" // for For many reads of the running process fail
	// BadSector fails every read of a sector until its file is replaced. File, Arg and Live are as for BitFlip.
	BadSector FaultKind = "bad-sector"

	SyncError  FaultKind = "sync-error"  // a sync fails; with Drop its pages are dropped
	SyncErrors FaultKind = "sync-errors" // for For every sync fails
	SyncStall  FaultKind = "sync-stall"
	SyncHang   FaultKind = "sync-hang" // a sync never ends; after For somebody kills the process
	SlowDisk   FaultKind = "slow-disk" // for For syncs take Arg times as long

	DiskFull FaultKind = "disk-full" // for For there are only Arg bytes left
	// NoRoom refuses for For to reserve space, and sometimes to write raft.state, as a quota or a replica-on-write file
	// system does.
	NoRoom FaultKind = "no-room"

	// Latent faults: the device reports success. With Live they strike under a running
	// process, otherwise between its death and the next start. Arg chooses file and
	// place.
	BitFlip          FaultKind = "bit-flip"    // one bit of a file
	ZeroSector       FaultKind = "zero-sector" // a sector reads as zeros
	LostWrite        FaultKind = "lost-write"  // a write that a completed sync covered never reached the medium
	MisdirectedWrite FaultKind = "misdirected-write"
	MisdirectedRead  FaultKind = "misdirected-read" // one read returns bytes from another place
	// BitFlipRead returns a wrong bit in one read. With Where "end" that is a read of
	// recovery, and the bit is in the last frame of a log.
	BitFlipRead      FaultKind = "bit-flip-read"
	MisdirectedReads FaultKind = "misdirected-reads" // for For one read in four of the running process

	ClockJump  FaultKind = "clock-jump"  // of the wall clock, by Arg milliseconds
	ClockDrift FaultKind = "clock-drift" // the wall clock gains Arg milliseconds a second from now on
	TickDrift  FaultKind = "tick-drift"  // the clock for ticks runs at Arg thousandths of its speed in this life
	Pause      FaultKind = "pause"       // the process is paused for For, as by SIGSTOP
	SlowReader FaultKind = "slow-reader" // client Arg reads nothing for For
	// ConnectionLoss takes the connection of client Arg away: at once, or with For when its session next waits
	// for memory within that time.
	ConnectionLoss FaultKind = "connection-loss"

	// The time At of these two counts from when an operator has set a retention policy with MAXAGE, and Node from the
	// node that leads bucket 0 then.
	WrongClock FaultKind = "wrong-clock" // for For the wall clock is Arg milliseconds ahead of the true time
	Suspend    FaultKind = "suspend"     // Arg milliseconds of true time pass, and no monotonic clock counts them

	// Of a cluster. For For, messages
	LinkCut  FaultKind = "link-cut"  // from Node to To are lost
	LinkClog FaultKind = "link-clog" // from Node to To are held back, and then all arrive
	LinkFlap FaultKind = "link-flap" // between Node and To are lost in every second period of Arg milliseconds
	Isolate  FaultKind = "isolate"   // from and to Node are lost
	// CutLeader loses messages from and to the node that leads bucket Arg. Its clients can still
	// use it.
	CutLeader FaultKind = "cut-leader"
	// LinkEcho lets all messages from and to Node arrive once more, Arg milliseconds later.
	LinkEcho FaultKind = "link-echo"
	// Amnesia corrupts the last entries of bucket Arg on Node, which only it and the leader have. Then the leader
	// is cut off.
	Amnesia FaultKind = "forget"
	// Depose cuts the leader of bucket Arg off, and the others elect at once. What they sent to it just before arrives
	// after For, or with Drop not at all.
	Depose FaultKind = "depose"
	// Rivalry is no fault: for For half of the clients use only Node, the others do without it, and all of them want
	// the same streams of bucket Arg.
	Rivalry FaultKind = "rivalry"

	// Of a cluster with a map. The first four are no faults.
	Join   FaultKind = "join"   // a spare machine joins
	Drain  FaultKind = "drain"  // Node is drained and removed; with For it is undrained then, if that is not too late
	Factor FaultKind = "factor" // the replication factor is Arg for For
	Demote FaultKind = "demote" // Node is demoted: for For or, without For, until all nodes have restarted
	// Lose ends Node for good. An operator drains it after For or, without For, when its replicas were made anew.
	Lose FaultKind = "lose"
	// PowerInMove and IsolateInMove strike the node that makes the Op-th step of any move.
	PowerInMove   FaultKind = "power-in-move"
	IsolateInMove FaultKind = "isolate-in-move"
	// StarveReplica keeps all entries from the node that begins the Op-th replica for For, or with Drop all messages.
	StarveReplica FaultKind = "starve-copy"

	// Of the object store of the archive. For For, one request in Arg, or with Drop one of those of Node,
	StoreErrors     FaultKind = "store-errors"     // fails, or reads a wrong bit
	StoreHang       FaultKind = "store-hang"       // takes long, often beyond its deadline
	StoreFull       FaultKind = "store-full"       // is refused if it is a Put
	StoreListsLate  FaultKind = "store-lists-late" // shows in listings only later
	StoreLocked     FaultKind = "store-locked"     // is refused if it is a Delete
	StoreUnreadable FaultKind = "store-unreadable" // is refused if it is a Get
	StoreCold       FaultKind = "store-cold"       // finds the pieces in a storage class that can't be read
	StoreSlow       FaultKind = "store-slow"       // shares a slow link with the others if it is a Put
	// Arg chooses the object that these two strike.
	LoseObject FaultKind = "lose-object"
	FlipObject FaultKind = "flip-object"
	// StartCopy takes snapshots of the disks of all nodes, or with Drop only of Node. After For, servers start on them,
	// which reach each other and the archive, but not the nodes.
	StartCopy FaultKind = "start-copy"
	// RestoreArchive is no fault: an operator restores the archive while the nodes change it.
	RestoreArchive FaultKind = "restore-archive"

	// Backup is no fault: an operator begins a backup. Arg chooses how long its steps take.
	Backup FaultKind = "backup"
)

// Fault is one thing that goes wrong.
type Fault struct {
	Kind  FaultKind
	Class string // of which it was drawn
	Node  int    // index of the node that it strikes
	To    int    // index of the node at the other end of a link
	At    actor.Instant
	Life  int
	Op    int
	Where string // "before", "mid" or "after" the operation; "end": see BitFlipRead
	Cut   string // what a power cut keeps: the name of a vfs.CutMode
	For   actor.Instant
	Drop  bool
	Live  bool
	Arg   int64
	File  string // of BitFlip and ZeroSector: how the name of the file ends; "": Arg chooses that, too

	InSweep bool // Op counts the file operations of compactions only, of all lives
}

func (f *Fault) String() string {
	s := string(f.Kind)
	switch f.Kind {
	case LinkCut, LinkClog, LinkFlap:
		s += fmt.Sprintf(" from node %d to %d", f.Node, f.To)
	default:
		if f.Node > 0 {
			s += fmt.Sprintf(" node %d", f.Node)
		}
	}
	switch {
	case f.InSweep:
		s += strings.TrimRight(fmt.Sprintf(" number %d of sweeps %s", f.Op, f.Where), " ")
	case f.Op > 0 && f.Life == 0:
		s += fmt.Sprintf(" number %d", f.Op)
	case f.Op > 0:
		s += strings.TrimRight(fmt.Sprintf(" life %d number %d %s", f.Life, f.Op, f.Where), " ")
	default:
		s += " at " + seconds(f.At)
	}
	if f.File != "" {
		s += " of " + f.File
	}
	if f.Cut != "" {
		s += " " + f.Cut
	}
	if f.For > 0 {
		s += " for " + seconds(f.For)
	}
	if f.Drop {
		s += " drop"
	}
	if f.Live {
		s += " live"
	}
	return s
}

// faultTraits are what a plan needs to know about a kind of fault.
type faultTraits struct {
	cutsPower    bool // it has a Cut
	killsProcess bool // it ends the process
	needsMap     bool // only a cluster with the knob Copies can have it
	needsArchive bool // only a run with the knob ArchiveInterval can have it
}

// faultKinds are all kinds of faults.
var faultKinds = map[FaultKind]faultTraits{
	Kill: kills, Down: kills, KillThenPower: cuts, KillInRoll: cuts, PowerInSync: cuts, PowerInBatch: cuts,
	Power: cuts, Shutdown: kills, KillAtOp: kills, PowerAtOp: cuts,
	WriteError: {}, ReadError: {}, DiskErrors: {}, ReadErrors: {}, BadSector: {},
	SyncError: {}, SyncErrors: {}, SyncStall: {}, SyncHang: kills, SlowDisk: {}, DiskFull: {}, NoRoom: {},
	BitFlip: {}, ZeroSector: {}, LostWrite: {}, MisdirectedWrite: {}, MisdirectedRead: {}, BitFlipRead: {},
	MisdirectedReads: {}, ClockJump: {}, ClockDrift: {}, TickDrift: {},
	Pause: {}, ConnectionLoss: {}, SlowReader: {}, Backup: {},
	LinkCut: {}, LinkClog: {}, LinkFlap: {}, Isolate: {}, CutLeader: {}, LinkEcho: {}, Amnesia: {}, Depose: {},
	Rivalry:    {},
	WrongClock: {}, Suspend: {},
	Join: moves, Drain: moves, Factor: moves, Demote: moves, IsolateInMove: moves, StarveReplica: moves,
	Lose: {killsProcess: true, needsMap: true}, PowerInMove: {cutsPower: true, killsProcess: true, needsMap: true},
	StoreErrors: ofStore, StoreHang: ofStore, StoreFull: ofStore, StoreListsLate: ofStore, LoseObject: ofStore,
	FlipObject: ofStore, RestoreArchive: ofStore, StoreLocked: ofStore, StoreUnreadable: ofStore, StoreCold: ofStore,
	StoreSlow: ofStore, StartCopy: ofStore,
}

// IsOfStore says whether the fault concerns the object store of the archive.
func (f *Fault) IsOfStore() bool { return faultKinds[f.Kind].needsArchive }

var (
	kills   = faultTraits{killsProcess: true}
	cuts    = faultTraits{cutsPower: true, killsProcess: true}
	moves   = faultTraits{needsMap: true}
	ofStore = faultTraits{needsArchive: true}
)

// cutMode returns the mode with this name, and false if there is none.
func cutMode(name string) (vfs.CutMode, bool) {
	for m := range vfs.CutMode(vfs.CutModes) {
		if m.String() == name {
			return m, true
		}
	}
	return 0, false
}

// CutMode is what the fault's power cut keeps.
func (f *Fault) CutMode() vfs.CutMode {
	m, _ := cutMode(f.Cut) // Plan.Check has seen it
	return m
}

// harshCuts are the modes from which power cuts are drawn. Harsh ones are more
// frequent.
var harshCuts = []vfs.CutMode{
	vfs.CutLosesAll, vfs.CutLosesAll, vfs.CutKeepsSubset, vfs.CutKeepsSubset, vfs.CutKeepsSubset, vfs.CutKeepsPrefix,
	vfs.CutKeepsAll, vfs.CutKeepsLast,
}

// DrawCut draws what a power cut keeps.
func DrawCut(r *actor.Rand) string { return choose(r, harshCuts...).String() }
