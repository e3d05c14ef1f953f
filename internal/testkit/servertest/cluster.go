package servertest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/commands/resp3"
)

// Cluster is what a node says of its cluster, in reply to ECLUSTER STATE.
type Cluster struct {
	Node    int  // that has answered
	Settled bool // nothing moves, or is about to
	Nodes   []Node
	Buckets []Bucket
}

// Node is a node of a cluster.
type Node struct {
	Index       int
	State, Role string
	Bytes       int64 // of its replicas
}

// Bucket says where a bucket is.
type Bucket struct {
	Leader   int   // -1: there is none
	Move     []int // nodes between which a replica moves, the one that gets it last
	Replicas []Replica
}

// Replica describes a replica that a node has, or should have.
type Replica struct {
	Node  int
	State string
}

// Ask sends one command over a connection of its own. An error reply is an error.
func Ask(address string, args ...string) (resp3.Value, error) {
	c, err := Dial(address, 30*time.Second)
	if err != nil {
		return resp3.Value{}, err
	}
	defer c.Close()
	c.Add(args...)
	if err := c.Flush(); err != nil {
		return resp3.Value{}, err
	}
	return c.Result()
}

// Survey asks a node how its cluster is.
func Survey(address string) (*Cluster, error) {
	v, err := Ask(address, "ECLUSTER", "STATE")
	if err != nil {
		return nil, fmt.Errorf("ECLUSTER STATE: %w", err)
	}
	field := func(v resp3.Value, name string) *resp3.Value { f, _ := v.Get(name); return &f }
	index := func(v resp3.Value, name string) int {
		if f := field(v, name); f.Kind == resp3.KindInt {
			return int(f.Int)
		}
		return -1
	}
	// Older servers don't say that they are settled, and move nothing.
	c := &Cluster{Node: index(v, "node"), Settled: index(v, "settled") != 0}
	for _, n := range field(v, "nodes").Elems {
		c.Nodes = append(c.Nodes, Node{
			index(n, "node"), field(n, "state").Text(), field(n, "role").Text(), field(n, "bytes").Int,
		})
	}
	for _, b := range field(v, "buckets").Elems {
		bucket, move := Bucket{Leader: index(b, "leader")}, *field(b, "move")
		bucket.Move = slices.DeleteFunc([]int{index(move, "from"), index(move, "to")}, func(n int) bool { return n < 0 })
		for _, r := range field(b, "replicas").Elems {
			bucket.Replicas = append(bucket.Replicas, Replica{index(r, "node"), field(r, "state").Text()})
		}
		c.Buckets = append(c.Buckets, bucket)
	}
	return c, nil
}

// Has reports whether a node has a replica of the bucket, or should have one.
func (b *Bucket) Has(node int) bool {
	return slices.ContainsFunc(b.Replicas, func(c Replica) bool { return c.Node == node })
}

// Whole returns no error if the cluster has so many nodes, all are up, each bucket has a leader, and each replica with
// a vote does its part.
func (c *Cluster) Whole(nodes int) error {
	if len(c.Nodes) != nodes {
		return fmt.Errorf("node %d knows of %d nodes, expected %d", c.Node, len(c.Nodes), nodes)
	}
	for _, n := range c.Nodes {
		if n.State != "up" {
			return fmt.Errorf("node %d says that node %d is %s", c.Node, n.Index, n.State)
		}
	}
	for i, b := range c.Buckets {
		if b.Leader < 0 {
			return fmt.Errorf("node %d knows no leader of bucket %d", c.Node, i)
		}
		for _, k := range b.Replicas {
			if !slices.Contains([]string{"ok", "filling", "standby", "leaving"}, k.State) {
				return fmt.Errorf("node %d says that bucket %d is %s on node %d", c.Node, i, k.State, k.Node)
			}
		}
	}
	return nil
}

// AtRest is Whole for a cluster in which each replica is where it should be, and no other one is left.
func (c *Cluster) AtRest(nodes int) error {
	if err := c.Whole(nodes); err != nil {
		return err
	}
	if !c.Settled || slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Role == "joining" }) {
		return fmt.Errorf("node %d says that the cluster has not settled", c.Node)
	}
	for i, b := range c.Buckets {
		if at := slices.IndexFunc(b.Replicas, func(k Replica) bool { return k.State == "leaving" }); at >= 0 {
			return fmt.Errorf("node %d says that node %d still has bucket %d", c.Node, b.Replicas[at].Node, i)
		}
	}
	return nil
}

// Balanced returns no error if each bucket has a leader, and which leads at most one bucket more than each other node
// that has the bucket. A cluster spreads its leaders no further, so nodes without a common bucket may differ more.
func (c *Cluster) Balanced() error {
	if err := c.Whole(len(c.Nodes)); err != nil {
		return err
	}
	leads := map[int]int{}
	for _, b := range c.Buckets {
		leads[b.Leader]++
	}
	for i, b := range c.Buckets {
		for _, k := range b.Replicas {
			if leads[b.Leader] >= leads[k.Node]+2 {
				return fmt.Errorf("node %d says that node %d leads %d buckets, and node %d only %d, though it has bucket %d too",
					c.Node, b.Leader, leads[b.Leader], k.Node, leads[k.Node], i)
			}
		}
	}
	return nil
}

// Describe returns what ECLUSTER tells people, or why it does not.
func Describe(address string) string {
	v, err := Ask(address, "ECLUSTER")
	if err != nil {
		return err.Error()
	}
	var lines []string
	for i := range v.Elems {
		lines = append(lines, v.Elems[i].Text())
	}
	return strings.Join(lines, "\n")
}
