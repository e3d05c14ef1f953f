package upkeep

import (
	"sierradb/core/actor"
	"sierradb/core/index"
	"sierradb/internal/base/job"
)

// A lane says how fast the jobs of some purposes run.
type lane struct {
	pacer      *actor.ID // gives the turns; nil: each step follows the one before at once
	stepBytes  int64     // of one step, which takes some milliseconds
	smallBytes int       // the most for a step that the simulator makes small
	// isMetered says that even a job's first step needs a turn, and that each step is charged afterwards with the bytes
	// that it has counted. Otherwise each turn is charged beforehand with stepBytes.
	isMetered bool
}

var (
	indexLane      = &lane{stepBytes: 4096 * index.RecordBytes, smallBytes: 8 * index.RecordBytes}
	compactionLane = &lane{pacer: &CompactionPacerID, stepBytes: 256 << 10, smallBytes: 1024}
	scrubLane      = &lane{pacer: &ScrubPacerID, stepBytes: 1 << 20, smallBytes: 4096, isMetered: true}
	transferLane   = &lane{pacer: &TransferPacerID, stepBytes: 4 << 20, smallBytes: 4096, isMetered: true}
)

const (
	// TransfersMax is how many transfers a node runs at the same time.
	TransfersMax = 2
	// A simulated store is so small that its transfer would end before anything else happens. So the simulator makes up
	// to slowStepsMax steps small, with a pause of slowPause before each.
	slowStepsMax, slowPause = 48, 200 * actor.Millisecond
)

func laneOf(p job.Purpose) *lane {
	switch p {
	case job.Indexing:
		return indexLane
	case job.Scrub:
		return scrubLane
	case job.Transfer:
		return transferLane
	}
	return compactionLane
}
