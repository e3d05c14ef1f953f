package web

import (
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/node/internal/activity"
)

func TestRevision_ChangesWhenAnErasureIsApplied(t *testing.T) {
	f := func(what string, change func(*status.BucketState), others ...status.BucketState) {
		t.Helper()
		c := &status.Cluster{Leaders: make([]status.Leadership, 1)}
		for _, b := range append(others, status.BucketState{LastIndex: 8, Applied: 7}) {
			c.Nodes = append(c.Nodes, status.NodeState{Buckets: []status.BucketState{b}})
		}
		before := revisionOf(c)
		change(&c.Nodes[len(others)].Buckets[0])
		if revisionOf(c) == before {
			t.Errorf("the revision stays %s", what)
		}
	}
	apply := func(b *status.BucketState) { b.Applied++ }
	f("after a slow sync", apply)
	f("on a node without a replica", apply, status.BucketState{Absent: true})
	f("beside the longer log of a dead node", apply, status.BucketState{LastIndex: 20, Applied: 20})
}

func TestSample(t *testing.T) {
	s := newSite(t, "admin # read=* write=* admin=yes\nshop # read={shop}*\n")
	db, err := client.New(client.Options{Addr: "local:0", Dial: s.ln.Dial, User: "admin", Password: "pw"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	m, users := NewMetrics("1"), s.db.Policy().Users
	sample := func(viewer *access.User) activity.Sample {
		got, err := m.sample(t.Context(), s.db, viewer)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	admin, shop := users.Login("admin", "pw").User, users.Login("shop", "pw").User
	// The state of a slow bucket is its last known one, and reads are booked after their reply.
	await := func(what any, holds func(activity.Sample) bool) activity.Sample {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; {
			got := sample(admin)
			if holds(got) {
				return got
			}
			if time.Now().After(end) {
				t.Fatalf("after %v, the sample is still %+v", what, got)
			}
		}
	}
	for _, command := range [][]any{{"EAPPEND", "a", "E"}, {"EAPPEND", "a", "E"}, {"ETRIM", "a", "MAXLEN", 1},
		{"EGROUP", "CREATE", "g", "FROM", "0"}} {
		before := sample(admin).Revision
		if _, err := db.Do(t.Context(), command...); err != nil {
			t.Fatal(err)
		}
		await(command, func(got activity.Sample) bool { return got.Revision != before })
	}
	if _, err := db.Do(t.Context(), "ESCAN", "a", "-", "+"); err != nil {
		t.Fatal(err)
	}
	m.Served(&fact.Served{Command: "EAPPEND", Took: 2 * actor.Millisecond})
	m.Served(&fact.Served{Command: "EMAPPEND", Code: "WRONGVER", Took: 60 * actor.Second})
	m.Served(&fact.Served{Command: "ESCAN", Took: actor.Millisecond})
	all := await("a read", func(got activity.Sample) bool { return got.Read > 0 && got.Events >= 2 })
	counts := all.AppendCounts
	if all.Events != 2 || all.Read != 1 || all.IsReadOfUser || all.Errors["WRONGVER"] != 1 ||
		counts[3] != 0 || counts[4] != 1 || counts[len(counts)-2] != 1 || counts[len(counts)-1] != 2 {
		t.Errorf("an admin has the sample %+v", all)
	}
	if own := sample(shop); own.Read != 0 || !own.IsReadOfUser {
		t.Errorf("a tenant has the sample %+v", own)
	}
}
