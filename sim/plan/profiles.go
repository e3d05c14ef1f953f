package plan

import "sierradb/core/actor"

// profiles are all profiles. Their order and their shares are part of what a seed means. In each column, the shares
// add up to 50 at most, since a bug that no profile expects needs the general plans. Few runs have 16 or 32
// buckets, because the cost of a run grows with their number.
var profiles = []Profile{
	{
		Name: "full-disk", Meaning: "disks fill up while clients delete, and compactions fail",
		Shares: Shares{Single: 3, Cluster: 4},
		Knobs: "SweepAfter=200ms|3s DeletionMemory=0 Buckets=1|2 SegmentSize=4096|5000 PayloadMax=200|800 Workers=0 " +
			"Depth=4 ThinkMax=100ms Sites=bucket/early-seal,replica/commit-unsaved Drill=full-disks",
		Weights: "ETRIM=10 EERASE=10 EDELETED=6 EAPPEND=90",
		Faults:  []string{"all-disks-full", "disk-full", "in-sweep"},
		Within:  2 * actor.Second,
	},
	{
		Name: "conditions", Meaning: "conditional appends and reads of last events beside deletions, with a coarse clock",
		Shares: Shares{Single: 3, Cluster: 2},
		Knobs: "Tags=2|5 SweepAfter=200ms|3s DeletionMemory=0 Buckets=1|2 Depth=16|40 SyncMax=20ms TickStep=1s " +
			"TellMax=2ms Workers=0",
		Weights: "ETAPPEND=200 EERASE=40 ETRIM=15 EPSCAN=40",
		Faults:  []string{"process-death", "power-loss", "sync-stall", "leader-cut"},
		Within:  3 * actor.Second,
	},
	{
		Name: "tables", Meaning: "tables of deletions are corrupt while clients read, trim and erase",
		Shares: Shares{Single: 2},
		Knobs: "SweepAfter=200ms|3600s DeletionMemory=0 DeletionTables=true Buckets=1|2 Streams=30 " +
			"PayloadMax=40 Depth=1|4 ThinkMax=100ms Workers=0 ScrubEvery=0s|3s",
		Weights: "EAPPEND=120 ETRIM=60 EERASE=30 ESCAN=60 EPSCAN=60 EGET=30 EPREAD=90",
		Faults:  []string{"table-corruption", "process-death"},
		Excuses: []string{"files beside corruption", "file being rebuilt"},
		Within:  3 * actor.Second,
	},
	{
		Name: "retention", Meaning: "policies trim many streams with little memory, beside packing and crashes",
		Shares: Shares{Single: 3, Cluster: 1},
		Knobs: "SweepAfter=200ms KeepEvery=1s DeletionMemory=40|200 PlainSegments=0|1 Streams=30 Skew=0|1 Tags=5|20 " +
			"Buckets=1|1|2|2|4|32 PayloadMax=40|200 Depth=4|16 Workers=0 " +
			"Sites=bucket/early-seal,replica/commit-unsaved,compaction/one-rewrite",
		Weights: "EKEEP=120 EAPPEND=120 EMAPPEND=60",
		Faults:  []string{"power-loss", "process-death", "in-sweep"},
		Within:  4 * actor.Second,
	},
	{
		Name: "snapshots", Meaning: "snapshots expire and are erased beside crashes; then loads race with erasures",
		Shares: Shares{Single: 1, Cluster: 1},
		Knobs: "SweepAfter=200ms KeepEvery=1s DeletionMemory=0 Buckets=1|2 Streams=3|8 PayloadMax=40 Depth=1|4 " +
			"SyncMax=20ms Workers=0 Drill=snapshots",
		Weights: "EAPPEND=120 EERASE=30 ETRIM=10 EKEEP=10",
		Faults:  []string{"power-loss", "process-death", "leader-cut"},
		Within:  4 * actor.Second,
	},
	{
		Name: "users", Meaning: "users lose rights while they subscribe, consume groups and delete",
		Shares: Shares{Single: 3, Cluster: 1},
		Knobs:  "Sites=roster/measure-few Drill=users",
		Faults: []string{"connection-loss", "process-death"},
		Within: 3 * actor.Second,
	},
	{
		Name: "limits", Meaning: "an operator finds and limits a busy user, and watches a bucket that is busy or hangs",
		Shares:  Shares{Single: 1, Cluster: 1},
		Knobs:   "AppendTimeout=10s Workers=0 ArgsMax=0 TellMax=20us|200us Drill=limits",
		Weights: "SLOWLOG=10",
		Faults:  []string{"connection-loss", "sync-stall"},
		Within:  3 * actor.Second,
	},
	{
		Name: "memory", Meaning: "slow readers and waiting reads share a small memory budget",
		Shares: Shares{Single: 5},
		Knobs: "MemoryBudget=1024|4096 FreeBytes=600 PayloadMax=800 Depth=16|40 Clients=5 Inflight=1024 " +
			"OutputTimeout=60s ChunkMax=0 ReadMax=0 SweepAfter=0s Workers=0 OutputMax=1048576 InflightBytes=8388608",
		Weights: "EREAD=140 EPREAD=40 ESCAN=60 EPSCAN=40",
		Faults:  []string{"slow-readers", "connection-loss"},
		Within:  2 * actor.Second,
	},
	{
		Name: "archive", Meaning: "the archive loses pieces beside deletions; then readers resume after a restore",
		Shares: Shares{Single: 6, Cluster: 1}, Archive: true,
		Knobs: "SweepAfter=200ms ArchiveInterval=100ms|300ms ArchiveUndo=2s ArchiveListEvery=0s " +
			"ThinkMax=20ms|100ms Workers=0 Drill=restore",
		Weights: "ETRIM=10 EERASE=10 EDELETED=10",
		Faults:  []string{"lost-objects", "backup", "orderly-stop"},
		Excuses: []string{"fork that the store does not know", "numbers reused after a loss", "object lost in the archive"},
		Within:  3 * actor.Second,
	},
	{
		Name: "erasure", Meaning: "erasures in and beside wrong trims are purged while leaders change; then an undo",
		Shares: Shares{Single: 2, Cluster: 2}, Archive: true,
		Knobs: "ErasuresOnly=true SweepAfter=3600s ArchiveUndo=3600s|3600s|2s ArchiveInterval=100ms|300ms " +
			"ArchivePutLimit=1s ArchivePiece=700|3000|8388608 SegmentSize=4096|5000 Buckets=1|2 Streams=3|8 " +
			"PayloadMax=200 DeletionMemory=0 Depth=1|4 ThinkMax=100ms Workers=0|0|2",
		Weights: "EAPPEND=120 ETRIM=25 EERASE=15 EKEEP=2 EDELETED=25",
		Faults:  []string{"leader-cut", "process-death"},
		Within:  4 * actor.Second,
	},
	{
		Name: "outage", Meaning: "the archive's store is down while leaders compact and pack; then a clone starts",
		Shares: Shares{Single: 4, Cluster: 2}, Archive: true,
		Knobs: "SweepAfter=3600s PlainSegments=0|1|1 ArchiveInterval=100ms ArchiveListEvery=2s ArchivePutLimit=1s " +
			"ArchivePiece=3000|8388608 SegmentSize=4096|4096|65536 Buckets=1|2 Streams=3 PayloadMax=200 " +
			"DeletionMemory=0 Depth=1|4 ThinkMax=100ms Workers=0 Drill=clone",
		Weights: "ETRIM=40 EDELETED=0 EAPPEND=120",
		Faults:  []string{"store-outage", "leader-cut"},
		Excuses: []string{"numbers reused after a loss"},
		Within:  4 * actor.Second,
	},
	{
		Name: "backups", Meaning: "segments are corrupted between backups, while the archive and filters read them",
		Shares: Shares{Single: 4, Cluster: 2}, Archive: true,
		Knobs: "SweepAfter=0s|200ms|3600s PlainSegments=0|1 ArchiveInterval=300ms|1s Tags=5 Buckets=1|2 " +
			"Depth=1|4 ThinkMax=100ms Workers=0 Sites=bucket/early-seal,recovery/read-all",
		Weights: "EPREAD=40 EPSUB=15 EPSCAN=40",
		Faults:  []string{"corrupt-backups"},
		Excuses: []string{
			"backup of a damaged log", "damage beyond repair", "last batches lost", "events in a corrupt range",
			"deletion in a corrupt range", "more before an error", "numbers reused after a loss", "error until mended",
			"files beside corruption", "pause in a corrupt range", "cause in a corrupt range", "stamp hidden by damage",
			"positions beside corruption",
		},
		Within: 4 * actor.Second,
	},
	{
		Name: "index", Meaning: "index files are corrupt or have no terms while filters search them and the scrub reads them",
		Shares: Shares{Single: 3, Cluster: 1},
		Knobs: "Tags=0|0|5|20 ScrubEvery=0s|3s Workers=0 Depth=1|4 ThinkMax=100ms Buckets=1|2 " +
			"Sites=bucket/early-seal,indexer/small-steps,index/small-shapes,bucket/save-inventory " +
			"Drill=index",
		Weights: "EGET=40 ESVER=30 EPSCAN=60 EPREAD=60 EPSUB=15 EAPPEND=120",
		Faults:  []string{"index-corruption", "process-death"},
		Excuses: []string{"files beside corruption", "file being rebuilt"},
		Within:  3 * actor.Second,
	},
	{
		Name: "bad-sectors", Meaning: "sectors of index files and tables stay unreadable; then on a full disk",
		Shares: Shares{Single: 2, Cluster: 2},
		Knobs: "SweepAfter=200ms|3600s|3600s DeletionMemory=0 DeletionTables=true Buckets=1|2 Streams=30 " +
			"Tags=0|5 PayloadMax=40 Depth=1|4 ThinkMax=100ms|300ms Workers=0|0|2 ScrubEvery=0s|3s " +
			"Sites=bucket/early-seal,replica/short-search Drill=rebuilds",
		Weights: "EAPPEND=120 ETRIM=40 EERASE=20 ESCAN=40 EPSCAN=60 EPREAD=30 EGET=30",
		Faults:  []string{"bad-sectors"},
		Within:  3 * actor.Second,
	},
	{
		Name: "aged", Meaning: "index files have many levels and deep trees, and are purged while clients delete and list",
		Shares: Shares{Single: 2, Cluster: 1},
		Knobs: "SweepAfter=200ms KeepEvery=1s DeletionMemory=0 Buckets=1|2 Streams=30|100 Skew=0 Tags=5|20 " +
			"PayloadMax=40 Depth=4|16 ThinkMax=100ms Workers=0 " +
			"SegmentSize=4096|5000 Sites=bucket/early-seal,index/small-shapes,indexer/small-steps,bucket/save-inventory",
		Weights: "EAPPEND=120 EMAPPEND=120 ETRIM=40 EERASE=20 EDELETED=15 ESTREAMS=30 EPREAD=30 ESVER=20 EGET=20",
		Faults:  []string{"power-loss", "process-death", "in-sweep"},
		Within:  4 * actor.Second,
	},
	{
		Name: "listings", Meaning: "listings and dry runs take many turns, between which appends and trims are applied",
		Shares: Shares{Single: 1, Cluster: 1, Spread: 1},
		Knobs: "ColdOneIn=2|8 LoadMax=2ms AppendTimeout=10s SweepAfter=200ms DeletionMemory=0 Buckets=1|2 " +
			"Streams=30 Tags=0 PayloadMax=40 Clients=5 Depth=1|4 ThinkMax=0s|1ms Workers=0 ChunkMax=0 TellMax=200us|2ms " +
			"SyncMin=100us SyncMax=1ms " +
			"Sites=bucket/early-seal,index/small-shapes,replica/slow-listing,router/dry-run-few-streams",
		Weights: "EAPPEND=120 EMAPPEND=120 ESTREAMS=60 EKEEP=30 ETRIM=10",
		Faults:  []string{"connection-loss", "remote-reads"},
		Within:  3 * actor.Second,
	},
	{
		Name: "cold", Meaning: "reads of the index and the log are cold, and feeds apply the filters of waiting readers",
		Shares: Shares{Single: 1, Cluster: 1, Spread: 1},
		Knobs: "ColdOneIn=1|2|8 LoadMax=100us|2ms AppendTimeout=10s SweepAfter=0s|200ms DeletionMemory=0 " +
			"Buckets=1|2|4 Streams=5|30 Tags=0|5 PayloadMax=40 Depth=4|16 ThinkMax=100ms Workers=0|0|2 " +
			"SegmentSize=4096|5000 Sites=bucket/early-seal,index/small-shapes,subscription/filter-in-feed," +
			"replica/postpone-fetch",
		Weights: "EAPPEND=120 EMAPPEND=120 EPSUB=30 EPREAD=60 EPSCAN=30 ESCAN=30 EGET=30",
		Faults:  []string{"connection-loss", "process-death", "leader-cut", "remote-reads"},
		Within:  3 * actor.Second,
	},
	{
		Name: "read-order", Meaning: "pipelines read a few busy streams from slow disks, also through other nodes",
		Shares: Shares{Spread: 1},
		Knobs: "ColdOneIn=2 LoadMax=2ms|20ms AppendTimeout=10s Buckets=1 Partitions=1|2 Streams=2 Clients=8 " +
			"PayloadMax=40 Depth=16 ThinkMax=1ms Workers=0 SegmentSize=4096|5000 " +
			"Sites=bucket/early-seal,index/small-shapes",
		Weights: "EAPPEND=150 ESCAN=200 ESVER=200 EPSCAN=200 EPSEQ=200 EPREAD=100 EGET=30",
		Faults:  []string{"leader-cut", "remote-reads"},
		Within:  3 * actor.Second,
	},
	{
		Name: "workers", Meaning: "many workers hold leases while nodes stop in order, leaders change and filters change",
		Shares: Shares{Single: 3, Cluster: 4},
		Knobs: "Workers=4|6 Buckets=1|1|2|2|4|4|16|32 Streams=30 SweepAfter=0s|0s|3s Drill=groups " +
			"DialogueOneIn=5|30 Sites=router/keep-watches,router/peek-early,router/short-round",
		Faults: []string{"orderly-stop", "orderly-stop", "leader-cut", "link-clog", "pause"},
		Within: 3 * actor.Second,
	},
	{
		Name: "idle-buckets", Meaning: "readers merge buckets that are mostly idle, beside slow links and coarse clocks",
		Shares: Shares{Cluster: 5},
		Knobs: "Buckets=4|4|4|16 Streams=1|3 Keys=1 Chain=40 ChainLag=40ms|150ms TickStep=0s|1s TellMax=2ms " +
			"SweepAfter=0s Workers=0 Drill=first-group",
		Weights: "EPSUB=20 EPREAD=30",
		Faults:  []string{"link-clog", "leader-cut", "tick-clock"},
		Within:  3 * actor.Second,
	},
	{
		Name: "slow-disks", Meaning: "followers sync slowly and lose power; then a candidate's syncs hang",
		Shares: Shares{Cluster: 5},
		Knobs:  "Buckets=2|4 SyncMax=20ms Depth=4 ThinkMax=100ms SweepAfter=0s Workers=0 Drill=term-won-twice",
		Faults: []string{"unsynced-majority"},
		Within: 3 * actor.Second,
	},
	{
		Name: "corruption", Meaning: "the journal and segments of one node are corrupted; then those of two nodes",
		Shares: Shares{Cluster: 5},
		Knobs: "Buckets=2|4 SweepAfter=3600s PlainSegments=0|0|1 ScrubEvery=0s|3s Workers=0 Depth=4 ThinkMax=100ms " +
			"Sites=journal/crowded,replica/heal-in-pieces,bucket/save-inventory Drill=corruption",
		Faults: []string{"journal-corruption", "segment-corruption"},
		Within: 3 * actor.Second,
	},
	{
		Name: "sleep", Meaning: "clients are so slow that replicas sleep, and faults strike then",
		Shares: Shares{Cluster: 4, Spread: 3},
		Knobs: "Buckets=4|4|4|4|4|16 ThinkMax=1s|3s Requests=16 Depth=1 Chain=0 ChainLag=0s " +
			"Workers=0|2 Sites=idle/sleep-soon",
		Weights: "EPSUB=30 EPREAD=30",
		Faults:  []string{"pause", "link-cut", "link-clog", "leader-cut"},
		Within:  20 * actor.Second,
	},
	{
		Name: "divergence", Meaning: "replicas compare their logs often; then one of them gets another history",
		Shares: Shares{Cluster: 3, Spread: 3},
		Knobs: "Buckets=1|2 SweepAfter=3600s DeletionMemory=0 Workers=0 Depth=4 ThinkMax=100ms " +
			"Sites=replica/compare-soon Drill=divergence",
		Faults: []string{"process-death", "leader-cut", "segment-corruption"},
		Within: 2 * actor.Second,
	},
	{
		Name: "overload", Meaning: "flow control holds pipelines back beside faults; then work costs time, and is too much",
		Shares: Shares{Single: 1, Cluster: 1, Spread: 1},
		Knobs: "EventWork=32 EventCost=200us ReadCost=20us Buckets=1|2 SegmentSize=262144 Depth=40|200 " +
			"SweepAfter=0s Workers=0 MemoryBudget=0 FreeBytes=0 ChunkMax=0 ReadMax=0 TellMax=20us|200us TurnMax=10us|100us " +
			"BatchMax=64 LateOneIn=0 SyncMin=50us SyncMax=2ms LinkDelayMax=200us|2ms LinkLateOneIn=0 LinkBytes=0 " +
			"LinkInOrder=true Drill=overload",
		Weights: "EAPPEND=200 EMAPPEND=60",
		Faults:  []string{"sync-stall", "leader-cut", "connection-loss"},
		Within:  actor.Second,
	},
	{
		Name: "moves", Meaning: "replicas move back and forth between zones, slowly, and nodes stop or are demoted",
		Shares: Shares{Spread: 16},
		Knobs: "Buckets=4|4|4|4|4|4|4|16 Zones=|abc|aab NoTransfers=false|false|false|true " +
			"SweepAfter=0s Workers=0|0|2 Sites=indexer/slow-transfer",
		Faults: []string{
			"join-and-stop", "drain-taken-back", "factor-twice", "starved-copy", "demote", "zones", "map-corruption",
			"remote-reads",
		},
		Within: 12 * actor.Second,
	},
	{
		Name: "many-buckets", Meaning: "a cluster with 32 buckets and small segments grows, in some runs on full disks",
		Shares: Shares{Spread: 1},
		Knobs:  "Buckets=32 SegmentSize=4096|5000 PayloadMax=200 Requests=16 Depth=1 SweepAfter=0s Workers=0",
		Faults: []string{"process-death"},
		Within: 3 * actor.Second,
	},
	{
		Name: "read-models", Meaning: "read models lack buckets beside moves and partitions; then their messages are counted",
		Shares: Shares{Spread: 6},
		Knobs: "Buckets=4|8 Clients=2 Requests=16 Depth=4 ThinkMax=100ms NeverReads=false Chain=0 ChainLag=0s " +
			"SweepAfter=0s|0s|3600s Workers=0 ScrubEvery=3600s MemoryBudget=0 FreeBytes=0 ChunkMax=0 ReadMax=0 " +
			"TellMax=20us|200us LateOneIn=0 SyncMin=50us SyncMax=2ms LinkDelayMax=2ms|5ms LinkLateOneIn=0 LinkInOrder=true " +
			"LinkCopyOneIn=0 Drill=read-models",
		Faults: []string{"link-cut", "link-clog", "leader-cut", "drain-taken-back"},
		Within: 6 * actor.Second,
	},
	{
		Name: "remote-buckets", Meaning: "nodes misread for nodes without a replica; then a bucket loses its majority",
		Shares:  Shares{Spread: 17},
		Knobs:   "Buckets=4 SweepAfter=0s Workers=0 Depth=4 ThinkMax=100ms Drill=lost-majority",
		Faults:  []string{"remote-reads", "map-corruption"},
		Excuses: []string{"loss accepted", "fork that the store does not know", "numbers reused after a loss"},
		Within:  3 * actor.Second,
	},
}
