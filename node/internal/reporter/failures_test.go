package reporter

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/internal/router"
	"sierradb/node/wire"
)

func useFailures(r *Reporter, env *actor.Env, f status.Failure) []status.Failure {
	request := &status.FailuresRequest{Failure: f}
	q := &event.Query{Selection: event.Selection{Kind: event.UseFailures}, Status: request}
	r.Step(env, &actor.Event{Kind: router.ClientsRequest, Body: q})
	return request.Found
}

func TestFailures_LastUntilTheModelGoesOnOrIsSilent(t *testing.T) {
	all := make(failures)
	f := func(second actor.Instant, name string, code status.FailureCode, event byte, want string) {
		t.Helper()
		all.note(second*actor.Second, status.Failure{User: "app", Name: name, Code: code, Event: uuid.UUID{event}})
		var got []string
		for _, f := range all.all(second * actor.Second) {
			got = append(got, fmt.Sprintf("%s %s %d", f.Name, f.Code, f.Lasted/actor.Second))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("at %d s, the failures are %q, want %q", second, got, want)
		}
	}
	f(1, "b", status.Stuck, 1, "b STUCK 0")
	f(50, "b", status.Stuck, 1, "b STUCK 49")
	f(100, "a", status.Incomplete, 0, "a INCOMPLETE 0, b STUCK 99")
	f(101, "b", status.Stuck, 2, "a INCOMPLETE 1, b STUCK 0")
	f(102, "b", status.NoFailure, 0, "a INCOMPLETE 2")
	f(103, "b", status.Stuck, 2, "a INCOMPLETE 3, b STUCK 0")
	f(164, "c", status.NoFailure, 0, "a INCOMPLETE 64")
	f(3701, "c", status.NoFailure, 0, "")
	if len(all) > 0 {
		t.Errorf("it still has %v", all)
	}
}

func TestFailures_AUserNeitherSeesNorDisplacesThoseOfAnother(t *testing.T) {
	r, env := reporterOf(t, 1)
	sales := status.Failure{User: "app", Name: "sales", Code: status.WrongPosition}
	useFailures(r, env, sales)
	for i := range 2 * failuresMax {
		useFailures(r, env, status.Failure{User: "other", Name: fmt.Sprint("pod-", i), Code: status.Stuck})
	}
	useFailures(r, env, status.Failure{User: "other", Name: "sales", Code: status.NoFailure})
	if got := useFailures(r, env, status.Failure{User: "other", Name: "sales"}); len(got) > 0 {
		t.Errorf("another user gets %+v", got)
	}
	got := useFailures(r, env, status.Failure{User: "app", Name: "sales"})
	if !slices.Equal(got, []status.Failure{sales}) {
		t.Errorf("its own user gets %+v", got)
	}
	if got := useFailures(r, env, status.Failure{}); len(got) != 1+failuresMax {
		t.Errorf("the node has %d failures", len(got))
	}
}

func TestFailures_ReachTheNodesThatKnowThem(t *testing.T) {
	r, env := reporterOf(t, 4)
	env.Peers = actor.Versions{wire.Version, wire.Oldest, wire.Version, 0}
	env.Out.Sends = nil
	text := status.PlainError("KeyError\x1b[2J\n\xff" + strings.Repeat("é", status.FailureErrorMax))
	if want := "KeyError [2J " + strings.Repeat("é", 249); text != want {
		t.Errorf("the error is %q", text)
	}
	sales := status.Failure{User: "app", Name: "sales", Code: status.Stuck, Event: uuid.UUID{1}, Error: text}
	useFailures(r, env, sales)
	useFailures(r, env, status.Failure{User: "app", Name: "sales", Code: status.NoFailure})
	sent := env.Out.Sends
	if len(sent) != 2 || sent[0].Node != 2 || sent[1].Node != 2 {
		t.Fatalf("it sends %+v", sent)
	}

	other, env := reporterOf(t, 4)
	try := readerAt("sales", 1)
	try.User = "app"
	other.roster.reconnects.noteClosed(env.Now, try)
	other.roster.reconnects.noteClosed(env.Now, try)
	for i, want := range [][]status.Failure{{sales}, nil} {
		other.Step(env, &actor.Event{Kind: actor.Received, Token: 1, Body: sent[i].Body})
		got, reconnecting := useFailures(other, env, status.Failure{}), other.roster.reconnects.stuck(env.Now, nil)
		if !slices.Equal(got, want) || len(reconnecting) != len(want) {
			t.Errorf("after report %d, the other node has %+v, and %d that reconnect", i, got, len(reconnecting))
		}
	}
}
