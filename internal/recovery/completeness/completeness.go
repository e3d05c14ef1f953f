// Package completeness proves that a restored database has every event and deletion that the old cluster has
// acknowledged.
//
// "sierradb stats --ends" prints where the logs of each stopped node end, and "sierradb create-cluster --ends" compares
// these lines with the restored database. Each acknowledged event is on a majority of its bucket's voters. So among any
// majority of them, the log that Raft would elect has all such events. The restored database must have the
// sequences of that log, and its last change. "sierradb prune" uses the same notion of a change: see [Lacking].
package completeness

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// Directory says where the logs of one data directory end.
type Directory struct {
	Cluster    uuid.UUID `json:"cluster_id"`
	Node       uint32    `json:"node"`
	Buckets    int       `json:"buckets"`
	Partitions int       `json:"partitions"`
	Replicas   []Replica `json:"replicas"` // only those that have caught up since they were made

	Factor int    `json:"replication_factor,omitempty"`
	Map    uint64 `json:"placement_map,omitempty"` // the number of the map that has this factor
}

// Replica says where one log ends.
type Replica struct {
	Bucket event.BucketID `json:"bucket"`
	Term   uint64         `json:"last_term"`
	Index  uint64         `json:"last_entry"`
	Voters [][]uint32     `json:"voters"` // see [replica.VoterSets]
	// Next has the sequence of the next event of each partition that has events.
	Next map[event.PartitionID]event.Sequence `json:"next_sequences"`
	// LastChange is the last entry that a client would miss, and LastChangeCRC the checksum of its frame.
	LastChange    uint64 `json:"last_change"`
	LastChangeCRC uint32 `json:"last_change_crc,omitempty"`
}

// Read returns the ends of a directory that no server uses. fs must show what its journal holds.
func Read(fs vfs.FS, id core.Identity) (Directory, error) {
	d, err := ReadRestored(fs, id)
	if err != nil {
		return d, err
	}
	for i := range d.Replicas {
		r := &d.Replicas[i]
		last, err := findLastChange(fs, id, r.Bucket)
		if err != nil {
			return d, fmt.Errorf("bucket %d: %w", r.Bucket, err)
		}
		r.LastChange = last.index
		r.LastChangeCRC = last.crc
	}
	return d, nil
}

// ReadRestored is [Read] without the last changes, which [Prove] needs only of the old nodes. A restored directory may
// have no index yet, so the search for them could read all its logs once more, in the middle of an outage.
func ReadRestored(fs vfs.FS, id core.Identity) (Directory, error) {
	d := Directory{
		Cluster: id.Cluster, Node: uint32(id.Index()), Buckets: id.Buckets, Partitions: id.Partitions,
		Replicas: []Replica{},
	}
	for b := range id.Buckets {
		r, err := readReplica(fs, id, event.BucketID(b))
		if err != nil {
			return d, fmt.Errorf("bucket %d: %w", b, err)
		}
		if r != nil {
			d.Replicas = append(d.Replicas, *r)
		}
	}
	err := d.readFactor(fs, id)
	return d, err
}

// readReplica returns nil if the directory has no replica of the bucket that proves anything.
func readReplica(fs vfs.FS, id core.Identity, b event.BucketID) (*Replica, error) {
	look, err := inspect.LookAt(fs, id, b)
	if err != nil || look.Holding != inspect.ReplicaWhole {
		return nil, err
	}
	if err := inspect.CheckNotDiverged(fs, b); errors.Is(err, bucket.ErrDiverged) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	o, err := inspect.ReadOutcome(fs, id, b)
	if err != nil {
		return nil, err
	}
	r := &Replica{Bucket: b, Term: o.Term, Index: o.Index, Next: make(map[event.PartitionID]event.Sequence)}
	for p, next := range o.Next {
		if next > 0 {
			r.Next[event.PartitionID(p)] = next
		}
	}
	r.Voters, err = replica.VoterSets(id.Members(), o.Changes, o.Commit, id.RestoredAt())
	return r, err
}

// HasEvents reports whether any partition has had an event.
func (d *Directory) HasEvents() bool {
	for _, r := range d.Replicas {
		if len(r.Next) > 0 {
			return true
		}
	}
	return false
}

// Parse reads a line of JSON for each of some nodes of one cluster.
func Parse(text []byte) ([]Directory, error) {
	var all []Directory
	lineOf := make(map[uint32]int) // by node
	for i, line := range bytes.Split(text, []byte("\n")) {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var d Directory
		if json.Unmarshal(line, &d) != nil || !d.isValid() {
			return nil, fmt.Errorf("line %d is not a whole line of 'sierradb stats --ends': remove it, or print it again", i+1)
		}
		if len(all) > 0 && (d.Cluster != all[0].Cluster || d.Buckets != all[0].Buckets) {
			return nil, fmt.Errorf("lines %d and %d are of different clusters: give only the directories that ran last",
				lineOf[all[0].Node], i+1)
		}
		if earlier, isTwice := lineOf[d.Node]; isTwice {
			return nil, fmt.Errorf("lines %d and %d are both of node %d: print the ends of all nodes into a new file",
				earlier, i+1, d.Node)
		}
		lineOf[d.Node] = i + 1
		all = append(all, d)
	}
	if len(all) == 0 {
		return nil, errors.New("it is empty: it needs the output of 'sierradb stats --ends --dir DIR' of each old node")
	}
	return all, nil
}

func (d *Directory) isValid() bool {
	for _, r := range d.Replicas {
		if int(r.Bucket) >= d.Buckets || len(r.Voters) == 0 {
			return false
		}
	}
	return d.Cluster != uuid.Nil && d.Buckets > 0 && d.Buckets <= d.Partitions && d.Partitions <= 1<<16
}
