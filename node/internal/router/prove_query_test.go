package router

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/internal/archiver"
	"sierradb/node/replica"
)

// beginProof sends the query to a router of three buckets, whose cluster has the number 0.
func beginProof(p event.Position) (*Router, *actor.Env) {
	r := New(&Options{Buckets: 3, Partitions: 3, Cluster: func() uuid.UUID { return uuid.Nil }})
	env := &actor.Env{Hooks: actor.NoHooks{}}
	r.Query(env, &event.Query{
		Selection: event.Selection{Kind: event.Delete}, Deletion: &event.Deletion{Kind: event.ProveCompacted, Position: p},
	})
	return r, env
}

// Each bucket of the position is asked for its own place, and only then the nodes for their reports.
func TestProof_AsksTheBucketsAndThenTheNodes(t *testing.T) {
	places := []event.Place{{Segment: 1, Offset: 8}, {}, {Segment: 2, Offset: 16}}
	for _, surveyErr := range []error{nil, event.ErrTimeout} {
		r, env := beginProof(event.Position{Places: places})
		asked := slices.Clone(env.Out.Tells)
		if len(asked) != 2 || len(r.awaited) > 0 {
			t.Fatalf("the first requests are %+v", asked)
		}
		for i, b := range slices.Backward([]event.BucketID{0, 2}) {
			l := asked[i].Ev.Body.(*replica.Lookup)
			if asked[i].To != replica.ID(b) || *l.Behind != places[b] {
				t.Errorf("%v is asked for %+v", asked[i].To, l.Behind)
			}
			l.Found, l.First = true, 10+uint64(b)
			r.Deliver(env, &actor.Event{Kind: replica.LookupReply, Body: l})
		}
		survey := r.awaited[0].query
		survey.Err, status.SurveyOf(survey).Cluster = surveyErr, &status.Cluster{Nodes: []status.NodeState{
			{Condition: status.Up, Buckets: []status.BucketState{{Swept: 10}, {}, {Swept: 12}}},
			{Condition: status.Up, Buckets: []status.BucketState{{Swept: 10}, {}, {Swept: 11, Unswept: "busy"}}},
		}}
		want := []event.CompactedNode{{}, {Node: 1, Left: "bucket 2: busy"}}
		if surveyErr != nil {
			want = nil
		}
		if _, q := r.passToOwner(env, nil, survey); q.Err != surveyErr || !slices.Equal(q.Deletion.Nodes, want) {
			t.Errorf("the result is %+v with %v, want %+v with %v", q.Deletion.Nodes, q.Err, want, surveyErr)
		}
	}
}

// The position may be from before a split, but this store has no marker of one.
func TestProof_RefusesAPositionThatItCannotTranslate(t *testing.T) {
	r, env := beginProof(event.Position{Cluster: 1, Places: []event.Place{{Segment: 1}}})
	_, q := r.Deliver(env, &actor.Event{Kind: replica.LookupReply, Body: env.Out.Tells[0].Ev.Body})
	if q == nil || !errors.Is(q.Err, event.ErrWrongPosition) {
		t.Errorf("the result is %+v", q)
	}
}

// proveInArchive returns the result for one bucket, and what the router has sent.
func proveInArchive(d event.Deletion, p proof, a status.ArchiveState) (*event.ArchivedDeletions, []actor.Tell) {
	env := &actor.Env{Hooks: actor.NoHooks{}, Rand: actor.NewRand(1)}
	p.deleting = &deleting{Query: &event.Query{Deletion: &d}}
	p.proofs = []proof{p}
	New(&Options{Buckets: 1, Partitions: 1}).proveArchived(env, p.deleting, &status.Cluster{Archive: &a})
	return d.Archive, env.Out.Tells
}

// ERASED waits for an archive that gets no new events, but only while it would have to append a record.
func TestProof_EachStateOfAnErasure(t *testing.T) {
	for isShipping, states := range map[bool][]status.ArchiveState{
		true:  {{Condition: status.ArchiveOK}, {Condition: status.ArchiveRival, Directory: "a", Err: "a rival"}},
		false: {{Condition: status.ArchiveFilling, Directory: "a"}, {Condition: status.ArchiveRival}},
	} {
		for n := range 16 {
			state, p := states[n&1], proof{mark: 9, erased: deletion.Mark(8 + n>>1&1)}
			shown := status.ArchiveProof{Erased: uint64(8 + n>>2&1), ErasedWhy: status.ArchiveKeeps}
			want, wantPurges := "being removed", 0
			switch {
			case n>>3 == 1:
				p.mark, want = deletion.Never, "still being applied"
			case shown.Erased == 9:
				want = ""
			case p.erased == 8 && !isShipping:
				want = "ERASED waits"
			}
			if isShipping && p.mark == 9 && p.erased == 8 {
				wantPurges = 1
			}
			state.Proofs = []status.ArchiveProof{shown}
			got, _ := proveInArchive(event.Deletion{PurgeErased: true}, p, state)
			if !strings.Contains(got.ErasedLeft, want) || (got.ErasedLeft == "") != (want == "") ||
				got.ErasedPurges != wantPurges {
				t.Errorf("%+v in %+v: got %+v, want %q and %d purges", p, state, got, want, wantPurges)
			}
		}
	}
}

func TestProof_TellsWhatElseTheArchiveHas(t *testing.T) {
	state := status.ArchiveState{Proofs: []status.ArchiveProof{{Why: status.ArchiveKeeps}}}
	got, _ := proveInArchive(event.Deletion{Purge: true}, proof{mark: 9}, state)
	if got.HasVersions || !strings.Contains(got.Left, "being removed") {
		t.Errorf("the query that asks for the purge gets %+v", got)
	}
	state.Warnings, state.Others = map[status.ArchiveWarning]string{status.ArchiveVersions: "some"}, []string{"a"}
	got, tells := proveInArchive(event.Deletion{}, proof{mark: 9}, state)
	if !got.HasVersions || len(tells) != 1 || tells[0].Ev.Kind != archiver.ListRequest {
		t.Errorf("beside old versions and another archive, the result is %+v, and the requests are %+v", got, tells)
	}
}
