package client

import (
	"context"
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// Cluster is a cluster as one of its nodes sees it.
type Cluster struct {
	Node    int           // index of the node that answered
	Nodes   []ClusterNode // without those that were removed, so go by their Index
	Buckets []ClusterBucket
	Factor  int      // the replication factor: how many replicas each bucket should have
	Settled bool     // no replica moves, or is about to
	Waiting []string // what should move, and why it does not

	Backup *ClusterBackup // nil: the node that answered has no backup.to
}

// ClusterBackup says how the archive is doing.
type ClusterBackup struct {
	Age              time.Duration // it has all that was acknowledged before that, unless the node has started since
	Error            string        // why it does not work now, "" if it does
	Directory        string        // its name in the target, "" if that is not known
	OtherDirectories []string      // other archives of the store, from which this cluster removes nothing
	// State is "ok" if it can be restored, or else "filling", "unknown" or "broken". It is "rival" while another server
	// writes an archive of this store, and "" if a server does not say.
	State    string
	Warnings map[string]string // the cause of each, by its kind
}

// ClusterNode is a node of a cluster. What the node that answered does not know is zero.
type ClusterNode struct {
	Index   int
	State   string // "up", "lost", "stopped" or "unheard"
	ID      uuid.UUID
	Address string // where clients connect
	Version string
	Up      time.Duration // how long it had run when it was last heard
	Heard   time.Duration // how long ago that was
	Leads   int           // buckets that it leads
	Reason  string        // why it can't be reached, "" if that is not known

	Role      string // "joining", "active", "draining" or "drained"
	Copies    int    // buckets that it has or gets
	Bytes     int64  // that these take
	FreeBytes int64  // of its disk
	Zone      string // "" if it has none
	Demoted   bool   // it leads only where no other node can
}

// ClusterBucket says who leads a bucket and who follows.
type ClusterBucket struct {
	Bucket    int
	State     string           // "ok", "full", "read_only", "damaged" or "unavailable"
	Leader    int              // index of its node; -1: none is known
	LeaderFor time.Duration    // how long that has been so
	Term      uint64           // of Raft
	Reason    string           // why the leader changed last, "" if that is not known
	Replicas  []ClusterReplica // one for each node that has a replica or should have one
	Move      *ClusterMove     // nil: no node is getting a replica
	// ZoneAtRisk is a zone without which the voters that are up have no quorum, "" if there is none.
	ZoneAtRisk string
}

// ClusterMove is a replica of a bucket that is being made.
type ClusterMove struct {
	From, To  int    // indexes of nodes; From is -1 for a further replica
	Reason    string // "balance", "drain", "loss", "factor" or "zone"
	Bytes     int64  // of the whole replica
	BytesDone int64
}

// ClusterReplica is a bucket on one node.
type ClusterReplica struct {
	Node int
	// State is as that of a bucket, or "voteless" while it does not count towards a majority yet, or "mending". A
	// replica that no majority counts on is "filling", "standby" or "leaving". One whose log differs from that of another
	// voter is "diverged", or "disputed" if no majority agrees.
	State         string
	EntriesBehind int           // committed transactions that it has not stored; -1: not known
	Behind        time.Duration // what was committed before that has arrived; -1: not known
}

// Cluster asks a node how the nodes of its cluster are, where each bucket is and who leads it. It is answered at
// once, also when other nodes are down.
func (c *Client) Cluster(ctx context.Context) (Cluster, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("ECLUSTER", "STATE"))
	if err != nil {
		return Cluster{}, err
	}
	return clusterFrom(v)
}

func clusterFrom(v Value) (Cluster, error) {
	r := &fieldReader{v: v}
	out := Cluster{
		Node: int(r.count("node")), Factor: int(r.count("factor")), Settled: r.count("settled") == 1,
		Waiting: r.texts("waiting"),
	}
	if backup, has := v.Get("backup"); has {
		r.nested(backup, func(b *fieldReader) {
			out.Backup = &ClusterBackup{
				Age: b.millis("age_ms"), Error: b.maybeText("error"), Directory: b.maybeText("directory"),
				OtherDirectories: b.texts("other_directories"), State: b.maybeText("state"), Warnings: make(map[string]string),
			}
			b.list("warnings", func(w *fieldReader) { out.Backup.Warnings[w.text("kind")] = w.text("cause") })
		})
	}
	r.list("nodes", func(n *fieldReader) {
		node := ClusterNode{Index: int(n.count("node")), State: n.text("state"), ID: n.maybeUUID("node_id"),
			Address: n.maybeText("address"), Version: n.maybeText("version"),
			Up: n.millis("up_ms"), Heard: n.millis("heard_ms"), Leads: int(n.count("leads")), Reason: n.maybeText("reason"),
			Role: n.text("role"), Copies: int(n.count("copies")), Zone: n.maybeText("zone"), Demoted: n.count("demoted") == 1,
			Bytes: int64(n.count("bytes")), FreeBytes: int64(n.countOrNull("free_bytes"))}
		out.Nodes = append(out.Nodes, node)
	})
	r.list("buckets", func(b *fieldReader) {
		bucket := ClusterBucket{Bucket: int(b.count("bucket")), State: b.text("state"), Leader: b.maybeInt("leader"),
			LeaderFor: b.millis("leader_ms"), Term: b.count("term"), Reason: b.maybeText("reason"),
			ZoneAtRisk: b.maybeText("zone_at_risk")}
		if !b.isNull("move") {
			b.nested(b.get("move"), func(m *fieldReader) {
				bucket.Move = &ClusterMove{From: m.maybeInt("from"), To: int(m.count("to")), Reason: m.text("reason"),
					Bytes: int64(m.count("bytes")), BytesDone: int64(m.count("bytes_done"))}
			})
		}
		b.list("replicas", func(n *fieldReader) {
			bucket.Replicas = append(bucket.Replicas, ClusterReplica{Node: int(n.count("node")), State: n.text("state"),
				EntriesBehind: n.maybeInt("entries_behind"), Behind: n.millis("behind_ms")})
		})
		out.Buckets = append(out.Buckets, bucket)
	})
	return out, r.err
}

// list calls f for each map of a list.
func (r *fieldReader) list(name string, f func(*fieldReader)) {
	v := r.get(name)
	if v.Kind != resp3.KindArray {
		r.fail("a list as " + name)
	}
	for _, elem := range v.Elems {
		r.nested(elem, f)
	}
}

// nested calls f for a map inside this one.
func (r *fieldReader) nested(v Value, f func(*fieldReader)) {
	e := &fieldReader{v: v}
	f(e)
	if r.err == nil {
		r.err = e.err
	}
}

// isNull reports whether a field is there and null.
func (r *fieldReader) isNull(name string) bool {
	v := r.get(name)
	return v.IsNull()
}

func (r *fieldReader) maybeText(name string) string {
	if r.isNull(name) {
		return ""
	}
	return r.text(name)
}

func (r *fieldReader) maybeUUID(name string) uuid.UUID {
	if r.isNull(name) {
		return uuid.Nil
	}
	return r.uuid(name)
}

// maybeInt reads a number, -1 for null.
func (r *fieldReader) maybeInt(name string) int {
	if r.isNull(name) {
		return -1
	}
	return int(r.count(name))
}

// millis reads a time in milliseconds, -1 for null.
func (r *fieldReader) millis(name string) time.Duration {
	if n := r.maybeInt(name); n >= 0 {
		return time.Duration(n) * time.Millisecond
	}
	return -1
}
