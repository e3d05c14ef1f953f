package inspect

import (
	"errors"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/vfs"
)

// Holding says what a store has of a bucket.
type Holding uint8

// The holdings. A store without a map has a whole replica of each bucket, or corruption.
const (
	ReplicaWhole    Holding = iota // the replica has caught up, and follows the log while its node runs
	ReplicaAbsent                  // other nodes have the bucket
	ReplicaFilling                 // the replica has not caught up since it was made
	ReplicaOutdated                // a backup has kept the replica from a time when its node had the bucket
	ReplicaLost                    // the node should have a replica, but the directory is gone
)

func (h Holding) String() string {
	return [...]string{"whole", "none", "filling", "outdated", "lost"}[h]
}

// HasLog reports whether there is anything to read.
func (h Holding) HasLog() bool { return h != ReplicaAbsent && h != ReplicaLost }

// elsewhereName is an empty file in the directory of a bucket in a backup. It says that the last backup left the bucket
// out, because the node had no whole replica.
const elsewhereName = "elsewhere"

// ElsewherePath returns the path of a bucket's file "elsewhere" below the backup's directory.
func ElsewherePath(b event.BucketID) string { return path.Join(core.BucketDir(b), elsewhereName) }

// LostReplica is the corruption of a bucket whose Holding is ReplicaLost.
func LostReplica(b event.BucketID) Corruption {
	return Corruption{CorruptionError: event.CorruptionError{File: core.BucketDir(b),
		Reason: "the node's replica of the bucket is missing; a running node gets it anew from the others"}}
}

// CheckNotDiverged returns an error that wraps [bucket.ErrDiverged] if a store's replica of a bucket has diverged, or
// else the error of listing its directory.
func CheckNotDiverged(fs vfs.FS, b event.BucketID) error {
	names, err := fs.List(core.BucketDir(b))
	if err != nil {
		return unlessMissing(err)
	}
	return bucket.CheckNotDiverged(names)
}

// Look is what a store had of a bucket at one moment. A running node deletes replicas and makes new replicas, so what
// was read from a replica counts only if the Looks before and after the reading are equal.
type Look struct {
	Holding Holding
	raftID  uint64 // tells a replica from its successor
}

// LookAt says what a store has of a bucket now.
func LookAt(fs vfs.FS, id core.Identity, b event.BucketID) (Look, error) {
	if !id.Placed { // a running node may have stored its first map since
		m, err := core.ReadMap(fs, id)
		if err != nil || !m.Known() {
			return Look{}, err
		}
		if id, _, err = core.ReadIdentity(fs); err != nil || !id.Placed {
			return Look{}, err
		}
	}
	awaited, err := core.IsAwaited(fs, b) // first, because the node removes the marker after it has made the replica
	if err != nil {
		return Look{}, err
	}
	c, err := core.ReadReplicaInfo(fs, id, b)
	none := errors.Is(err, core.ErrNoReplica) || errors.Is(err, vfs.ErrNotExist) // the replica may go meanwhile
	switch {
	case err != nil && !none:
		return Look{}, err
	case !none && c.Filling:
		return Look{ReplicaFilling, c.ID}, nil
	case !none && c.ID != 0:
		return Look{ReplicaWhole, c.ID}, nil
	}
	names, err := fs.List(core.BucketDir(b))
	switch left := slices.Contains(names, elsewhereName); {
	case unlessMissing(err) != nil:
		return Look{}, err
	case left && !none && slices.Contains(names, bucket.StateName):
		return Look{Holding: ReplicaOutdated}, nil
	case left: // segments without raft.state are what an interrupted backup has begun
		return Look{Holding: ReplicaAbsent}, nil
	case !none:
		return Look{Holding: ReplicaWhole}, nil
	}
	m, err := core.ReadMap(fs, id)
	if err == nil && !awaited && isSettledOn(m, b, id.Index()) {
		return Look{Holding: ReplicaLost}, nil
	}
	return Look{Holding: ReplicaAbsent}, err
}

// isSettledOn reports whether the map assigns a bucket to a node, and the bucket is not still moving to that node.
func isSettledOn(m *placement.Map, b event.BucketID, node int) bool {
	return m.IsHome(int(b), node) && (m.Buckets[b].Move.Why == placement.NoMove || m.Buckets[b].Move.To != node)
}

// Steadily calls read with what a store has of a bucket. If the replica has changed by the time read returns, Steadily
// calls read again, and read must discard its earlier findings.
func Steadily(fs vfs.FS, id core.Identity, b event.BucketID, read func(Holding) error) error {
	look, err := LookAt(fs, id, b)
	for err == nil {
		before, readErr := look, read(look.Holding)
		if look, err = LookAt(fs, id, b); err == nil && look == before {
			return readErr
		}
	}
	return err
}

// VerifyPlaced returns what is wrong with the map of a store, and with the member files of its replicas. No event
// depends on these files.
func VerifyPlaced(fs vfs.FS, id core.Identity) (corruption []event.CorruptionError, err error) {
	if !id.Placed {
		return nil, nil
	}
	if m, err := core.ReadMap(fs, id); err != nil {
		return nil, err
	} else if !m.Known() {
		corruption = append(corruption, event.CorruptionError{File: core.MapName, Reason: "the file is missing or corrupt"})
	}
	for b := range id.Buckets {
		b := event.BucketID(b)
		if corrupt, err := core.IsReplicaInfoCorrupt(fs, id, b); err != nil {
			return nil, err
		} else if corrupt {
			corruption = append(corruption, event.CorruptionError{File: core.ReplicaInfoPath(b),
				Reason: "a record's checksum is wrong"})
		}
	}
	return corruption, nil
}
