package router

import (
	"cmp"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// A segment that is misfiled in one bucket may be a segment of the bucket with the deletion.
func TestProof_MisfiledInAnotherBucket(t *testing.T) {
	const misfiled = "buckets/00001/0000000001.seg.misfiled may have what was deleted: remove it"
	for uncompacted, want := range map[string]string{"segments to sweep: 1": "", misfiled: "bucket 1: " + misfiled} {
		c := &event.Cluster{Nodes: []event.NodeState{
			{Condition: event.Up, Buckets: []event.BucketState{{Swept: 9}, {Unswept: uncompacted}}},
		}}
		if got := (&proof{mark: 9}).leftOn(c, 0, 0); got != want {
			t.Errorf("what is left is %q, expected %q", got, want)
		}
	}
}

func TestProof_CountsTheBucketsThatAreLeft(t *testing.T) {
	c := &event.Cluster{Nodes: []event.NodeState{
		{Condition: event.Up, Buckets: []event.BucketState{{Swept: 9}, {Unswept: "one"}, {Unswept: "two"}}},
	}}
	f := &deleting{proofs: []proof{{mark: 9}, {mark: 9}, {mark: 9}}}
	if got := f.leftOn(c, 0, make([]bool, 3)); got != "bucket 1: one (2 buckets are not done)" {
		t.Errorf("what is left is %q", got)
	}
}

// The router has no queue here, so an append of the record would panic.
func TestProof_ErasedWaitsForTheArchive(t *testing.T) {
	for want, state := range map[string]event.ArchiveState{
		"archive is filling": {Condition: event.ArchiveFilling},
		"archive is unknown": {Condition: event.ArchiveUnknown},
		"not work: timeout":  {Condition: event.ArchiveOK, Err: "timeout"},
	} {
		state.Proofs = []event.ArchiveProof{{}}
		f := &deleting{Query: &event.Query{Deletion: &event.Deletion{PurgeErased: true}}}
		f.proofs = []proof{{mark: 9, deleting: f}}
		new(Router).proveArchived(nil, f, &event.Cluster{Archive: &state})
		if got := f.Deletion.Archive; got.ErasedPurges > 0 || !strings.Contains(got.ErasedLeft, want) {
			t.Errorf("the result is %+v, expected no purge and %q", got, want)
		}
	}
}

func TestProof_Archive(t *testing.T) {
	type proofs = []event.ArchiveProof
	clean, keeps := proofs{{Term: 3, Clean: 9}}, proofs{{Term: 3, Clean: 8, Why: event.ArchiveKeeps}}
	purged := proofs{{Term: 3, Clean: 9, Purged: 9}}
	purging := &deleting{Query: &event.Query{Deletion: &event.Deletion{Purge: true}}}
	waits := func(why event.ArchiveWait) event.ArchiveState {
		return event.ArchiveState{Proofs: proofs{{Term: 3, Clean: 8, Why: why}}}
	}
	for name, c := range map[string]struct {
		proof proof
		state event.ArchiveState
		want  string // a part of the reason
	}{
		"clean":           {proof{mark: 9}, event.ArchiveState{Proofs: clean}, ""},
		"purged":          {proof{mark: 9, deleting: purging}, event.ArchiveState{Proofs: purged}, ""},
		"unshipped purge": {proof{mark: 9, deleting: purging}, event.ArchiveState{Proofs: clean}, "the request"},
		"clean, and down": {proof{mark: 9}, event.ArchiveState{Proofs: clean, Err: "timeout"}, ""},
		"no records":      {proof{}, event.ArchiveState{Proofs: proofs{{}}}, ""},
		"unlisted":        {proof{}, event.ArchiveState{}, "not been listed"},
		"earlier term":    {proof{mark: 9}, event.ArchiveState{Proofs: proofs{{Term: 2, Clean: 99}}}, "present leader"},
		"unchecked place": {proof{mark: 9, err: event.ErrTimeout}, event.ArchiveState{Proofs: clean}, "can't be compared"},
		"in a round":      {proof{mark: deletion.Never}, event.ArchiveState{Proofs: clean}, "still being applied"},
		"kept":            {proof{mark: 9, purged: 8}, waits(event.ArchiveKeeps), "up to 14 days"},
		"purge asked for": {proof{mark: 9, purged: 9}, waits(event.ArchiveKeeps), "being removed"},
		"purging":         {proof{mark: 9}, waits(event.ArchivePurging), "being removed"},
		"behind":          {proof{mark: 9}, waits(event.ArchiveBehind), "up to 10 s"},
		"unsettled":       {proof{mark: 9}, waits(event.ArchiveUnsettled), "2 minutes after"},
		"corrupt":         {proof{mark: 9}, waits(event.ArchiveLogCorrupt), "repair it"},
		"down":            {proof{mark: 9}, event.ArchiveState{Proofs: keeps, Err: "timeout"}, "not work: timeout"},
		"others":          {proof{mark: 9}, event.ArchiveState{Proofs: clean, Others: []string{"a", "b"}}, ": a and b"},
		"locked": {proof{mark: 9}, event.ArchiveState{
			Proofs: keeps, Warnings: map[event.ArchiveWarning]string{event.ArchiveLocked: "denied"},
		}, "has a warning: denied"},
		"kept and others": {proof{mark: 9}, event.ArchiveState{Proofs: keeps, Others: []string{"a"}}, "of it; backup.to"},
	} {
		c.proof.deleting = cmp.Or(c.proof.deleting, &deleting{Query: &event.Query{Deletion: new(event.Deletion)}})
		c.state.Interval, c.state.Undo = 5*actor.Second, 7*24*3600*actor.Second
		cluster := &event.Cluster{Archive: &c.state, Nodes: []event.NodeState{
			{Buckets: []event.BucketState{{Leadership: event.Leadership{Term: 2}}}},
			{Buckets: []event.BucketState{{Leadership: event.Leadership{Term: 3}}}},
			{Gone: true},
		}}
		got := leftInArchive([]proof{c.proof}, cluster, (*proof).leftInArchive)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: the reason is %q, expected %q", name, got, c.want)
		}
	}
}
