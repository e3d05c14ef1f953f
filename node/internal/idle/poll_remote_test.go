package idle

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/placement"
)

// pollRemote lets node 3 poll a bucket whose voters are on the nodes 0 to 2, of which the first leads.
func (s *pollStage) pollRemote(silent ...uint32) string {
	env, p := s.envs[3], s.polls[3]
	defer env.Out.Reset()
	if !p.AddRemote(env, 0, placement.Everywhere(3, 1, 3).Next()) {
		return "not polled"
	}
	p.Send(env)
	var results []Result
	for _, m := range env.Out.Sends {
		if slices.Contains(silent, m.Node) {
			continue
		}
		other := s.envs[m.Node]
		s.polls[m.Node].Step(other, &actor.Event{Kind: actor.Received, Token: 3, Body: m.Body})
		answer := actor.Event{Kind: actor.Received, Token: uint64(m.Node), Body: other.Out.Sends[0].Body}
		for range 2 { // the network may repeat a message
			results = append(results, p.Step(env, &answer)...)
		}
		other.Out.Reset()
	}
	if p.IsWaiting() {
		return "waits"
	}
	r := results[0]
	return fmt.Sprintf("index %d of leader %d in term %d", r.Index, r.Leader, r.Term)
}

func newRemoteStage() *pollStage {
	s := newPollStage(4, 3)
	for _, t := range s.tables {
		change(t, func(r *Row) { r.Voters = votersOn(3) })
	}
	return s
}

func TestPollRemote(t *testing.T) {
	const confirmed, none = "index 7 of leader 11 in term 2", "index 0 of leader 0 in term 0"
	f := func(what, want string, ofFollowers func(*Row), silent ...uint32) {
		t.Helper()
		s := newRemoteStage()
		change(s.tables[1], ofFollowers)
		change(s.tables[2], ofFollowers)
		if got := s.pollRemote(silent...); got != want {
			t.Errorf("%s: %s, want %s", what, got, want)
		}
	}
	lag := func(r *Row) { r.Commit = 5 }
	f("all answer", confirmed, lag)
	f("a follower is silent", confirmed, lag, 1)
	f("both followers are silent", "waits", lag, 1, 2)
	f("the leader is silent", "waits", lag, 0)
	f("the followers are in a later term", none, func(r *Row) { r.Term++ })
	f("the followers have new disks", none, func(r *Row) { r.Replica += 10 })
	f("the map names nodes without a replica", none, func(r *Row) { *r = Row{} })
	f("a follower has taken over", "index 9 of leader 12 in term 3", func(r *Row) {
		r.Term, r.Leader = 3, 12
		r.Commit = 9
	})
}

func TestPollRemote_WaitsForALateNodeOnce(t *testing.T) {
	s := newRemoteStage()
	s.pollRemote(1, 2)
	s.pass(AnswerMax)
	if got := s.pollRemote(1, 2); got != "not polled" || s.polls[3].IsWaiting() {
		t.Errorf("the next poll: %s", got)
	}
}
