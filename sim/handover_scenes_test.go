package sim

import (
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/sim/internal/world"
)

// A group keeps its acknowledgements over a planned hand-over only if nothing fails meanwhile. Seeds have faults at any
// moment, so this scene checks it instead.

// order sends a command that has to succeed, and returns the reply.
func (s *stage) order(l *world.Line, words ...string) *resp3.Value {
	o := l.Send(nil, words...)
	s.until(o.String()+" is answered", func() bool { return o.Done })
	s.expect(o.Succeeded(), "%s is answered with %s", o, &o.Reply)
	return &o.Reply
}

// workThroughDemotion lets a worker on a node finish one job after the other, while the leader of bucket 1 is demoted.
func (s *stage) workThroughDemotion(workerAt *world.Machine) {
	const jobs = 400
	s.HasGroups = true
	old := s.LeaderOf(1)
	line := workerAt.Dial()
	defer line.Close()
	s.order(line, "EGROUP", "CREATE", "g", "PREFIX", "", "FROM", "0")
	for range jobs {
		s.expect(s.answer(s.appendOver(s.c, 1)) == "", "an append fails")
	}
	done := make(map[string]bool)
	for len(done) < jobs && !s.Over() {
		for _, job := range world.FieldList(s.order(line, "EGREAD", "g", "worker", "COUNT", "1", "BLOCK", "0"), "events") {
			id := world.FieldText(&job, "event_id")
			s.expect(!done[id], "event %s comes again after its acknowledgement", id)
			s.order(line, "EGACK", "g", world.FieldText(&job, "receipt"))
			done[id] = true
		}
		if len(done) == 10 {
			s.Operator.Demotes[old.Index] = true
			s.command(old, "DEMOTE", old.Index)
		}
		s.Pass(2 * actor.Millisecond)
	}
	s.expect(s.LeaderOf(1) != old, "the jobs are done before the hand-over")
}

func TestHandOver_KeepsAcknowledgements(t *testing.T) {
	for seed := range uint64(6) {
		v := playScene(t, seed, setting{nodes: 3, founders: 3, replicas: 3, ownGroups: true}, func(s *stage) {
			s.workThroughDemotion(s.Machines[seed%3])
		})
		if v != nil {
			t.Errorf("seed %d: %v", seed, v)
		}
	}
}
