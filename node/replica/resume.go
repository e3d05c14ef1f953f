package replica

import (
	"math"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
)

// A reader that had got entries which the log has given up has a place that the log refuses. With RESUME it goes back
// to the fork of the two histories.

// resume subscribes at the fork before a place that the log has refused, and notes what the reader has lost. The
// subscriber begins with n sources.
func (r *Replica) resume(env *actor.Env, from actor.ID, l *Lookup, n int) (*feed.Subscriber, error) {
	fork, err := r.log.ForkBefore(*l.Behind, l.BeforeRestore, recoveriesIn(r.log.Changes()))
	if err != nil {
		return nil, err
	}
	lost, err := r.sequencesBehind(l.Sources, fork)
	if err != nil {
		return nil, err
	}
	env.Hooks.Sometimes("replica: a reader resumes at a fork")
	l.Lost = lost
	*l.Behind = fork
	l.Known = false // the session's numbers are those of the lost history
	return r.makeSubscriber(env, from, l, n)
}

// sequencesBehind returns, by source, the first sequence of the source's partition behind a place.
func (r *Replica) sequencesBehind(sources []event.Source, p event.Place) (first []uint64, err error) {
	first = make([]uint64, len(sources))
	known := make(map[event.PartitionID]uint64) // thousands of streams share a few partitions
	for i, src := range sources {
		if _, isKnown := known[src.Partition]; !isKnown {
			known[src.Partition], err = r.feed.SequenceBehind(src.Partition, p)
			if err != nil {
				return nil, err
			}
		}
		first[i] = known[src.Partition]
	}
	return first, nil
}

// lastShared returns the last entry that the lost replicas certainly had too, for a replica that is about to go on
// alone. That is not its last entry: a later leader may have replaced the entries that were not committed here. The
// result is nil if an interrupted attempt has committed those already, together with the first entry of its term.
func (r *Replica) lastShared() *uint64 {
	applied := r.log.Applied()
	if applied == 0 {
		return &applied
	}
	term, _ := r.log.Term(applied)
	before, _ := r.log.Term(applied - 1)
	if term >= before+ForceTerms {
		return nil
	}
	return &applied
}

// forkField is the protobuf field in which the change that makes a replica the only member has the result of
// lastShared. Raft keeps a field that it does not know.
const forkField protowire.Number = 100

// unknownFork is the value of forkField for a fork that is nil.
const unknownFork = math.MaxUint64

// withFork adds a fork to a change.
func withFork(c *pb.ConfChangeV2, fork *uint64) *pb.ConfChangeV2 {
	value := uint64(unknownFork)
	if fork != nil {
		value = *fork
	}
	tag := protowire.AppendTag(nil, forkField, protowire.VarintType)
	c.ProtoReflect().SetUnknown(protowire.AppendVarint(tag, value))
	return c
}

// Recovery is the record of one ECLUSTER RECOVER: its term, and the result of lastShared. The type is an alias, so that
// a Log can take it without importing this package.
type Recovery = struct {
	Term uint64
	Fork *uint64
}

// recoveriesIn returns what some changes of members record of ECLUSTER RECOVER. It leaves out the recoveries of
// releases before 0.5.0, which have no forkField and would otherwise keep all readers from resuming after a later loss.
func recoveriesIn(changes []segment.Entry) (recoveries []Recovery) {
	for _, e := range changes {
		c := new(pb.ConfChangeV2)
		if proto.Unmarshal(e.Data, c) != nil {
			continue // the replica has reported it when it started
		}
		if fork, has := forkOf(c); has {
			recoveries = append(recoveries, Recovery{Term: e.Term, Fork: fork})
		}
	}
	return recoveries
}

// forkOf returns what withFork has added to a change, and whether it has added anything.
func forkOf(c *pb.ConfChangeV2) (fork *uint64, has bool) {
	unknown := c.ProtoReflect().GetUnknown()
	number, kind, size := protowire.ConsumeTag(unknown)
	if number != forkField || kind != protowire.VarintType {
		return nil, false
	}
	value, n := protowire.ConsumeVarint(unknown[size:])
	if n <= 0 || value == unknownFork {
		return nil, true
	}
	return &value, true
}
