package sim

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node"
	"sierradb/sim/damage"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// machine is one computer: a disk, and the process that runs there now. A life lasts from one start of the
// process to its end. Slices by bucket never change their length, and boot resets what is said to be of this life.
type machine struct {
	w       *World
	index   int // of the node in its cluster
	disk    *damage.Disk
	process *sched.Process
	node    *node.Node  // is nil between lives, and until recovery has succeeded
	rand    *actor.Rand // draws latencies, power cuts and delays
	clock   wallClock   // may drift and jump, unlike the time of the scheduler

	allowances         allowances
	conns              map[actor.ID]*conn      // by session, of the present life
	subscriptionsAsked map[actor.ID]int        // by session: subscriptions that it was asked for
	conversations      map[uint64]conversation // of its readers, by id
	peerID             string                  // is set by the first HELLO, and stays the same as long as the disk does

	usersFiles
	sweeps

	fileOps     int           // file operations of this life
	syncsOfLife int           // restarts at 0 with fileOps
	startedAt   actor.Instant // when this life began to serve
	heardAt     actor.Instant // when this life first knew whom it may serve; 0: it does not yet
	downSince   actor.Instant // when the last life ended; it counts only while node is nil
	goneUntil   actor.Instant // the node does not start before
	hearsUntil  actor.Instant // when the last message arrives that other nodes have sent so far; never falls
	bootID      string        // of its disk, when the node last started
	rebootedAt  actor.Instant // when the node first started after the last power cut
	hadHole     map[int]bool  // by bucket: some life stepped over damage
	halfMended  map[int]bool  // by bucket: its repair was interrupted
	wasNew      bool          // some life had a new program
	renews      bool          // an indexer recovers a copy anew, in this step
	booting     bool          // is true only inside a call that recovers or mends, never between two events
	diedBooting bool          // some life has ended inside such a call
	redoing     bool          // the start has not removed the journal of the last life yet
	remote      []*remoteDisk // of the other machines, to mend damage from
	transfers   []*remoteDisk // the same for new copies

	misreadPacked []int // buckets, see noteMisread
	stopping      bool  // is true from the beginning of an orderly stop to the next boot; no client connects

	// Faults wait here for the number of their operation. The keys of byOp and bySync count within one life; the others
	// count over all lives, and hold at most one fault for each number.
	byOp         map[opKey][]*plan.Fault
	bySync       map[opKey][]*plan.Fault
	byNameSync   map[int]*plan.Fault
	byAnySync    map[int]*plan.Fault
	byBatchSync  map[int]*plan.Fault
	opFault      *plan.Fault // fault that strikes in the present file operation
	nameSyncs    int         // syncs that covered a new name, of all lives
	syncsOfRun   int         // of all lives
	batchSyncs   int         // of two sectors and more
	cutAfterBoot *plan.Fault // power is cut soon after the next start

	isHalted     []bool       // by bucket, in this life
	haltedStep   []uint64     // by bucket: when it halted; it counts only where isHalted is true
	isDamaged    []bool       // by bucket: not served in this life
	inspected    bool         // a checker asks the node's store: what it reads is no operation of the node
	failures     []ioFailures // of the store's own files, then by bucket: see failuresOf
	forwarded    map[actor.ID]forwarding
	damagedUntil []actor.Instant // by bucket: end of the last life in which its log was corrupt
	spaceShort   bool            // space is limited now
	spaceShortAt actor.Instant   // when space was last limited
	syncEndsAt   actor.Instant   // end of the last sync of this life
	stalledUntil actor.Instant   // end of the last stalled sync or pause
	pauses       []pausePeriod

	// How many faults hold each of these states now. Faults overlap, so a state ends only when its count is 0.
	lowSpace, noReserve, diskErrors, readErrors, syncErrors, slowDisk, misreads int
	diskErrorsHitReads, syncErrorsDropPages                                     bool
	// Syncs take so many times longer.
	slowFactor actor.Instant

	factor      int  // in its settings, if the cluster is not spread
	faulty      bool // it is in the minority of the liveness phase
	syncsHang   bool // in that phase
	losesBulk   bool // in that phase: large messages from and to it don't arrive, or far too late
	diesInWrite bool // in that phase: the next write to a segment ends its process halfway
	neglected   bool // nobody repairs its disk when it starts with damage
	lingers     bool // its node does not stop when it is removed, as in a program that embeds it
	isSpare     bool // it has not joined yet
	off         bool // it does not start
	diskLost    bool // by a fault of the plan
	abandoned   bool // an operator has said that it is gone for good
	joined      bool // the node came to a cluster that there was
	backups     backups
	lost        map[int][]event.EntriesLost // by bucket: what this life can't read
	holed       map[event.PartitionID]bool  // in this life events of it may be lost, so that it takes no appends
	writeFaults []*plan.Fault               // they strike the next sync that covers a write
	syncFaults  []*plan.Fault               // each strikes the next sync
	unsynced    []unsyncedWrite             // writes of this life that no sync covers yet, oldest first
}

type opKey struct{ life, op int }

// wallStart is what the wall clock shows at the beginning, in milliseconds.
const wallStart = 1_760_000_000_000

func newMachine(w *World, index int) *machine {
	names := w.rand.Chance(1, 2)
	m := &machine{w: w, index: index, hadHole: make(map[int]bool), halfMended: make(map[int]bool),
		forwarded: make(map[actor.ID]forwarding),
		conns:     make(map[actor.ID]*conn), subscriptionsAsked: make(map[actor.ID]int),
		process: w.sched.NewProcess(wallStart), rand: w.rand.Fork(11), conversations: make(map[uint64]conversation),
		byOp: make(map[opKey][]*plan.Fault), bySync: make(map[opKey][]*plan.Fault),
		byNameSync: make(map[int]*plan.Fault), byAnySync: make(map[int]*plan.Fault), byBatchSync: make(map[int]*plan.Fault),
		isHalted: make([]bool, w.knobs.Buckets), haltedStep: make([]uint64, w.knobs.Buckets),
		isDamaged: make([]bool, w.knobs.Buckets), failures: make([]ioFailures, w.knobs.Buckets+1),
		lost: make(map[int][]event.EntriesLost), holed: make(map[event.PartitionID]bool),
		damagedUntil: make([]actor.Instant, w.knobs.Buckets),
		sweeps: sweeps{
			bySweepOp: make(map[int]*plan.Fault), renamedIn: make(map[string]bool), swept: make([]uint64, w.knobs.Buckets),
			refilledAt: make([]actor.Instant, w.knobs.Buckets),
		}}
	m.disk = m.diskOf(vfs.NewMem(vfs.MemOptions{Sector: w.knobs.Sector, SyncNames: names}))
	m.bootID = m.disk.Boot()
	for i, b := range w.model.buckets {
		b.nodes[index].loss = m.disk.Loss(i)
	}
	m.clock.drift(0, wallStart, 0)
	return m
}

// up says whether clients can connect.
func (m *machine) up() bool { return m.node != nil && !m.stopping }

// boot starts the node with what is on the disk.
func (m *machine) boot() {
	w := m.w
	if m.process.Alive() || w.violation != nil || m.off || m.goneUntil > w.sched.Now() {
		return
	}
	m.fileOps, m.syncsOfLife, m.stopping, m.unsynced = 0, 0, false, nil
	for i, f := range m.failures {
		// What it led to may be on its way to a client of another node.
		m.failures[i] = ioFailures{readAt: f.readAt, ever: f.ever}
	}
	clear(m.subscriptionsAsked)
	clear(m.isHalted)
	clear(m.isDamaged)
	clear(m.lost)
	clear(m.holed)
	m.heardAt, m.syncing, m.syncEndsAt = 0, nil, 0
	m.dropReplaced()
	m.disk.NoteLostBatches()
	m.disk.Review()
	// Opening a file again is no operation of the node.
	fs := vfs.Inject(vfs.NewPool(m.disk, m.openFiles()), w.recorder.injector(m))
	m.process.Speaks = m.speaks(m.process.Life + 1)
	m.wasNew = m.wasNew || !m.isOld()
	m.process.ClockSkew, m.process.ClockStep = int64(m.index)*w.knobs.TickSkew, w.knobs.TickStep
	m.process.Start()
	w.model.beginLife(m.index)
	w.counters.Add("boots", 1)
	m.booting, m.renews, m.redoing = true, false, w.knobs.JournalSize > 0
	var n *node.Node
	var err error
	ended := m.process.Guard(func() {
		n, err = node.New(m.process, fs, m.options(), node.Startup{
			Rand: m.process.Rand().Fork(1), LockOwner: fmt.Sprintf("life %d", m.process.Life), Hooks: m.process.Hooks(),
			Boot: m.disk.Boot(), Version: "sim", FilesOf: m.filesOf(), DialFiles: m.dialFiles,
		})
		if err != nil {
			return
		}
		for _, b := range n.Mending() {
			m.mend(n, b)
		}
	})
	m.booting = false
	if !ended {
		return
	}
	w.checked("D8 recovery")
	if err != nil {
		m.startRefused(err)
		return
	}
	m.node, m.disk.Salt, m.startedAt = n, n.Store().Salt(), w.sched.Now()
	if boot := m.disk.Boot(); boot != m.bootID {
		m.bootID, m.rebootedAt = boot, max(1, m.startedAt)
	}
	m.bootDone()
}

// openFiles is how many files the node's pool has open. Most often that is so few that files are opened again all the
// time. It follows from the seed alone, so that it takes no random number from the other settings.
func (m *machine) openFiles() int { return [...]int{1, 2, 5, 1000}[m.w.plan.Seed%4] }

// founding returns what the node was founded with, nil if it has joined others.
func (m *machine) founding() *core.Founding {
	if m.joined {
		return nil
	}
	if exists, _ := core.Exists(m.disk); m.w.founding == nil && !exists && !m.w.isOrdered() {
		f := m.w.newFounding(actor.NewRand(m.w.plan.Seed), 1) // by itself, the node would make a store of format 5
		f.Members[0].ID = 1
		return f
	}
	return m.w.founding
}

func (m *machine) options() node.Options {
	k := m.w.knobs
	o := node.Options{Buckets: k.Buckets, Partitions: k.Partitions, SegmentSize: k.SegmentSize,
		JournalSize: cmp.Or(k.JournalSize, -1),
		QueueBytes:  k.QueueBytes, Timeout: time.Duration(k.AppendTimeout), Memory: min(k.MemoryBudget, 1),
		MemoryLentMin: k.MemoryBudget, SweepAfter: time.Duration(k.SweepAfter), KeepEvery: time.Duration(k.KeepEvery),
		Node: m.index, Nodes: m.w.nodes(), Founding: m.founding(), Commands: m.w.commands,
		Session: commands.Options{Inflight: k.Inflight, InflightBytes: k.InflightBytes, OutputMax: k.OutputMax,
			FreeBytes: k.FreeBytes,
			ReplyMax:  k.ReplyMax, OutputTimeout: k.OutputTimeout, Subscriptions: k.SubscriptionsMax, Count: k.ScanCount,
			Limits: resp3.Limits{Args: k.ArgsMax, Bulk: k.BulkMax}}}
	if !m.w.healed {
		o.MemoryDeletions = k.DeletionMemory
	}
	if o.Factor = m.factor; m.w.isSpread() {
		o.Joinable, o.Factor, o.RepairAfter = true, k.Copies, time.Duration(k.RepairAfter)
		if m.w.settled != nil {
			o.RepairAfter = 0 // the last phase has nodes down for long
		}
	}
	if len(m.files) > 0 { // visitors speak RESP3, and try no limits
		o.Users, o.Memory, o.Session.Proto, o.Session.Limits = m.users(), 0, 3, resp3.Limits{}
	}
	return o
}

// startRefused checks that the node had a reason not to start: a failed operation, no
// space, or a damaged store.state. A damaged bucket is none: the others must be served.
func (m *machine) startRefused(err error) {
	w := m.w
	m.logf("the node refuses to start: %v", err)
	w.counters.Add("starts refused", 1)
	excused := m.failuresExplainStart(-1) || m.spaceShort && errors.Is(err, vfs.ErrNoSpace)
	// A node of a cluster gets what its journal has lost from the others.
	damaged := m.disk.IsCorrupt(-1) &&
		(len(w.machines) == 1 || w.operator.single || !errors.Is(err, core.ErrJournalDamaged))
	if !excused && !(damaged && w.excuse("start refused for damage")) {
		w.violate(violated("D8 recovery", "the node refuses to start though nothing is wrong with its disk: %v", err))
		return
	}
	m.process.End()
	m.disk.Kill()
	if damaged {
		m.repair("refused")
	}
	m.rebootIn(100 * actor.Millisecond)
}

// bootDone looks at what recovery found.
func (m *machine) bootDone() {
	w := m.w
	damaged := 0
	for i := range m.isDamaged {
		damaged += m.checkRecovered(i)
	}
	for _, b := range m.node.Mending() {
		m.mendLater(b)
	}
	if damaged > 0 && !m.neglected {
		m.restartLater()
	}
	if f := m.cutAfterBoot; f != nil {
		m.cutAfterBoot = nil
		life := m.process.Life
		w.sched.After(f.For, func() {
			if m.process.Life == life && !w.healed {
				m.cutPower(f, "soon after the start")
			}
		})
	}
	if m.node.Store().Map().State(m.index) == placement.Removed {
		m.switchOff() // the program refuses to start
		return
	}
	m.meetPeers()
	w.checkAfterBoot(m)
	if len(w.machines) > 1 && !w.begun {
		return
	}
	for _, c := range w.clients {
		c.wake(w.knobs.TransitMax)
	}
}

// restartLater lets an operator restart a node that can't serve a bucket. Only the disk of a node alone is repaired:
// the nodes of a cluster mend themselves, and are restarted only if a bucket could not even be opened.
func (m *machine) restartLater() {
	life, alone := m.process.Life, len(m.w.machines) == 1
	m.w.sched.After(m.downtime(), func() {
		unopened := false
		for i, is := range m.isDamaged {
			unopened = unopened || is && !m.isMending(i)
		}
		if m.process.Life != life || !m.process.Alive() || !alone && !unopened {
			return
		}
		if m.kill("an operator restarts it"); alone {
			m.repair("damaged")
		}
		m.rebootIn(m.downtime())
	})
}

// checkRecovered looks at what recovery made of a bucket, and counts what is wrong with it.
func (m *machine) checkRecovered(i int) (damaged int) {
	w := m.w
	_, err := m.node.Store().Bucket(event.BucketID(i))
	if errors.Is(err, core.ErrNoCopy) {
		m.forgetCopy(i)
		return 0
	}
	if m.isDamaged[i] = err != nil; err != nil {
		damaged++
		w.recorder.damaged(m, i, err)
		m.logf("bucket %d is not served: %v", i, err)
		w.violate(m.checkDamageReport(i, err))
	} else {
		delete(m.halfMended, i)
	}
	w.violate(m.checkVote(i))
	if w.violate(m.checkHoles(i)); m.hasHoles(i) {
		damaged++
	}
	if b := m.served(i); b != nil && b.Frozen() == nil && len(w.machines) == 1 {
		w.violate(w.model.recovered(i))
	}
	return damaged
}

// isHurt says whether a bucket of the node is not served, or not whole.
func (m *machine) isHurt() bool {
	for i := range m.isDamaged {
		if m.isDamaged[i] || m.hasHoles(i) {
			return true
		}
	}
	return false
}

// downtime draws how long the machine is down, or an operator waits.
func (m *machine) downtime() actor.Instant {
	return actor.Instant(m.rand.Uint64n(uint64(choose(m.rand, actor.Millisecond, 50*actor.Millisecond, actor.Second))))
}

func (m *machine) rebootIn(d actor.Instant) { m.w.sched.After(d, m.boot) }
