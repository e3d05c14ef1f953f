package world

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/node"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/damage"
)

// Checkers are those that judge the cluster as a whole. Each has a file that begins with check_, or is of package
// checker, and its comment names its properties. The world calls them in hooks.go.
//
// Each machine has [MachineCheckers], each connection a sessionChecker, and the [Archive] has three checkers. The
// [Forger] and the [RepairOperator] check the effects of their own work.
type Checkers struct {
	w *World

	// What clients are told.
	Replies       ReplyChecker
	Errors        ErrorChecker
	appends       appendChecker
	Conditions    ConditionChecker
	Keys          KeyChecker
	Deletions     DeletionChecker
	Positions     PositionChecker
	Order         OrderChecker
	subscriptions subscriptionChecker
	Status        StatusChecker
	Linear        LinearChecker

	// Time and limits.
	latency     latencyChecker
	Delivery    DeliveryChecker
	CommitTimes CommitTimeChecker
	queues      queueChecker
	Flow        FlowChecker
	turns       checker.Turns

	// What the nodes store, and where.
	Files     FileChecker
	Placement PlacementChecker
	Balance   BalanceChecker
}

func newCheckers(w *World) Checkers {
	r := w.Run
	return Checkers{
		w:             w,
		Replies:       ReplyChecker{Run: r, w: w},
		Errors:        ErrorChecker{Run: r, w: w},
		appends:       appendChecker{Run: r},
		Conditions:    ConditionChecker{Run: r, w: w},
		Keys:          KeyChecker{Run: r, w: w},
		Deletions:     DeletionChecker{Run: r, w: w},
		Positions:     PositionChecker{Run: r, w: w},
		Order:         OrderChecker{Run: r, w: w},
		subscriptions: subscriptionChecker{Run: r, w: w},
		Status:        StatusChecker{Run: r, w: w},
		Linear:        LinearChecker{Run: r, w: w},
		latency:       latencyChecker{Run: r, w: w},
		Delivery:      DeliveryChecker{Run: r, w: w},
		CommitTimes:   CommitTimeChecker{Run: r, w: w},
		queues:        queueChecker{Run: r, w: w},
		Flow:          FlowChecker{Run: r, w: w},
		turns:         checker.Turns{Run: r},
		Files:         FileChecker{Run: r, w: w},
		Placement:     PlacementChecker{Run: r, w: w},
		Balance:       BalanceChecker{Run: r, w: w},
	}
}

// MachineCheckers are those that judge one machine, over all of its lives.
type MachineCheckers struct {
	m    *Machine
	view *checker.Machine

	// What the node makes of its disk.
	recovery    recoveryChecker
	Ranges      CorruptRangeChecker
	lastBatches lastBatchChecker
	Compaction  CompactionChecker
	Packing     PackingChecker
	fileOps     *checker.FileOps
	lookups     *checker.Lookups

	// What it sends to other nodes, and its memory.
	durability    *checker.Durability
	polls         *checker.Polls
	forwarding    *checker.Forwarding
	conversations *checker.Conversations
	memory        *checker.Memory

	// What an operator gets of it.
	Backups      BackupChecker
	AcceptedLoss AcceptedLossChecker
	archiveStop  archiveStopChecker

	// What its faults explain to the checkers of errors and of latency.
	causes errorCauses
	delays delayCauses
}

func newMachineCheckers(m *Machine) MachineCheckers {
	r, buckets := m.World.Run, m.World.Knobs.Buckets
	view := &checker.Machine{
		Index: m.Index, Process: m.Process, Served: m.Served, Log: m.Log,
		Disk: func() *damage.Disk { return m.Disk }, Node: func() *node.Node { return m.Node },
	}
	return MachineCheckers{
		m:        m,
		view:     view,
		recovery: recoveryChecker{Run: r, m: m, halfRepaired: make(map[int]bool)},
		Ranges: CorruptRangeChecker{
			Run: r, m: m, Lost: make(map[int][]fact.EntriesLost), holed: make(map[event.PartitionID]bool),
			hadCorruptRange: make(map[int]bool),
		},
		lastBatches: lastBatchChecker{Run: r, m: m},
		Compaction: CompactionChecker{
			Run: r, m: m, compacted: make([]uint64, buckets), refilledAt: make([]actor.Instant, buckets),
		},
		Packing:       PackingChecker{Run: r, m: m},
		fileOps:       checker.NewFileOps(r, view),
		lookups:       checker.NewLookups(r, view),
		durability:    checker.NewDurability(r, view),
		polls:         checker.NewPolls(r, view),
		forwarding:    checker.NewForwarding(r, view),
		conversations: checker.NewConversations(r, view),
		memory:        checker.NewMemory(r, view),
		Backups:       BackupChecker{Run: r, m: m},
		AcceptedLoss:  AcceptedLossChecker{Run: r, m: m},
		archiveStop:   archiveStopChecker{Run: r, m: m},
		causes:        errorCauses{Run: r, m: m, corruptUntil: make([]actor.Instant, buckets)},
		delays:        delayCauses{Run: r, m: m},
	}
}
