package reporter

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/node/wire"
)

func TestReporter_UsersOfOthers(t *testing.T) {
	type word struct {
		second actor.Instant
		node   uint64
		users  string
	}
	f := func(what string, denied bool, words ...word) {
		t.Helper()
		r, env := reporterOf(t, 3)
		for i, w := range words {
			env.Now = w.second * actor.Second
			r.Step(env, &actor.Event{Kind: actor.Tick})
			r.Step(env, &actor.Event{
				Kind: actor.Received, Token: w.node, Body: encoded(&wire.Report{Life: uint64(i + 1), Number: 1, Users: w.users}),
			})
		}
		if p := r.o.Policy.Get(); p.Undecided || p.Unavailable != nil || (p.Denied != nil) != denied {
			t.Errorf("%s: %+v", what, p)
		}
	}
	f("one of two has users", true, word{0, 1, ""}, word{1, 2, "x"})
	f("the first word comes late", true, word{60, 1, "x"})
	f("a node restarts with users", false, word{0, 1, ""}, word{1, 1, "x"})
	f("a node that was down starts with users", false, word{0, 1, ""}, word{60, 2, "x"})
	f("one still has users", true, word{0, 1, "x"}, word{0, 2, "x"}, word{60, 1, ""})
	f("all have given them up", false, word{0, 1, "x"}, word{60, 1, ""})
}

// TestReporter_WakesNewSession: the access policy may have changed between the session's first step and this news of
// it.
func TestReporter_WakesNewSession(t *testing.T) {
	r, env := reporterOf(t, 3)
	r.Step(env, &actor.Event{Kind: SessionBegan, Body: &status.Client{ID: 1}})
	if !slices.Contains(env.Out.Tells, actor.Tell{To: sessionID(1), Ev: actor.Event{Kind: status.PolicyChanged}}) {
		t.Errorf("the reporter tells %+v", env.Out.Tells)
	}
}

func TestReporter_TellsOthersOfRejectedUsers(t *testing.T) {
	r, env := reporterOf(t, 3)
	other, otherEnv := reporterOf(t, 3)
	for _, want := range []bool{true, false} {
		r.Step(env, &actor.Event{Kind: UsersChanged, Body: UsersRejected(want)})
		env.Out.Sends = nil
		r.send(env)
		other.Step(otherEnv, &actor.Event{Kind: actor.Received, Token: 1, Body: env.Out.Sends[0].Body})
		own, heard := r.cluster(env).Nodes[0].UsersRejected, other.cluster(otherEnv).Nodes[1].UsersRejected
		if own != want || heard != want {
			t.Errorf("the node says %t and another one %t, want %t", own, heard, want)
		}
	}
}
