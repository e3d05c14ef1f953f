package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"sierradb/client"
)

// clusterPage shows the moves of replicas, the nodes, the busiest clients and the buckets. The last three lists begin
// with the worst rows.
type clusterPage struct {
	showsAll bool // also the healthy buckets

	Verdict                              verdict
	Factor                               int
	Settled                              bool
	Waiting                              []string
	Advice                               []string
	Backup                               *client.ClusterBackup
	Moves                                []client.ClusterBucket // the buckets that have a move
	Nodes                                []nodeRow
	Buckets                              []bucketRow
	Healthy                              int // buckets that are not listed, because they have no problem
	Up                                   int // nodes
	BucketCount, MoveCount, WaitingCount int
	AtZoneRisk                           int // buckets that the loss of one zone would stop, in a cluster with several
	IsAdmin                              bool

	busiestClients
}

// A nodeRow is a node with the sum of its replicas.
type nodeRow struct {
	client.ClusterNode
	Entries int
	Behind  time.Duration
	Unknown bool           // the lag of some replica is not known
	Unwell  map[string]int // how many replicas are in each state other than ok
}

type bucketRow struct {
	client.ClusterBucket
	Replicas []replicaTag
}

type replicaTag struct {
	client.ClusterReplica
	Bad bool
}

// isSpare reports whether no majority counts on a replica. Such a replica may lag, and need not vote.
func isSpare(r client.ClusterReplica) bool {
	return r.State == "filling" || r.State == "standby" || r.State == "leaving"
}

// stateWord returns the word of "sierradb status" for a state. A node that is "lost" has lost only its connection.
func stateWord(state string) string {
	if state == "lost" {
		return "unreachable"
	}
	return state
}

// lacksReplica reports whether a bucket has a faulty voter, or fewer voters than the replication factor.
func lacksReplica(b client.ClusterBucket, factor int) bool {
	voters := slices.DeleteFunc(slices.Clone(b.Replicas), isSpare)
	isUnwell := func(r client.ClusterReplica) bool { return r.State != "ok" }
	return len(voters) < factor || slices.ContainsFunc(voters, isUnwell)
}

func parseCluster(q *query) page { return &clusterPage{showsAll: q.oneOf("buckets", "all") != ""} }

func (p *clusterPage) Title() string { return "Cluster" }

// rest is shorter than that of the overview, because counting the work of the clients takes a second.
func (p *clusterPage) rest() time.Duration { return glanceRest / 2 }

func (p *clusterPage) load(ctx context.Context, v *visit) error {
	c, err := v.db.Cluster(ctx)
	if err != nil {
		return err
	}
	g, err := glanceAt(ctx, v)
	if err != nil {
		return err
	}
	*p = clusterPage{showsAll: p.showsAll, busiestClients: p.busiestClients, Verdict: verdictOf(&g)}
	p.rank(c)
	ctx, cancel := context.WithTimeout(ctx, turnTime)
	defer cancel()
	p.Advice = adviceOf(ctx, v)
	user, err := v.user()
	if err != nil {
		return err
	}
	p.IsAdmin = user.Admin
	if p.IsAdmin {
		p.loadBusiest(ctx, v)
	}
	return nil
}

// adviceOf takes the advice from the lines of ECLUSTER. A page is still of use without it.
func adviceOf(ctx context.Context, v *visit) (all []string) {
	lines, _ := v.db.Do(ctx, "ECLUSTER")
	for _, line := range lines.Elems {
		if advice, found := strings.CutPrefix(line.Text(), "advice: "); found {
			all = append(all, advice)
		}
	}
	return all
}

func firstRows[T any](all []T) []T { return slices.Clone(all[:min(len(all), rowsMax)]) }

// rank fills in the rows of the nodes and the buckets, the worst first.
func (p *clusterPage) rank(c client.Cluster) {
	for _, n := range c.Nodes {
		row := nodeRow{ClusterNode: n, Unwell: make(map[string]int)}
		for _, b := range c.Buckets {
			for _, r := range b.Replicas {
				if r.Node == n.Index && !isSpare(r) {
					row.add(r)
				}
			}
		}
		p.Nodes = append(p.Nodes, row)
		p.Up += oneIf(n.State == "up")
	}
	slices.SortStableFunc(p.Nodes, func(a, b nodeRow) int {
		return cmp.Or(oneIf(a.State == "up")-oneIf(b.State == "up"), len(b.Unwell)-len(a.Unwell), b.Entries-a.Entries)
	})
	severalZones := hasSeveralZones(c.Nodes)
	for _, b := range c.Buckets {
		p.AtZoneRisk += oneIf(severalZones && b.ZoneAtRisk != "")
		if b.Move != nil {
			p.Moves = append(p.Moves, b)
		}
	}
	slices.SortStableFunc(c.Buckets, func(a, b client.ClusterBucket) int { return slices.Compare(harm(b), harm(a)) })
	wanted := c.Factor
	if len(c.Nodes) == 1 && len(c.Waiting) == 0 { // a node that has always been alone waits for no other
		wanted = 1
	}
	for i, b := range c.Buckets {
		if b.State == "ok" && lacksReplica(b, wanted) {
			c.Buckets[i].State = "degraded"
		}
	}
	shown := c.Buckets
	if !p.showsAll {
		shown = slices.DeleteFunc(slices.Clone(shown), func(b client.ClusterBucket) bool {
			return !isTroubled(b, severalZones)
		})
	}
	for _, b := range firstRows(shown) {
		row := bucketRow{ClusterBucket: b}
		for _, r := range b.Replicas {
			row.Replicas = append(row.Replicas, replicaTag{r, !isSpare(r) && (r.State != "ok" || r.EntriesBehind != 0)})
		}
		p.Buckets = append(p.Buckets, row)
	}
	p.BucketCount = len(c.Buckets)
	p.Healthy = len(c.Buckets) - len(shown)
	p.MoveCount, p.WaitingCount = len(p.Moves), len(c.Waiting)
	p.Moves = firstRows(p.Moves)
	p.Factor = c.Factor
	p.Settled = c.Settled
	p.Waiting = firstRows(c.Waiting)
	p.Backup = c.Backup
}

func hasSeveralZones(nodes []client.ClusterNode) bool {
	zones := make(map[string]bool)
	for _, n := range nodes {
		if n.Zone != "" {
			zones[n.Zone] = true
		}
	}
	return len(zones) > 1
}

func (n *nodeRow) add(r client.ClusterReplica) {
	n.Unknown = n.Unknown || r.EntriesBehind < 0
	if r.EntriesBehind > 0 {
		n.Entries += r.EntriesBehind
		n.Behind = max(n.Behind, r.Behind)
	}
	if r.State != "ok" {
		n.Unwell[r.State]++
	}
}

// harm returns a key for sorting buckets: one number for each kind of problem, beginning with the most serious kind.
func harm(b client.ClusterBucket) []int {
	unwell, entries := 0, 0
	for _, r := range b.Replicas {
		if !isSpare(r) {
			unwell += oneIf(r.State != "ok")
			entries = max(entries, r.EntriesBehind)
		}
	}
	return []int{oneIf(b.State != "ok" || b.Leader < 0), unwell, oneIf(b.Move != nil), oneIf(b.ZoneAtRisk != ""), entries}
}

// isTroubled passes over a lag in a replica that works, which is usual under load and shows in the row of its node.
func isTroubled(b client.ClusterBucket, severalZones bool) bool {
	return b.State != "ok" || b.Leader < 0 || b.Move != nil || severalZones && b.ZoneAtRisk != ""
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
