package coordinator

import "sierradb/core/event"

// The facts that a coordinator reports through actor.Hooks, for the log and for the simulator.

// Opened is the fact that a coordinator has begun to serve a group. That coordinator knows nothing of earlier leases.
type Opened struct {
	Bucket event.BucketID
	Group  uint32
	Saved  uint64 // how many events the group's own stream had, if the progress is from that stream
	Batch  uint64 // otherwise 1 + the version of the batch with the progress
	Term   uint64 // the term in which the coordinator takes its node for the leader
}

// Dealing is the fact that a coordinator hands out events.
type Dealing struct {
	Bucket event.BucketID
	Group  uint32
	Holder uint64 // the consumer's connection
	Dealt  []event.Dealt
	Move   uint64 // the number of the last move that the coordinator has applied
}

// Spared is the fact that a coordinator has learned that an orderly stop of a node has closed a consumer's connection.
type Spared struct {
	Bucket event.BucketID
	Group  uint32
	Holder uint64
}

// Full is the fact that a group has delivered nothing for some time, because the group has no room for further events.
// The fact is repeated while the group stays full.
type Full struct {
	Bucket  event.BucketID
	Group   string
	OfHolds bool // held streams take the room, and not delayed events
}

// Rewound is the fact that a group goes back to the place at which a replica has diverged.
type Rewound struct {
	Bucket event.BucketID
	Group  string
}
