package replica

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/core/status"
)

// The entries that Raft takes for changes of members. Their context says what else they are:
//
//	id u64 | node u32              it adds a learner, which is on that node
//	"alone" | id u64 | node u32    from here on that replica is the only member: see force.go
//	"placement map" | the map      in the log of bucket 0: the map of the cluster from here on
//
// The last two change nothing that Raft knows of. As changes they come one at a time, recovery finds them without
// reading the log, and a restore voids them.
const (
	memberSize = 12
	soleMark   = "alone"
	mapMark    = "placement map"
)

// change is a decoded entry.
type change struct {
	*pb.ConfChangeV2
	sole   uint64 // the only member from here on, 0 in other changes
	placed []byte // a map, nil in other changes
}

func vote(id uint64) *pb.ConfChangeSingle {
	return &pb.ConfChangeSingle{Type: pb.ConfChangeAddNode.Enum(), NodeId: ptr(id)}
}

func noVote(id uint64) *pb.ConfChangeSingle {
	return &pb.ConfChangeSingle{Type: pb.ConfChangeAddLearnerNode.Enum(), NodeId: ptr(id)}
}

func removal(id uint64) *pb.ConfChangeSingle {
	return &pb.ConfChangeSingle{Type: pb.ConfChangeRemoveNode.Enum(), NodeId: ptr(id)}
}

// note returns a change that has only its context. Raft passes over the id 0.
func note(context []byte) *pb.ConfChangeV2 {
	return &pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{{Type: pb.ConfChangeUpdateNode.Enum()}}, Context: context}
}

// memberContext is the context of a change that adds a learner: where it is.
func memberContext(m event.Member) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(nil, m.ID), m.Node)
}

// decodeChange decodes a change of members, and notes where a new one is.
func (g *group) decodeChange(e segment.Entry) (change, error) {
	c := change{ConfChangeV2: new(pb.ConfChangeV2)}
	if err := proto.Unmarshal(e.Data, c.ConfChangeV2); err != nil {
		return c, fmt.Errorf("the change of members in entry %d: %w", e.Index, err)
	}
	context, sole := c.GetContext(), false
	if len(context) > memberSize {
		if m, ok := bytes.CutPrefix(context, []byte(mapMark)); ok {
			c.placed = m
			return c, nil
		}
		context, sole = bytes.CutPrefix(context, []byte(soleMark))
	}
	if len(context) == memberSize {
		m := event.Member{ID: binary.LittleEndian.Uint64(context), Node: binary.LittleEndian.Uint32(context[8:])}
		g.learn(m)
		if sole {
			c.sole = m.ID
		}
	}
	return c, nil
}

// provenByChanges returns an index up to which entries are committed, since a leader proposes a change only when it has
// applied the one before. A replica that restarts two changes behind its own log could be elected by a majority that
// has nobody in common with the real one.
func provenByChanges(entries []segment.Entry) (commit uint64) {
	last := uint64(0)
	for _, e := range entries {
		if e.Kind == segment.ConfChange {
			commit, last = last, e.Index
		}
	}
	return commit
}

// changeMembers proposes a change, unless one is under way, or the replica does without Raft.
func (r *Replica) changeMembers(c *pb.ConfChangeV2) {
	if r.direct.isOn || r.changeIndex > r.log.Applied() || len(r.group.conf.VotersOutgoing) > 0 {
		return
	}
	if err := r.raft.ProposeConfChange(c); err == nil {
		r.lastIndex++
		r.changeIndex = r.lastIndex
	}
}

// applyChange makes a committed change of members.
func (r *Replica) applyChange(env *actor.Env, e segment.Entry) error {
	g := &r.group
	if e.Term <= g.restoredAt {
		return nil
	}
	c, err := g.decodeChange(e)
	if err == nil && g.forced && c.placed == nil {
		g.forced = c.sole != g.self
		if g.forced {
			g.leaveOut(c)
			return nil
		}
	}
	before := g.conf
	if err == nil {
		err = g.replay(e)
	}
	switch {
	case err != nil && !r.log.IsWhole():
		return nil // see replay
	case err != nil:
		return err
	case c.placed != nil:
		return nil
	case c.sole != 0:
		r.leaveRaftTo(before, c.sole)
	default:
		g.conf = r.raft.ApplyConfChange(c.ConfChangeV2)
	}
	if e.Term > g.startTerm && r.amnesia == nil && r.log.IsWhole() {
		g.hadOthers = false // each change that it may have lost comes before this one, and is applied
	}
	r.noteRegrouped(env, e.Index, before)
	return nil
}

// noteRegrouped tells those who wait for a change of members.
func (r *Replica) noteRegrouped(env *actor.Env, index uint64, before *pb.ConfState) {
	g := &r.group
	r.regrouping.noteChange(r.ticks)
	env.Hooks.Observe(&fact.Regrouped{
		Bucket: r.o.Bucket, Index: index, Voters: g.list(g.conf.Voters), Leaving: g.list(g.conf.VotersOutgoing),
		Others: g.list(g.conf.Learners),
	})
	voted := slices.Contains(before.Voters, g.self) &&
		(len(before.VotersOutgoing) == 0 || slices.Contains(before.VotersOutgoing, g.self))
	gainedVote := r.Votes() && !voted
	if r.o.Map != nil && (r.isLeader || gainedVote) {
		env.Tell(status.Reporter, actor.Event{Kind: Regrouped})
	}
	if !r.isLeader || r.o.Map == nil {
		return
	}
	for _, m := range g.list(before.Learners) {
		if g.hasLeft(m.ID) {
			r.sendRemoved(env, m)
		}
	}
}

// list says where some members are.
func (g *group) list(ids []uint64) (members []event.Member) {
	for _, id := range ids {
		node, _ := g.nodeOf(id)
		members = append(members, event.Member{ID: id, Node: node})
	}
	return members
}

// LoggedMap returns the last map in the applied log, nil if there is none.
func (r *Replica) LoggedMap() *placement.Map {
	m, err := placement.Decode(r.group.logged)
	if err != nil || len(m.Buckets) != r.o.Buckets {
		return nil
	}
	return m
}

// mapOverhead is more than an entry with a map takes beside that.
const mapOverhead = 64

// MapMax returns the most bytes that a map may take, if an entry may have so many.
func MapMax(dataMax int) int { return dataMax - mapOverhead }

// proposeMap proposes a map, unless the log has one with that number. Whoever wants it tries again.
func (r *Replica) proposeMap(m *placement.Map) {
	if last := r.LoggedMap(); !r.canAppend() || last != nil && last.Number >= m.Number {
		return
	}
	if context := m.Append([]byte(mapMark)); len(context)-len(mapMark) <= MapMax(r.log.DataMax()) {
		r.changeMembers(note(context))
	}
}

// tellMap tells the planner of the last map that was applied.
func (r *Replica) tellMap(env *actor.Env) {
	if !r.group.newMap {
		return
	}
	r.group.newMap = false
	if m := r.LoggedMap(); m != nil && (r.o.Map == nil || m.Number > r.o.Map.Number) {
		env.Tell(status.Planner, actor.Event{Kind: MapLogged, Body: m})
	}
}
