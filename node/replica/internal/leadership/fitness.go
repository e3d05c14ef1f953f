package leadership

// There are three degrees of unwillingness to lead:
//
//   - An unfit replica can't serve well, so it takes no leadership and gives its own away.
//   - A replica rests after another one has taken over from it. It declines the leadership unless the leader asks for
//     relief.
//   - A slow replica has had a slow sync lately. A leader applies only what it has synced itself, so its slow disk
//     delays the clients of all nodes, whereas a slow follower delays only its own. A slow leader is still better than
//     an unfit one. So slowness counts only in optional hand-overs: those that share the work, or that leave a slow
//     disk or a demoted node.

const (
	// RestTicks is how long a replica rests.
	RestTicks = 3000
	// SlowRestTicks is how long a replica counts as slow after a slow sync.
	SlowRestTicks = 600
)

// Health names the faults of a replica that make it unfit to lead.
type Health struct {
	IsShort        bool // of disk space, file descriptors or memory
	IsCorrupt      bool // events of the bucket are lost on this replica, or can't be found
	MayLackEntries bool // that it has confirmed
	SyncHangs      bool // such a leader applies nothing, and so answers no relay
	HasDiverged    bool
}

// fitness is what a replica remembers about its own ability to lead.
type fitness struct {
	isStopping bool // the node is about to stop
	restsUntil int
	slowUntil  int
}

// NoteStopping notes that the node is about to stop.
func (p *Policy) NoteStopping() { p.fitness.isStopping = true }

// IsUnfit says whether another replica should lead, for whatever reason.
func (p *Policy) IsUnfit() bool { return p.facts.Health().IsShort || p.IsImpaired() }

// IsImpaired says whether the replica is unfit for another reason than a shortage.
func (p *Policy) IsImpaired() bool { return p.isFaulty() || p.facts.IsMoving() }

// isFaulty says whether the replica is unfit for another reason than a shortage or its move to another node.
func (p *Policy) isFaulty() bool {
	h := p.facts.Health()
	hasBadLog := h.IsCorrupt || h.MayLackEntries || h.HasDiverged
	return p.fitness.isStopping || hasBadLog || h.SyncHangs
}

// NoteDeposed notes that another replica takes over from this leader, which has not asked for that.
func (p *Policy) NoteDeposed() {
	p.fitness.restsUntil = p.facts.Ticks() + RestTicks
}

// Rests says whether another replica has taken over from this one lately.
func (p *Policy) Rests() bool { return p.facts.Ticks() < p.fitness.restsUntil }

// NoteSlowSync notes that the sync in flight is slow.
func (p *Policy) NoteSlowSync() { p.fitness.slowUntil = p.facts.Ticks() + SlowRestTicks }

// IsSlow says whether a sync has been slow lately.
func (p *Policy) IsSlow() bool {
	return p.facts.Ticks() < p.fitness.slowUntil
}

// NoteRelief notes that the leader has asked for relief, which makes this replica willing to lead unless it is unfit.
func (p *Policy) NoteRelief() {
	p.fitness.restsUntil = 0
	p.fitness.slowUntil = 0
}
