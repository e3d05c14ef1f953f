package replica

import (
	"bytes"
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
)

// A log forks where a restore or ECLUSTER RECOVER has given up the entries that followed. A reader that had got some of
// those entries has a place that the log refuses. With RESUME it goes back to the last fork before that place.

// resume subscribes at the last fork before a place that the log has refused, and notes what the reader has lost.
func (r *Replica) resume(env *actor.Env, from actor.ID, l *Lookup) (*feed.Subscriber, error) {
	forks, unrecorded := recordedForks(r.log.Changes())
	fork, found, err := r.log.ForkBefore(*l.Behind, forks, unrecorded)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%w: events before this position are not in bucket %d, and RESUME finds no restore or "+
			"ECLUSTER RECOVER that says which: begin with FROM 0", event.ErrWrongPosition, r.o.Bucket)
	}
	lost := make([]uint64, len(l.Sources))
	for i, src := range l.Sources {
		lost[i], err = r.feed.SequenceBehind(src.Partition, fork)
		if err != nil {
			return nil, err
		}
	}
	env.Hooks.Sometimes("replica: a reader resumes at a fork")
	l.Lost = lost
	*l.Behind = fork
	l.Known = false // the session's numbers are those of the lost history
	return r.feed.Subscribe(env, from, &l.Subscription)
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
// lastShared. Older releases skip a field that they don't know, whereas they would misread a longer context.
const forkField protowire.Number = 100

// withFork adds a fork to a change, unless the fork is nil.
func withFork(c *pb.ConfChangeV2, fork *uint64) *pb.ConfChangeV2 {
	if fork != nil {
		tag := protowire.AppendTag(nil, forkField, protowire.VarintType)
		c.ProtoReflect().SetUnknown(protowire.AppendVarint(tag, *fork))
	}
	return c
}

// recordedForks returns the entries behind which ECLUSTER RECOVER has forked the log, also before a restore.
// unrecorded is the last entry of a recovery that has not recorded its fork, or 0.
func recordedForks(changes []segment.Entry) (forks []uint64, unrecorded uint64) {
	for _, e := range changes {
		c := new(pb.ConfChangeV2)
		if proto.Unmarshal(e.Data, c) != nil {
			continue // the replica has reported it when it started
		}
		unknown := c.ProtoReflect().GetUnknown()
		number, kind, size := protowire.ConsumeTag(unknown)
		if number != forkField || kind != protowire.VarintType {
			if context := c.GetContext(); len(context) > memberSize && bytes.HasPrefix(context, []byte(soleMark)) {
				unrecorded = e.Index
			}
			continue
		}
		if fork, n := protowire.ConsumeVarint(unknown[size:]); n > 0 {
			forks = append(forks, fork)
		}
	}
	return forks, unrecorded
}
