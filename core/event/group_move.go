package event

// RunNameMax is the longest name of a run, in bytes.
const RunNameMax = 64

// CheckRunName returns an error unless name can be that of a run.
func CheckRunName(name string) error { return checkText("run", name, RunNameMax) }

// Move is what the settings of a group say of its last move, whose target is the group's Start and DueStart.
type Move struct {
	Number   uint64 // counts the moves of the group; 0: it was never moved
	At       int64  // milliseconds since 1970
	Again    bool   // the move repeats jobs in the run, and gives up none
	Discards bool   // the move discards the parked events

	Run       string // the name of the last run, which may be that of an earlier move; "": there was none
	RunNumber uint64 // of the move that has begun that run
}

// StartTime returns when a group was given its Start, in milliseconds since 1970. It is never 0.
func (g *Group) StartTime() int64 {
	if g.Move.Number > 0 {
		return max(g.Move.At, 1)
	}
	return max(g.Created, 1)
}

// MoveRequest is what MoveGroup asks, apart from the target.
type MoveRequest struct {
	Run     string // the jobs that are repeated belong to this run, and none is given up; "": they keep their keys
	Discard bool   // the parked events are discarded
	DryRun  bool   // nothing changes, and GroupRequest.Preview gets the counts
}

// MovePreview says what a move would do.
type MovePreview struct {
	Repeated uint64 // finished jobs that would come again
	Skipped  uint64 // unfinished jobs that would be given up
	Parked   uint64 // events that are parked now
	More     bool   // a bucket has stopped counting, so Repeated and Skipped may be too low
}

// Add adds the counts of another bucket.
func (p *MovePreview) Add(o *MovePreview) {
	p.Repeated += o.Repeated
	p.Skipped += o.Skipped
	p.Parked += o.Parked
	p.More = p.More || o.More
}
