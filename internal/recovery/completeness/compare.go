package completeness

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/internal/base/split"
	"sierradb/internal/base/wording"
)

const repeatAdvice = "Start the old cluster without its writers, wait until 'sierradb status' shows a later point of " +
	"the archive, and repeat the restore into an empty directory; or restore from the old directories"

// ErrIncomplete says that the ends of too few old nodes are given.
var ErrIncomplete = errors.New("the ends are incomplete")

// compareEvents returns the best old log of each bucket, or an error unless the restored directory has just as many
// events in each partition. Sequences survive every restore and split.
func compareEvents(restored Directory, old []Directory) ([]Replica, error) {
	// A restore to a number of buckets that is no split draws an unrelated cluster id.
	isRelated := split.SameStore(restored.Cluster, old[0].Cluster) || restored.Buckets != old[0].Buckets
	if !isRelated || restored.Partitions != old[0].Partitions {
		return nil, fmt.Errorf("the ends are of cluster %s, from which this database was not restored", old[0].Cluster)
	}
	best, err := bestReplicas(old)
	if err != nil {
		return nil, err
	}
	want := nextSequences(best)
	has := nextSequences(restored.Replicas)
	if missing := excess(want, has); missing > 0 {
		return nil, fmt.Errorf("the database lacks %s of the old nodes. %s",
			wording.Plural(missing, "event"), repeatAdvice)
	}
	if surplus := excess(has, want); surplus > 0 {
		return nil, fmt.Errorf("the database has %s that the ends don't show, so they are outdated or of other "+
			"directories: stop all old nodes, and print the ends of each again", wording.Plural(surplus, "event"))
	}
	return best, nil
}

// excess returns how many events a has beyond those of b.
func excess(a, b map[event.PartitionID]event.Sequence) (events uint64) {
	for p, next := range a { //det:ok a sum has no order
		events += uint64(next - min(next, b[p]))
	}
	return events
}

func nextSequences(replicas []Replica) map[event.PartitionID]event.Sequence {
	next := make(map[event.PartitionID]event.Sequence)
	for _, r := range replicas {
		maps.Copy(next, r.Next)
	}
	return next
}

// bestReplicas returns the best log of each bucket, or an error if a better log may be missing.
func bestReplicas(old []Directory) ([]Replica, error) {
	best := make([]Replica, old[0].Buckets)
	present := make([][]uint32, len(best)) // by bucket: the nodes that have reported a replica
	for _, d := range old {
		for _, r := range d.Replicas {
			b := &best[r.Bucket]
			if cmp.Or(cmp.Compare(r.Term, b.Term), cmp.Compare(r.Index, b.Index)) >= 0 {
				*b = r
			}
			present[r.Bucket] = append(present[r.Bucket], d.Node)
		}
	}
	for b, r := range best {
		if len(present[b]) == 0 {
			return nil, fmt.Errorf("%w, with no replica of bucket %d: add those of the other old nodes", ErrIncomplete, b)
		}
		for _, voters := range r.Voters {
			if absent := absentVoters(voters, present[b]); 2*len(absent) >= len(voters) {
				return nil, fmt.Errorf("%w, with no majority of the %d voters of bucket %d, so the others may have "+
					"later events: add the ends of node %s", ErrIncomplete, len(voters), b, placement.List(absent))
			}
		}
	}
	return best, nil
}

func absentVoters(voters, present []uint32) (absent []int) {
	for _, node := range voters {
		if !slices.Contains(present, node) {
			absent = append(absent, int(node))
		}
	}
	return absent
}
