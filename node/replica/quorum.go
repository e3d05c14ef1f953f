package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/vfs"
)

// An append needs space on the disks of a majority. What is true of this node's disk decides nothing, then: what the
// other nodes say of theirs does, too.

// Disks is what a node knows of the others' disks, for the replica of a bucket.
type Disks struct {
	Full []uint32 // nodes that have said lately that they can't store more of the bucket
	Gone []uint32 // nodes that are not heard
}

// fullEverywhere returns the error for appends if no node can have one stored, since too many disks are full. Otherwise
// it is nil, and a client may find a node that can.
//
// Nodes that this one does not hear may serve others all the same. Only a leader knows that they don't.
func (r *Replica) fullEverywhere() error {
	if len(r.disks.Full) == 0 {
		return nil
	}
	var full, gone []string
	for _, id := range r.group.conf.Voters {
		node, _ := r.group.nodeOf(id)
		switch name := fmt.Sprint(node); {
		case node == r.o.Node:
			if errors.Is(r.disk.shortage, vfs.ErrNoSpace) {
				full = append(full, name)
			}
		case slices.Contains(r.disks.Full, node):
			full = append(full, name)
		case r.isLeader && slices.Contains(r.disks.Gone, node):
			gone = append(gone, name)
		}
	}
	if len(full) == 0 || 2*(len(full)+len(gone)) < len(r.group.conf.Voters) {
		return nil
	}
	also := ""
	if len(gone) > 0 {
		also = fmt.Sprintf(", and node %s can't be reached", strings.Join(gone, ", "))
	}
	return fmt.Errorf("bucket %d: %w on node %s%s: no majority of the nodes can store the append, and it was not done",
		r.o.Bucket, event.ErrDiskFull, strings.Join(full, ", "), also)
}
