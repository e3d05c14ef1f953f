package coverage

import (
	"math"
	"slices"
)

// An Excuse lets a run pass although a check has failed, or could not be made, because the manual allows that. A run
// counts each use of an excuse.
type Excuse struct {
	Name     string
	Property string // that is not kept, or not checked
	Page     string // in docs/
	Sentence string // the sentence of that page which allows the behaviour
	// Budget is the highest share of seeds that may need the excuse, in percent. Above that share a sweep fails, because
	// the product has changed or the excuse covers too much.
	Budget float64
	// Strict says that a run within the fault model may need the excuse. The other excuses are for runs whose plan
	// corrupts the only replica.
	Strict bool
	// Skips says that some checks ask for the excuse beforehand, and are then left out or demand less. The other excuses
	// are asked for only by a check that has failed.
	Skips bool
	// Optional says that the excuse is needed so seldom that a sweep need not see it.
	Optional bool
}

// Excuses returns all excuses.
func Excuses() []Excuse { return excuses }

// ExcuseNamed returns an excuse, and panics if there is none of that name.
func ExcuseNamed(name string) *Excuse {
	i := slices.IndexFunc(excuses, func(e Excuse) bool { return e.Name == name })
	if i < 0 {
		panic("coverage: no excuse is called " + name)
	}
	return &excuses[i]
}

// Counter is the name under which runs count the excuse.
func (e *Excuse) Counter() string { return "excused " + e.Name }

// Exceeds says whether so many of the seeds of a sweep are more than the budget allows. Chance explains up to three
// standard deviations above it, and two seeds in any sweep.
func (e *Excuse) Exceeds(seeds, runs uint64) bool {
	allowed := e.Budget / 100 * float64(runs)
	return float64(seeds) > allowed+3*math.Sqrt(allowed)+2
}

var excuses = []Excuse{
	{Name: "last batches lost", Property: "D1 acknowledged", Budget: 6, Skips: true, Page: "guarantees.md",
		Sentence: "Corruption in the last two batches written before a crash looks like a torn write, and is truncated"},
	{Name: "loss accepted", Property: "D1 acknowledged", Budget: 2.5, Strict: true, Page: "guarantees.md",
		Sentence: "no timeout and no election ever discards an acknowledged event. Only an operator can do that"},
	{Name: "namesake that can't be read", Property: "D3 namesakes", Budget: 0.5, Strict: true,
		Page:     "reference/exceptions.md",
		Sentence: "This check covers only the buckets that the node serving the request stores and can read."},
	{Name: "position in a damaged log", Property: "D3 positions", Budget: 0.5, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "The position may get `READERR` until the repair. If the disk had written events to the wrong place"},
	{Name: "more before an error", Property: "D3 reads", Budget: 4, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "The page ends there with `has_more`, even if no further event follows."},
	{Name: "backup of a damaged log", Property: "D6 backup", Budget: 8, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "If the database is corrupt, `backup` says so and exits with 3."},
	{Name: "hole wider than its damage", Property: "D6 holes", Budget: 0.5, Strict: true,
		Page:     "guarantees.md",
		Sentence: "If the disk has written data to the wrong place, intact events beside it may count as corrupt"},
	{Name: "misread while decompressed", Property: "D6 holes", Budget: 0.5, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "Any block that the disk misreads during the decompression becomes corrupt too"},
	{Name: "damage beyond repair", Property: "D8 liveness", Budget: 6, Skips: true, Page: "guarantees.md",
		Sentence: "Corruption is reported, is never returned as data, and needs a [repair from a backup]"},
	{Name: "start refused for damage", Property: "D8 recovery", Budget: 2, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "If `store.state` or the whole directory is lost, the node does not start"},
	{Name: "stamp hidden by damage", Property: "D11 stamps", Budget: 1.5,
		Page:     "internals/faults.md",
		Sentence: "The server continues from an earlier commit time, so commit times may go backwards there."},
	{Name: "tick hidden by damage", Property: "D13 ticks", Budget: 1, Skips: true,
		Page:     "internals/faults.md",
		Sentence: "Events that the bucket stores next may come before their causes."},
	{Name: "refusal lost with its leader", Property: "I15 errors", Budget: 0.5, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "an append that the old leader would have refused, for example with `WRONGVER`, may get `UNAVAILABLE`"},
	{Name: "pause beside damage", Property: "I15 errors", Budget: 1, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "A bucket with unrepaired corruption may be unable to record the pause. It then refuses appends"},
	{Name: "copy refilled after its sweep", Property: "D11 swept", Budget: 2.5, Strict: true, Skips: true,
		Page: "internals/faults.md",
		Sentence: "A node may later receive log entries from other nodes, for a new replica or a repair. That node is " +
			"not done until it has compacted those entries, too."},
	{Name: "window full of a delayed stream", Property: "D12 nothing lost", Budget: 1.5, Strict: true,
		Page:     "reference/exceptions.md",
		Sentence: "A delayed stream counts as more if one of its later events was acknowledged out of order"},
	{Name: "window full of delayed jobs", Property: "D12 nothing lost", Budget: 5, Strict: true,
		Page:     "reference/exceptions.md",
		Sentence: "Each of these jobs counts as an open event, so one such stream can make the group full in its bucket."},
	{Name: "error until mended", Property: "I15 errors", Budget: 3, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "A request that reads corrupt data fails, and succeeds once the node has repaired the data."},
	{Name: "numbers reused after a loss", Property: "D3 positions", Budget: 10, Strict: true, Skips: true,
		Page:     "operating/backup-and-restore.md",
		Sentence: "New events may get the versions of lost events. If the end of a log was lost, they also get the lost"},
	{Name: "fork that the store does not know", Property: "D5 resume", Budget: 2, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "`RESUME` fails with `WRONGPOS` if the store does not know that last shared event."},
	{Name: "positions beside corruption", Property: "D3 positions", Budget: 20, Strict: true, Skips: true,
		Page:     "internals/faults.md",
		Sentence: "The server can't check that position against the log, and lets the reader continue from it."},
	{Name: "files beside corruption", Property: "I12 index", Budget: 30, Strict: true, Skips: true,
		Page:     "internals/faults.md",
		Sentence: "Corruption is data that is wrong or missing on disk."},
	{Name: "state on a corrupt disk", Property: "D8 votes", Budget: 2, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "flips bits, or loses or misdirects writes, in the log, the indexes, the journal or `raft.state`."},
	{Name: "synced write lost by the disk", Property: "S6 durable before sent", Budget: 25, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "flips bits, or loses or misdirects writes, in the log, the indexes, the journal or `raft.state`."},
	{Name: "one slot of a sole voter", Property: "S6 durable before sent", Budget: 1, Strict: true, Optional: true,
		Page:     "internals/faults.md",
		Sentence: "The replica has synced the new term to only one of the two slots of `raft.state`"},
	{Name: "events in a corrupt range", Property: "D3 reads", Budget: 5, Strict: true, Skips: true,
		Page:     "operating/troubleshooting.md",
		Sentence: "If startup has to read a whole log, it skips corrupt ranges and serves everything else."},
	{Name: "deletion in a corrupt range", Property: "D11 deleted", Budget: 3, Strict: true, Skips: true,
		Page: "internals/faults.md",
		Sentence: "If corruption destroys the record of a deletion and no other node has that record, the deleted " +
			"events become readable again"},
	{Name: "pause in a corrupt range", Property: "D3 positions", Budget: 2, Strict: true, Skips: true,
		Page:     "internals/faults.md",
		Sentence: "That does not hold if corruption hides the record of the pause."},
	{Name: "cause in a corrupt range", Property: "D13 cause", Budget: 2, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "The reader gets the effect without its cause. After a repair, it may get the cause later."},
	{Name: "segment open for a transfer", Property: "D11 swept", Budget: 0.5, Strict: true, Optional: true,
		Page:     "internals/faults.md",
		Sentence: "While it copies a segment, the sending node keeps that file open, even if compaction has replaced it."},
	{Name: "backup outrun by compactions", Property: "D15 cut", Budget: 0.5, Strict: true, Skips: true, Optional: true,
		Page:     "internals/faults.md",
		Sentence: "the command exits with 3 because the buckets end at different moments"},
	{Name: "object lost in the archive", Property: "D15 restorable", Budget: 10, Strict: true, Skips: true,
		Page:     "operating/backup-and-restore.md",
		Sentence: "**A missing or corrupt object** in the archive makes `restore` fail."},
	{Name: "hundreds of pages", Property: "D8 liveness", Budget: 0.5, Strict: true, Optional: true,
		Page:     "reference/exceptions.md",
		Sentence: "whatever its `COUNT` is, so catching up can take hundreds of pages."},
	{Name: "dry run that counts", Property: "D8 liveness", Budget: 0.5, Strict: true, Optional: true,
		Page:     "reference/exceptions.md",
		Sentence: "It counts for up to 5 seconds before it replies"},
	{Name: "lag of a new entry", Property: "S26 cluster", Budget: 0.5, Strict: true, Optional: true,
		Page:     "reference/exceptions.md",
		Sentence: "A healthy replica may show these events as `entries_behind` in `ECLUSTER STATE`"},
	{Name: "policy held up by a wrong clock", Property: "D15 liveness", Budget: 0.5, Strict: true, Optional: true,
		Page:     "internals/faults.md",
		Sentence: "Retention by age pauses until the clock is corrected or an operator confirms it."},
	{Name: "clock set back since its report", Property: "D11 asked", Budget: 0.5, Strict: true, Optional: true,
		Page:     "internals/faults.md",
		Sentence: "A node that has been unreachable for 10 seconds does not count."},
	{Name: "file being rebuilt", Property: "I15 errors", Budget: 8, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "Requests that need the file get `UNAVAILABLE`, which the SierraDB clients retry."},
	{Name: "timeout by a wrong clock", Property: "D12 early", Budget: 1.5, Strict: true,
		Page: "internals/faults.md",
		Sentence: "A single server without a `MAXAGE` policy trusts a jump of its clock ahead, as after a downtime, so " +
			"the delays of groups then end."},
	{Name: "pause by a wrong clock", Property: "D12 paused", Budget: 1.5, Strict: true,
		Page:     "internals/faults.md",
		Sentence: "A pause goes by the time that its bucket trusts, so it ends too early or too late if that time is wrong."},
}
