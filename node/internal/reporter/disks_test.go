package reporter

import (
	"fmt"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/planner"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// TestReporter_Disks: the replica of a bucket hears after each survey whose disks are full, and once when that is over.
// A node that has just started again, or has lost its connection, is not gone: appends wait for it, and are not refused
// for good.
func TestReporter_Disks(t *testing.T) {
	r, env := reporterOf(t, 3)
	env.Out.Reset()
	number := uint64(0)
	f := func(want string, err error) {
		t.Helper()
		number++
		env.Now += actor.Second
		m := wire.Report{
			Life: 1, Number: number, ID: uuid.UUID{7}, Buckets: []status.BucketState{
				{Bucket: 1, Err: err, Leadership: status.Leadership{Leader: -1}},
			},
		}
		r.Step(env, &actor.Event{Kind: actor.Received, Token: 2, Body: encoded(&m)})
		r.tellDisks(env)
		got := ""
		for _, tell := range env.Out.Tells {
			if tell.Ev.Kind == replica.DisksHeard {
				got += fmt.Sprint(tell.To, " ", *tell.Ev.Body.(*replica.Disks))
			}
		}
		env.Out.Reset()
		if got != want {
			t.Errorf("after %v: %s, expected %s", err, got, want)
		}
	}
	f("", nil)
	f("", event.ErrReadOnly)
	f("replica-1 {[2] []}", fmt.Errorf("bucket 1: %w", event.ErrDiskFull)) // node 1 may come yet
	f("replica-1 {[2] [1]}", event.ErrDiskFull)
	r.Step(env, &actor.Event{
		Kind: actor.Received, Token: 1, Body: encoded(&wire.Report{Life: 1, Number: 1, ID: uuid.UUID{6}}),
	})
	r.Step(env, &actor.Event{Kind: actor.PeerLost, Token: 1})
	env.Out.Reset()
	f("replica-1 {[2] []}", event.ErrDiskFull)
	f("replica-1 {[] []}", nil)
	f("", nil)
}

// TestReporter_DiskState passes a node's report on to itself, as that of another node.
func TestReporter_DiskState(t *testing.T) {
	r, env := reporterOf(t, 3)
	r.Step(env, &actor.Event{Kind: planner.Reviewed, Body: planner.DiskState{Free: 5, Size: 9, MapUnsaved: true}})
	r.o.SyncTimes = func() (waiting, slow actor.Instant) { return 0, 2 * actor.Second }
	env.Out.Reset()
	r.send(env)
	r.Step(env, &actor.Event{Kind: actor.Received, Token: 1, Body: env.Out.Sends[0].Body})
	for i, n := range r.cluster(env).Nodes[:2] {
		if n.Free != 5 || n.DiskSize != 9 || !n.MapUnsaved || n.SlowSync != 2*actor.Second {
			t.Errorf("node %d is described as %+v", i, n)
		}
	}
}
