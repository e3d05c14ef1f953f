package bucket_test

import (
	"sierradb/core/bucket"
	"sierradb/core/segment"
)

// A scene is what a start finds on the disk. testdata/recovery.txt has what it makes of each one, by the rules in
// section 8 of docs/internals/format.md.
type scene struct {
	what, log string // log is a sketch

	commit uint64
	batch  segment.Batch
	// slots changes the states in the two slots of raft.state, of which the second is the newer one. A slot whose state
	// has no term is corrupt.
	slots   func(older, newer *segment.State)
	noState bool // raft.state is missing

	others   []string // files with garbage
	accepted segment.Accepted
	options  func(*bucket.Options)

	// hasOptionalWork says that the start does more than recover the log, and goes on if that fails.
	hasOptionalWork bool
	// readsOnce says that the start reads the second segment only once for some decision about a log that is corrupt
	// anyway. A bad read may then count as other corruption than there is, but the next start must find the right one.
	readsOnce bool
}

func threeVoters(o *bucket.Options) { *o = ofThree() }

func threeAfterReboot(o *bucket.Options) { *o = rebooted() }

func smallMemtable(o *bucket.Options) { o.TableEvents = 1 }

func inBothSlots(change func(*segment.State)) func(older, newer *segment.State) {
	return func(older, newer *segment.State) {
		change(older)
		change(newer)
	}
}

func withTerm(term uint64) func(older, newer *segment.State) {
	return inBothSlots(func(st *segment.State) { st.Term = term })
}

func withMark(mark uint64) func(older, newer *segment.State) {
	return inBothSlots(func(st *segment.State) { st.Mark = mark })
}

func syncedBefore(entry uint64) segment.Batch { return segment.Batch{First: entry} }

const indexBeyond = "0000000001-0000000009.idx"

var wholeScenes = []scene{
	{what: "a new bucket", noState: true, options: func(o *bucket.Options) { o.Existing = false }},
	{what: "a new replica", noState: true, options: func(o *bucket.Options) { o.Existing, o.Voters = false, 3 }},
	{what: "a vote without a log"},
	{what: "one entry", log: "1"},
	{what: "reserved space stays", log: "1 2 0", commit: 2},
	{what: "frames name commits", log: "1e 2 3c1 4c2 5e"},
	{what: "the events of the own partition do not count", log: "1 2o 3", commit: 3, hasOptionalWork: true},
	{what: "a change of members has no events, and names no commit", log: "1m 2mc1 3", commit: 1},
	{what: "the directory names a divergence", log: "1", others: []string{"diverged-1"}},
	{what: "an index file reaches beyond the log", log: "1", others: []string{indexBeyond}, hasOptionalWork: true},
	{what: "a frame fills its segment", log: "1 2f | 3"},
	{what: "only the last segment keeps reserved space", log: "1 0 | 2 | 3 | 4 0", commit: 4},
	{what: "an old segment is synced unless the next one is committed", log: "1 | 2 | 3 | 4 | 5", commit: 2},
	{what: "the last two segments are always synced", log: "1 | 2 | 3 | 4", commit: 4},
	{what: "unfinished files go", log: "1", others: []string{"a.tmp", "a.txt", bucket.InventoryName}},
	{what: "unused tables go", log: "1", others: []string{"a.del"}, hasOptionalWork: true},
	{what: "the warning of suspect index files goes last", log: "1", others: []string{bucket.SuspectName}},
	{what: "a file that was set aside is reported", log: "1", others: []string{"0000000007.seg.misfiled"}},
	{what: "a long log gets index files", log: "1..4", commit: 4, options: smallMemtable},
	{what: "two memtables may wait", log: "1..2", commit: 2, options: smallMemtable},
	{what: "the batch of a backup ends", log: "1 2", batch: segment.Batch{First: 2, Count: bucket.BackupBatch}},
}

var tornScenes = []scene{
	{what: "garbage behind the log", log: "1 ? 0", commit: 1},
	{what: "garbage behind zeros", log: "1 0 ?", commit: 1},
	{what: "later frames alone prove nothing", log: "1 #2 3c1 | 4c1 | 5c1", commit: 1},
	{what: "the first frame is torn", log: "#1 2"},
	{what: "the first frame of a segment is torn", log: "1 | #2 3"},
	{what: "the first frame of a segment is a later one", log: "1 | -2 3"},
	{what: "a commit index that only a frame names stays unsaved", log: "1 2c1 ?"},
	{what: "a change of members is no witness", log: "1 #2 3mc2", commit: 1},
	{what: "a header is torn", log: "1 |# 2", commit: 1},
	{what: "a segment without frames", log: "1 |", commit: 1},
	{what: "a segment behind a gap", log: "1 |- 2 | 3", commit: 1},
	{what: "a header names another entry", log: "1 |b 2"},
	{what: "a header has other sequences", log: "1 |s 2"},
	{what: "a frame is larger than its segment", log: "1 2F"},
	{what: "a lower term", log: "1t2 2t1", slots: withTerm(2)},
	{what: "a witness lacks room in the segment", log: "1e !2e -3e 4c3", commit: 1},
	{what: "a witness lacks room in the next segment", log: "1e -2..131e |# 132c131", commit: 1},
	{what: "a witness lacks room behind a missing segment", log: "1e |- 2..259e |# 260c259", commit: 1},
	{what: "the entry itself is no witness", log: "1 ? 2c1", commit: 1},
	{what: "a witness is of the last batch", log: "1 #2 3c2", batch: segment.Batch{First: 2, Count: 2}},
	{what: "a file of another bucket behind a reserved one", log: "1 |! |x 2", commit: 1},
}

var corruptScenes = []scene{
	{what: "raft.state is the witness", log: "1 #2 3", commit: 2},
	{what: "a frame is the witness", log: "1 #2 3c2"},
	{what: "a later frame is the witness", log: "1 #2 3e 4c1 5c2 6c5"},
	{what: "the witness of the second lost entry comes later", log: "1 !2..3 4c2 5c3 6c5"},
	{what: "the witness is in the next segment", log: "1 #2 3 | 4c2 | 5c4"},
	{what: "a witness has just enough room", log: "1e !2..3e 4c3", commit: 1},
	{what: "a witness has just enough room in the next segment", log: "1e -2..130e |# 131c130", commit: 1},
	{what: "a witness has just enough room behind a missing segment", log: "1e |- 2..258e |# 259c258", commit: 1},
	{what: "the next frame has just enough room", log: "1e !2e -3e 4e", commit: 4},
	{what: "the next frame lacks room", log: "1e !2e -3..4e 5e", commit: 5},
	{what: "the first entry", log: "#1 2t2", commit: 2, slots: withTerm(2)},
	{what: "the only entry", log: "#1", commit: 1},
	{what: "the last entry", log: "1 #2 0", commit: 2},
	{what: "a loss is accepted", log: "1 #2 3 #4 5", commit: 5, accepted: segment.Accepted{{First: 2, Last: 2}}},
	{what: "two ranges", log: "1 #2 3 !4..5 6", commit: 6},
	{what: "a lost entry may be uncommitted", log: "1 !2..3 4", commit: 2},
	{what: "the end of a segment", log: "1 #2 | 3", commit: 2},
	{what: "the end of a segment may be uncommitted", log: "1 !2..3 | 4", commit: 2},
	{what: "the end of a segment, with a new term", log: "1 #2t2 | 3", commit: 3, slots: withTerm(2)},
	{what: "a term that only a header shows", log: "1 #2t2 | #3 4", commit: 4, slots: withTerm(2),
		readsOnce: true},
	{what: "the log ends with a term that only a header shows", log: "1 #2t2 | #3", commit: 2, slots: withTerm(2),
		readsOnce: true},
	{what: "the first frame of a segment", log: "1 | #2 3", commit: 3},
	{what: "a range across segments", log: "1 #2 | #3 4", commit: 4, readsOnce: true},
	{what: "missing segments", log: "1 |- 2 |- 3 | 4", commit: 4},
	{what: "the first segment is missing", log: "|- 1 | 2", commit: 2},
	{what: "corruption before a missing segment", log: "1 #2 |- 3 | 4", commit: 4},
	{what: "corruption before a corrupt header", log: "1 #2 |# 3 4", commit: 4},
	{what: "the ends of two segments", log: "1 #2 | 3 #4 | 5", commit: 5},
	{what: "a corrupt header is smaller than the next one would be", log: "1 #2 3 #4 |# 5 6", commit: 6},
	{what: "the last segment is missing", log: "1 |- 2", commit: 2},
	{what: "a header skips no entry, but has later sequences", log: "1 #2 |b 3", commit: 3, readsOnce: true},
	{what: "a header repeats an entry", log: "1 |b #2 3", commit: 3, readsOnce: true},
	{what: "a header has a lower term", log: "1 #2 |t 3", commit: 3, readsOnce: true},
	{what: "a header has an unknown partition", log: "1 #2 |s 3", commit: 3, readsOnce: true},
	{what: "a header has lower sequences", log: "1 #2 |r 3", commit: 3, readsOnce: true},
	{what: "a header is derived", log: "1 |# 2 3", commit: 2},
	{what: "the first header is derived", log: "|! 1", commit: 1},
	{what: "a header is derived behind a file of another bucket", log: "1 |x |# 2", commit: 2},
	{what: "a header and its first frame", log: "1 |# #2 3", commit: 3},
	{what: "a header and two ranges", log: "1 |# #2 3 #4 5", commit: 5},
	{what: "a frame behind its place", log: "1 0 2 3", commit: 3},
	{what: "a frame among corrupt bytes proves that the end is lost", log: "1 < !2 3 -4..8 >9c8", commit: 3},
	{what: "a frame in place of a header proves the same", log: "1 |< 2 -3..8 >9hc8", commit: 2, readsOnce: true},
	{what: "the same, with a corrupt first frame", log: "1 |< #2 3 -4..8 >9hc8", commit: 3},
	{what: "the same, behind the last frame", log: "1 #2 < -3..8 >9c8", commit: 2},
	{what: "the torn write has the only proof", log: "1 #2 3 #4 5c2"},
	{what: "the torn write in a later segment has the only proof", log: "1 #2 3 | #4 5c2"},
	{what: "the proof is saved already", log: "1 #2 3 ?", commit: 2},
	{what: "a torn write behind a derived header", log: "|# 1 2c1 ?"},
	{what: "a file of another bucket in the log", log: "1 |x 2 |x 3 | 4", commit: 4},
	{what: "a file of another bucket behind the log", log: "1 |x 2", commit: 1},
	{what: "a file of another bucket behind a torn write", log: "1 ? |x 2", commit: 1},
	{what: "a later format behind the log", log: "1 |v 2"},
	{what: "a later format behind a gap", log: "1 |- |v 2"},
	{what: "a later format behind corruption", log: "1 #2 |v 3", commit: 3},
	{what: "a frame skips a sequence", log: "1 2s"},
	{what: "a committed frame has no event", log: "1 2b", commit: 2},
	{what: "a frame names one without an event as committed", log: "1 2b 3c2"},
	{what: "a frame without an event before corruption", log: "1 2b #3 4c3"},
	{what: "corruption behind new index files", log: "1..4 #5 6", commit: 6, options: smallMemtable},
	{what: "raft.state is lost behind new index files", log: "1..4 5c4", noState: true, options: smallMemtable},
}

var stateScenes = []scene{
	{what: "raft.state is missing beside no log", noState: true},
	{what: "both slots are corrupt beside an empty segment", log: "|", slots: withTerm(0)},
	{what: "raft.state is missing beside a torn first frame", log: "#1 2", noState: true},
	{what: "raft.state is rebuilt", log: "1 2c1t2 0", noState: true},
	{what: "raft.state is rebuilt from corrupt slots", log: "1 0", slots: withTerm(0)},
	{what: "raft.state has a lower term", log: "1 2t2 0", commit: 1},
	{what: "a restored store keeps its term", log: "1 0", noState: true, options: func(o *bucket.Options) {
		o.RestoredAt = 7
	}},
	{what: "no reserved space shows the end", log: "1 2c1", noState: true},
	{what: "a reserved segment follows the reserved space", log: "1 2c1 0 |! 0", noState: true},
	{what: "garbage follows the reserved space", log: "1 2c1 0 ?", noState: true},
	{what: "a frame follows in a later segment", log: "1 2c1 0 | #3 4", noState: true},
	{what: "raft.state is lost beside a corrupt header", log: "|# 1 2c1 0", noState: true},
	{what: "the log has a change of members", log: "1m 2c1 0", noState: true},
	{what: "the slots differ", log: "1", slots: func(_, newer *segment.State) { newer.Vote++ }},
	{what: "a slot is corrupt", log: "1", slots: func(older, _ *segment.State) { older.Term = 0 }},
}

var replicaScenes = []scene{
	{what: "a replica at rest", log: "1 2c1", batch: syncedBefore(3), options: threeVoters},
	{what: "a whole batch", log: "1 2", batch: segment.Batch{First: 2, Count: 1}, options: threeVoters},
	{what: "an unconfirmed batch", log: "1 #2", batch: segment.Batch{First: 2, Count: 1}, options: threeVoters},
	{what: "a batch is missing", log: "1 2c1", batch: segment.Batch{First: 3, Count: 1}, options: threeAfterReboot},
	{what: "garbage behind a synced log", log: "1 ?", batch: syncedBefore(2), options: threeVoters},
	{what: "garbage in a later segment", log: "1 |! ?", batch: syncedBefore(2), options: threeVoters},
	{what: "zeros in a later segment", log: "1 |! 0", batch: syncedBefore(2), options: threeVoters},
	{what: "garbage and zeros in later segments", log: "1 |! ? |! 0", batch: syncedBefore(2), options: threeVoters},
	{what: "a reboot", log: "1", batch: syncedBefore(2), options: threeAfterReboot},
	{what: "a reboot before the first batch", options: threeAfterReboot},
	{what: "a reboot after a stop", log: "1", batch: syncedBefore(2), options: threeAfterReboot, slots: withMark(20)},
	{what: "no marks", log: "1", batch: syncedBefore(2), slots: withMark(0), options: func(o *bucket.Options) {
		o.Voters = 3
	}},
	{what: "a note shows other voters", log: "1", batch: syncedBefore(2)},
	{what: "a second reboot", log: "1", batch: syncedBefore(2), options: threeAfterReboot,
		slots: inBothSlots(func(st *segment.State) { st.Amnesia, st.Precaution = 1, true })},
	{what: "a reboot with amnesia", log: "1", batch: syncedBefore(2), options: threeAfterReboot,
		slots: inBothSlots(func(st *segment.State) { st.Amnesia = 1 })},
	{what: "amnesia in one slot", log: "1", batch: syncedBefore(2), options: threeAfterReboot,
		slots: func(_, newer *segment.State) { newer.Amnesia = 1 }},
	{what: "a vote in one slot", log: "1", batch: syncedBefore(2), options: threeVoters,
		slots: func(_, newer *segment.State) { newer.Vote++ }},
	{what: "a corrupt slot of a replica", log: "1", batch: syncedBefore(2), options: threeVoters,
		slots: func(older, _ *segment.State) { older.Term = 0 }},
	{what: "both slots of a replica are corrupt", slots: withTerm(0), options: threeVoters},
	{what: "a replica has a lower term", log: "1 2c1t2 0", options: threeVoters},
	{what: "a synced entry may be uncommitted", log: "1 #2 3", commit: 1, batch: syncedBefore(3), options: threeVoters},
	{what: "the same in a new segment", log: "1 | #2 3", commit: 1, batch: syncedBefore(3), options: threeVoters},
	{what: "a replica steps over", log: "1 #2 3", commit: 2, batch: syncedBefore(4), options: threeVoters},
	{what: "a replica has nothing torn behind corruption", log: "1 #2 3 | 4c2 | 5 0", batch: syncedBefore(6),
		options: threeVoters, readsOnce: true},
	{what: "a replica finds a frame behind its place", log: "1 0 2", commit: 2, options: threeVoters},
	{what: "a replica loses a header", log: "1 |# #2 3", commit: 3, options: threeVoters},
	{what: "a synced header is derived", log: "1 |# 2", batch: syncedBefore(3), options: threeVoters,
		readsOnce: true},
	{what: "a file of another bucket after a noted loss", log: "1 |x 2", commit: 1, options: threeVoters,
		slots: inBothSlots(func(st *segment.State) { *st = st.WithLoss() })},
	{what: "a single voter notes no loss", log: "1 |x 2", commit: 1,
		slots: inBothSlots(func(st *segment.State) { *st = st.WithLoss() })},
	{what: "a file of another bucket after a suspected loss", log: "1 |x 2", commit: 1, options: threeVoters,
		slots: inBothSlots(func(st *segment.State) { st.Amnesia = 1 })},
}
