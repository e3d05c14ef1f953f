package router

import (
	"strings"
	"testing"

	"sierradb/core/event"
)

func TestLeftInArchive(t *testing.T) {
	const mark, term = 100, 3
	for name, c := range map[string]struct {
		purge  bool
		proof  event.ArchiveProof
		others []string
		want   string
	}{
		"clean":               {proof: event.ArchiveProof{Term: term, Clean: mark}},
		"purged":              {purge: true, proof: event.ArchiveProof{Term: term, Clean: mark, Purged: mark}},
		"request not shipped": {purge: true, proof: event.ArchiveProof{Term: term, Clean: mark}, want: "the request"},
		"earlier leader":      {proof: event.ArchiveProof{Term: term - 1, Clean: mark}, want: "present leader"},
		"kept":                {proof: event.ArchiveProof{Term: term, Why: event.ArchiveKeeps}, want: "for an undo"},
		"unsettled":           {proof: event.ArchiveProof{Term: term}, want: "may still arrive"},
		"another directory":   {proof: event.ArchiveProof{Term: term, Clean: mark}, others: []string{"d"}, want: "delete d"},
	} {
		cluster := &event.Cluster{
			Nodes:   []event.NodeState{{Buckets: []event.BucketState{{Leadership: event.Leadership{Term: term}}}}},
			Archive: &event.ArchiveState{Proofs: []event.ArchiveProof{c.proof}, Others: c.others},
		}
		f := &deleting{Query: &event.Query{Deletion: &event.Deletion{Purge: c.purge}}}
		left := leftInArchive([]proof{{deleting: f, mark: mark}}, cluster)
		if (left == "") != (c.want == "") || !strings.Contains(left, c.want) {
			t.Errorf("%s: what is left is %q", name, left)
		}
	}
}
