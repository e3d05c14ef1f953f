package reporter

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/node/internal/router"
	"sierradb/node/planner"
	"sierradb/node/replica"
)

func TestStates_SingleServerWaitsBrieflyForItsFreeSpace(t *testing.T) {
	r, env := reporterOf(t, 1)
	ask := func() *router.ClusterSurvey {
		s := &router.ClusterSurvey{Prompt: true}
		env.Out.Tells = nil
		r.Step(env, &actor.Event{Kind: router.ClusterRequest, Body: s})
		for _, tell := range slices.Clone(env.Out.Tells) {
			if tell.Ev.Kind == replica.SurveyRequest {
				r.Step(env, &actor.Event{Kind: replica.SurveyReply, Body: tell.Ev.Body})
			}
		}
		return s
	}
	want := func(what string, s *router.ClusterSurvey) {
		t.Helper()
		if s.Cluster == nil || s.Cluster.Nodes[0].Free != 7 {
			t.Fatalf("%s, the answer is %+v", what, s.Cluster)
		}
	}
	s := ask()
	r.Step(env, &actor.Event{Kind: planner.Reviewed, Body: planner.DiskState{Free: 7}})
	want("at the first question", s)
	s = ask()
	for range roundTicks {
		r.Step(env, &actor.Event{Kind: actor.Tick, Token: statesToken + r.states.round})
	}
	want("when the disk hangs", s)
	want("while it still hangs", ask())
}
