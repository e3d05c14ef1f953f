package client

import (
	"context"
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// Cluster is a cluster as one of its nodes sees it.
type Cluster struct {
	Node    int // index of the node that answered
	Nodes   []ClusterNode
	Buckets []ClusterBucket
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
}

// ClusterBucket says who leads a bucket and who follows.
type ClusterBucket struct {
	Bucket    int
	State     string        // "ok", "full", "read_only", "damaged" or "unavailable"
	Leader    int           // index of its node; -1: none is known
	LeaderFor time.Duration // how long that has been so
	Term      uint64        // of Raft
	Reason    string        // why the leader changed last, "" if that is not known
	Replicas  []ClusterReplica
}

// ClusterReplica is a bucket on one node.
type ClusterReplica struct {
	Node int
	// State is as that of a bucket, or "voteless" while it does not count towards a majority yet, or "mending".
	State         string
	EntriesBehind int           // committed transactions that it has not stored; -1: not known
	Behind        time.Duration // what was committed before that has arrived; -1: not known
}

// Cluster asks a node how the nodes of its cluster are and who leads each bucket. It is answered at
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
	out := Cluster{Node: int(r.count("node"))}
	r.list("nodes", func(n *fieldReader) {
		out.Nodes = append(out.Nodes,
			ClusterNode{Index: int(n.count("node")), State: n.text("state"), ID: n.maybeUUID("node_id"),
				Address: n.maybeText("address"), Version: n.maybeText("version"),
				Up: n.millis("up_ms"), Heard: n.millis("heard_ms"), Leads: int(n.count("leads")), Reason: n.maybeText("reason")})
	})
	r.list("buckets", func(b *fieldReader) {
		bucket := ClusterBucket{Bucket: int(b.count("bucket")), State: b.text("state"), Leader: b.maybeInt("leader"),
			LeaderFor: b.millis("leader_ms"), Term: b.count("term"), Reason: b.maybeText("reason")}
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
		e := &fieldReader{v: elem}
		f(e)
		if r.err == nil {
			r.err = e.err
		}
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
