package cluster

import (
	"fmt"
	"strings"

	"sierradb/core/placement"
	"sierradb/internal/health"
)

// A disk is that of one machine, in bytes.
type disk struct {
	size int64 // 0 if it is not known
	free int64 // once the restore has deleted what an interrupted run has left
}

// measureDisks returns the disks in the order of the machines, and estimates the size of one replica of all buckets
// from the old directories.
func (o *Operator) measureDisks(p plan) (disks []disk, storeSize int64, _ error) {
	var sum int64
	for _, m := range o.machines {
		output, err := o.call(m, nil, "room", p.Old, p.New)
		if err != nil {
			return nil, 0, err
		}
		var size, free, taken, left int64
		_, _ = fmt.Sscan(output, &size, &free, &taken, &left) // a disk that can't be measured must not stop a restore
		disks = append(disks, disk{size << 10, (free + left) << 10})
		sum += taken << 10
		storeSize = max(storeSize, taken<<10)
	}
	replicas := health.ReplicasFor(o.factorOf(p), len(o.machinesWith((*machine).hasStore)))
	return disks, max(storeSize, sum/int64(max(1, replicas))), nil
}

// describeRoom returns some sentences about the machines that lack the room for a restored store of some size, or "".
// The first machine restores the archived logs, which may be larger by trimmed events. The sizes are estimates, so the
// operator may go on.
func (o *Operator) describeRoom(p plan, disks []disk, size, archived int64) string {
	share := size * int64(health.ReplicasFor(o.factorOf(p), len(disks))) / int64(len(disks))
	var lacks []string
	for i, d := range disks {
		needed := placement.RoomFor(share, d.size)
		if i == 0 { // it restores all buckets, and gets none by a move
			needed = max(size, archived)
		}
		if size > 0 && d.size > 0 && d.free < needed {
			lacks = append(lacks, fmt.Sprintf("%s has %d MiB free, and needs about %d MiB", o.machines[i].host, d.free>>20,
				needed>>20))
		}
	}
	if len(lacks) == 0 {
		return ""
	}
	return fmt.Sprintf(" Machines LACK ROOM: %s. Without room on %s, the restore may fail. Without room on the others, "+
		"buckets lack replicas until you make room.", strings.Join(lacks, "; "), o.machines[0].host)
}
