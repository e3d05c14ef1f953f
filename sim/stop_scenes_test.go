package sim

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/sim/internal/world"
)

// What an orderly stop must do is promised only for a node that is idle and well. Seeds stop nodes at any moment, so
// these scenes check it instead.

// playStop plays a scene with a single server, and with the leader of a cluster.
func playStop(t *testing.T, play func(s *stage, m *world.Machine)) {
	for _, nodes := range []int{1, 3} {
		v := playScene(t, 0, setting{nodes: nodes}, func(s *stage) {
			for b := range s.Knobs.Buckets {
				s.expect(s.answer(s.append(s.Machines[0], b)) == "", "an append fails")
			}
			s.Pass(actor.Second)
			play(s, s.LeaderOf(0))
		})
		if v != nil {
			t.Errorf("%d nodes: %v", nodes, v)
		}
	}
}

// stop returns when the process has ended, before it starts again.
func (s *stage) stop(m *world.Machine) {
	m.Stop()
	s.until("the node stops", func() bool { return m.Node == nil })
}

// durableCommit returns the commit index of a bucket that a power cut would leave in raft.state.
func durableCommit(m *world.Machine, bucket event.BucketID) (commit uint64) {
	file, _ := m.Disk.Durable(inspect.StatePath(bucket))
	for slot := range slices.Chunk(file, segment.SlotSize) {
		if _, state, ok := segment.DecodeSlot(segment.Seed(m.Disk.Salt, bucket, 0), slot); ok {
			commit = max(commit, state.Commit)
		}
	}
	return commit
}

// With the commit index, the next start takes no corruption of the last entries for a torn write.
func TestStop_SyncsTheCommitIndex(t *testing.T) {
	playStop(t, func(s *stage, m *world.Machine) {
		s.stop(m)
		for b := range s.Knobs.Buckets {
			applied, commit := m.Log(b).Next-1, durableCommit(m, event.BucketID(b))
			s.expect(applied > 0 && commit >= applied, "bucket %d stops at entry %d, and raft.state has %d", b, applied, commit)
		}
	})
}

func TestStop_AnswersReadsThatWait(t *testing.T) {
	playStop(t, func(s *stage, m *world.Machine) {
		reads := []*world.Request{
			s.start(m, s.c.Gen.Understood("EREAD", "unused", "FROM", "0", "BLOCK", "0")),
			s.start(m, s.c.Gen.Understood("EPREAD", "0", "FROM", "1000", "BLOCK", "60000")),
			s.start(m, s.c.Gen.Understood("EPREAD", "*", "FROM", "LATEST", "BLOCK", "0")),
		}
		s.Pass(actor.Second)
		s.expect(!slices.ContainsFunc(reads, (*world.Request).Succeeded), "a read does not wait")
		s.stop(m)
		for _, read := range reads {
			s.expect(read.Succeeded(), "%s is not answered when the node stops", read)
		}
	})
}
