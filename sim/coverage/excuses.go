package coverage

import (
	"math"
	"slices"
)

// An Excuse lets a run pass although a check has failed, or could not be made, because the manual allows that. A run
// asks for it only then, and counts it.
type Excuse struct {
	Name     string
	Property string // that is not kept, or not checked
	Page     string // in docs/
	Sentence string // of that page, which allows it
	// Budget is the highest share of seeds that may need it, in percent. A sweep fails above it: the product has changed,
	// or the excuse has grown.
	Budget float64
	// Strict says that a run within the fault model may need it. The others are for runs whose plan corrupts the only
	// replica.
	Strict bool
}

// Excuses returns all of them.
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
	{Name: "last batches lost", Property: "D1 acknowledged", Budget: 6, Page: "operating/failures.md",
		Sentence: "Corruption in the last two batches written before a crash looks like a torn write, and is truncated"},
	{Name: "loss accepted", Property: "D1 acknowledged", Budget: 2.5, Strict: true, Page: "operating/failures.md",
		Sentence: "no timeout and no election ever discards an acknowledged event. Only an operator can do that"},
	{Name: "namesake that can't be read", Property: "D3 namesakes", Budget: 0.5, Strict: true,
		Page:     "operating/cluster.md",
		Sentence: "This check covers only the buckets that the node serving the request stores and can read."},
	{Name: "position in a damaged log", Property: "D3 positions", Budget: 0.5, Strict: true, Page: "internals/format.md",
		Sentence: "Where frames are used in wrong places, a position whose frame is not at its offset gets `READERR`"},
	{Name: "more before an error", Property: "D3 reads", Budget: 4, Strict: true, Page: "reference/commands.md",
		Sentence: "A page that meets an error after some events ends with has_more"},
	{Name: "backup of a damaged log", Property: "D6 backup", Budget: 8, Strict: true,
		Page:     "operating/backup-and-restore.md",
		Sentence: "If the database is corrupt, `backup` says so and exits with 3."},
	{Name: "hole wider than its damage", Property: "D6 holes", Budget: 0.5, Strict: true, Page: "internals/format.md",
		Sentence: "the disk has put one of the two into a wrong place"},
	{Name: "misread while decompressed", Property: "D6 holes", Budget: 0.5, Strict: true,
		Page:     "guides/deletion-and-retention.md",
		Sentence: "Any block that the disk misreads during the decompression becomes corrupt too"},
	{Name: "damage beyond repair", Property: "D8 liveness", Budget: 6, Page: "operating/failures.md",
		Sentence: "Corruption is reported, is never returned as data, and needs a [repair from a backup]"},
	{Name: "start refused for damage", Property: "D8 recovery", Budget: 2, Strict: true, Page: "operating/failures.md",
		Sentence: "If `store.state` or the whole directory is lost, the node does not start"},
	{Name: "stamp hidden by damage", Property: "D11 stamps", Budget: 1, Page: "internals/format.md",
		Sentence: "A leader that can't read the latest stored time goes by an earlier one."},
	{Name: "tick hidden by damage", Property: "D13 ticks", Budget: 1, Page: "concepts.md",
		Sentence: "Events that the bucket stores next may come before their causes."},
	{Name: "refusal lost with its leader", Property: "I15 errors", Budget: 0.5, Strict: true,
		Page:     "operating/failures.md",
		Sentence: "an append that the old leader would have refused, for example with `WRONGVER`, may get `UNAVAILABLE`"},
	{Name: "pause beside damage", Property: "I15 errors", Budget: 1, Strict: true,
		Page:     "guides/deletion-and-retention.md",
		Sentence: "A bucket with unrepaired corruption may be unable to record the pause. It then refuses appends"},
	{Name: "rewind while a node is away", Property: "D11 liveness", Budget: 1.5, Strict: true,
		Page:     "guides/deletion-and-retention.md",
		Sentence: "refused until all nodes run a release that reads that format, and the leader has heard from each."},
	{Name: "copy refilled after its sweep", Property: "D11 swept", Budget: 2.5, Strict: true,
		Page: "guides/deletion-and-retention.md",
		Sentence: "A node may later receive log entries from other nodes, for a new replica or a repair. That node is " +
			"not done until it has compacted those entries, too."},
	{Name: "window full of a delayed stream", Property: "D12 nothing lost", Budget: 0.5, Strict: true,
		Page:     "guides/consumer-groups.md",
		Sentence: "A delayed stream counts as more if one of its later events was acknowledged out of order"},
	{Name: "error until mended", Property: "I15 errors", Budget: 3, Strict: true, Page: "operating/failures.md",
		Sentence: "A request that reads corrupt data fails, and succeeds once the node has repaired the data."},
}
