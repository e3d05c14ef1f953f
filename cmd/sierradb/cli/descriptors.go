package cli

import (
	"fmt"
	"os"
	"path/filepath"

	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/core"
	"sierradb/core/placement"
	"sierradb/internal/base/wording"
	"sierradb/vfs"
)

// How the server divides its limit of open files among the database, other nodes and clients.

const (
	// filesOfProcess are the standard streams, the runtime's, the listener, and the files that a store has once.
	filesOfProcess = 17
	filesOfLoop    = 3
	// filesOfReplica are the directory of a bucket, its raft.state and the segment that it writes.
	filesOfReplica = 3
	// filesOfCluster are the listeners for other nodes, and filesOfPeer the connections with each of them.
	filesOfCluster, filesOfPeer = 3, 5
	// filesOfAccept are needed for a moment: an event loop copies a new connection, and meanwhile the database may be
	// given a reserved descriptor in place of the one that it counted on.
	filesOfAccept = 2
	// clientsMin is how many clients a server must be able to accept.
	clientsMin = 4
)

// descriptors is what a node needs of the limit of open files.
type descriptors struct {
	limit    int // 0: unknown
	loops    int
	replicas int // of buckets that the node has
	peers    int
	archive  int // for the requests to it
}

// countDescriptors goes by the directory, or by the settings if there is no store yet.
func (c *config) countDescriptors(limit uint64, loops int) descriptors {
	d := descriptors{limit: int(min(limit, 1<<30)), loops: max(loops, 0), peers: c.Node.Count - 1}
	if c.Backup.To != "" {
		d.archive = objectstore.RequestsMax
	}
	if buckets, err := os.ReadDir(filepath.Join(c.Dir, "buckets")); err == nil {
		d.replicas, d.peers = min(len(buckets), c.Bucket.Count), max(d.peers, storedNodes(c.Dir)-1)
	} else if c.joins() {
		d.peers = 1
	} else {
		d.replicas = (c.Bucket.Count*min(c.Replication.Factor, c.Node.Count) + c.Node.Count - 1) / c.Node.Count
	}
	if d.peers > 0 {
		d.loops = max(d.loops, c.replicaLoops())
	}
	return d
}

// storedNodes returns how many nodes the cluster of a directory has. Whoever opens the directory reports what is wrong
// with it.
func storedNodes(dir string) int {
	fs, err := vfs.OpenOS(dir)
	if err != nil {
		return 1
	}
	id, _, err := core.ReadIdentity(fs)
	if err != nil {
		return 1
	}
	if m, err := core.ReadMap(fs, id); err == nil && m.Known() {
		return len(m.Nodes) - m.Count(placement.Removed) - m.Count(placement.Unused)
	}
	return len(id.Members())
}

// reserved returns how many descriptors the database never takes, also when the node gets more replicas: those for some
// clients, and for other nodes that connect again.
func (d descriptors) reserved() int { return clientsMin + filesOfAccept + filesOfPeer*d.peers }

// own returns how many descriptors clients must leave, so that all replicas can be written.
func (d descriptors) own() int {
	n := filesOfProcess + filesOfLoop*d.loops + filesOfReplica*d.replicas + d.archive + d.reserved()
	if d.peers > 0 {
		n += filesOfCluster + filesOfPeer*d.peers
	}
	return n
}

// check returns an error if the limit leaves too few descriptors for clients.
func (d descriptors) check() error {
	needed := d.own() + clientsMin
	if d.limit == 0 || d.limit >= needed {
		return nil
	}
	what := wording.Plural(d.replicas, "bucket")
	if d.peers > 0 {
		what += ", " + wording.Plural(d.peers, "other node")
	}
	if d.archive > 0 {
		what += ", the archive"
	}
	return fmt.Errorf("the operating system allows %d open files, and the server needs %d at least for %s and %d "+
		"clients: raise the limit (ulimit -n, LimitNOFILE in systemd)", d.limit, needed, what, clientsMin)
}

// connections returns the most connections that leave the database its files, and some to spare if the limit allows.
func (d descriptors) connections(buckets int) int {
	return d.limit - max(d.own(), min(128+8*buckets, d.limit/2))
}

// segments returns how many segments may be open at the same time, 0 if the limit is unknown: half of the descriptors
// that connections leave. The others are for directories, other nodes, and files that have to stay open.
func (d descriptors) segments(connections int) int {
	if d.limit == 0 {
		return 0
	}
	return (d.limit - connections) / 2
}
